using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Microsoft.Win32.SafeHandles;
using static Coreutil.Fleet.Fetching.FetchException;

namespace Coreutil.Fleet.Fetching;

/// <summary>
/// Writes the files of a unit's items into one empty directory. Nothing can be written outside it, because a path never has "..", and
/// because symbolic links exist only in memory until all files are written.
/// </summary>
internal sealed class TreeWriter(string root, ulong limit, CancellationToken cancel)
{
    public const int MaxEntries = UploadLimits.Entries;
    public const int MaxPathBytes = UploadLimits.PathBytes;
    public const int MaxNameBytes = FetchItem.MaxNameBytes;

    // The kernel follows as many (path_resolution(7)).
    private const int MaxLinksInPath = 40;
    private const int MaxSingleSyncs = 100;
    private const int BlockBytes = 4096;

    private readonly Dictionary<string, Entry> _entries = [];

    // The paths that an item has in common with an earlier one.
    private readonly HashSet<(FetchItem Item, string Path)> _shared = [];
    private readonly byte[] _buffer = new byte[128 * 1024];
    private int _count;
    private ulong _bytes;

    private enum Kind
    {
        Directory,
        File,
        Link,
    }

    /// <summary>An estimate of the space on the disk, where each entry takes whole blocks.</summary>
    public long DiskBytes { get; private set; }

    /// <summary>Called before that many bytes are written.</summary>
    public Action<long>? MakeRoom { get; init; }

    public static FetchException Refusal(FetchItem item, string content) =>
        Final(item, $"the archive has {content}", "Build the archive without that");

    public static FetchException TooManyEntries(FetchItem item) =>
        Final(item, $"the unit's archives have more than {MaxEntries} entries", "Fetch fewer files");

    /// <summary>Refuses content early that will not fit.</summary>
    public void CheckRoom(FetchItem item, long bytes)
    {
        if ((ulong)bytes > limit - _bytes)
        {
            throw TooLarge(item, "the unit's unpacked files are", limit);
        }
    }

    /// <summary>Counts an entry. Entries that make no file count too, because they take time.</summary>
    public void Count(FetchItem item)
    {
        cancel.ThrowIfCancellationRequested();
        if (++_count > MaxEntries)
        {
            throw TooManyEntries(item);
        }
    }

    public void AddDirectory(FetchItem item, string name) => MakeDirectory(item, PathOf(item, name));

    public void AddFile(FetchItem item, TreeFile file, Stream content)
    {
        // Holes count too, because a file system may fill them.
        Reserve(item, file.Length);
        MakeFile(item, file, handle =>
        {
            foreach (var (offset, length) in file.Regions ?? [(0, file.Length)])
            {
                for (long written = 0; written < length;)
                {
                    cancel.ThrowIfCancellationRequested();
                    var part = _buffer.AsSpan(0, (int)Math.Min(_buffer.Length, length - written));
                    content.ReadExactly(part);
                    RandomAccess.Write(handle, part, offset + written);
                    written += part.Length;
                }
            }

            RandomAccess.SetLength(handle, file.Length);
        });
    }

    /// <summary>Adds an executable file whose length shows only at the end of the content.</summary>
    public void AddProgram(FetchItem item, string name, Stream content) => MakeFile(item, new(name, 0, IsExecutable: true), handle =>
    {
        long written = 0;
        while (content.Read(_buffer) is > 0 and int count)
        {
            cancel.ThrowIfCancellationRequested();
            Reserve(item, count);
            RandomAccess.Write(handle, _buffer.AsSpan(0, count), written);
            written += count;
        }
    });

    /// <summary>The target may be absolute, because a virtual environment of Python names its interpreter that way.</summary>
    public void AddSymbolicLink(FetchItem item, string name, string target)
    {
        CheckLength(item, target);
        if (target.Length == 0)
        {
            throw LinkLeaves(item, name);
        }

        string path = PathOf(item, name);
        if (FindOfOtherItem(item, path)?.Target == target)
        {
            Share(item, path);
            return;
        }

        Claim(path, new Entry(item, Kind.Link, target));
    }

    public void AddHardLink(FetchItem item, string name, string target)
    {
        string path = PathOf(item, name);
        string existing = PathOf(item, target);
        bool isForeign = FindOfOtherItem(item, existing) is not null && !_shared.Contains((item, existing));
        if (!_entries.TryGetValue(existing, out var entry) || entry.Kind == Kind.Directory || isForeign)
        {
            throw Refusal(item, $"the hard link {Quote(name)}, whose target is not an earlier file of the archive");
        }

        // GNU tar stores a file that is named twice as a link to itself.
        if (path == existing)
        {
            Count(item);
            return;
        }

        if (entry.Kind == Kind.Link)
        {
            AddSymbolicLink(item, name, entry.Target);
            return;
        }

        if (FindOfOtherItem(item, path) is { Kind: Kind.File })
        {
            ShareFile(item, path, OnDisk(existing));
            return;
        }

        Claim(path, new Entry(item, Kind.File));
        if (LibC.Link(OnDisk(existing), OnDisk(path)) < 0)
        {
            throw SystemError.Last();
        }
    }

    /// <summary>Creates the symbolic links, makes the tree read-only, and waits until it is on the disk.</summary>
    public void Finish()
    {
        foreach (var (path, link) in _entries.Where(entry => entry.Value.Kind == Kind.Link))
        {
            cancel.ThrowIfCancellationRequested();
            CheckStaysInside(path, link);
            File.CreateSymbolicLink(OnDisk(path), link.Target);
        }

        foreach (string directory in PathsOf(Kind.Directory).Append(root))
        {
            File.SetUnixFileMode(directory, Disk.Readable | Disk.Executable);
        }

        // One flush of the file system is faster than thousands of single ones, but it also waits for the data of other programs.
        if (_entries.Count > MaxSingleSyncs)
        {
            Durable.SyncFileSystemOf(root);
            return;
        }

        foreach (string path in PathsOf(Kind.File).Concat(PathsOf(Kind.Directory)).Append(root))
        {
            Durable.Sync(path);
        }
    }

    private static FetchException LinkLeaves(FetchItem item, string name) =>
        Refusal(item, $"the symbolic link {Quote(name)}, which leads out of its directory");

    private static string ParentOf(string path) => path[..Math.Max(0, path.LastIndexOf('/'))];

    private static string[] PartsOf(string path) => [.. path.Split('/').Where(part => part is not ("" or "."))];

    /// <summary>The one spelling of a name, with the item's subdirectory. The root is the empty path.</summary>
    private static string PathOf(FetchItem item, string name)
    {
        CheckLength(item, name);
        string[] parts = PartsOf(name);
        if (name.StartsWith('/') || parts.Contains(".."))
        {
            throw Refusal(item, $"the path {Quote(name)}, which is absolute or contains \"..\"");
        }

        string path = Path.Join(item.Subdirectory, string.Join('/', parts));
        CheckLength(item, path);
        return path;
    }

    private static void CheckLength(FetchItem item, string path)
    {
        if (Encoding.UTF8.GetByteCount(path) > MaxPathBytes || path.Split('/').Any(name => Encoding.UTF8.GetByteCount(name) > MaxNameBytes))
        {
            throw Refusal(item, $"the path {Quote(path)}, which has more than {MaxPathBytes} bytes or a name of more than {MaxNameBytes}");
        }
    }

    /// <summary>Returns the length of the new file.</summary>
    private static long Write(string onDisk, TreeFile file, Action<SafeFileHandle> fill)
    {
        using var handle = File.OpenHandle(onDisk, FileMode.CreateNew, FileAccess.Write);
        fill(handle);
        if (file.Modified is { } modified)
        {
            File.SetLastWriteTimeUtc(handle, modified.UtcDateTime);
        }

        File.SetUnixFileMode(handle, file.IsExecutable ? Disk.Readable | Disk.Executable : Disk.Readable);
        return RandomAccess.GetLength(handle);
    }

    private string OnDisk(string path) => Path.Join(root, path);

    private IEnumerable<string> PathsOf(Kind kind) => _entries.Where(entry => entry.Value.Kind == kind).Select(entry => OnDisk(entry.Key));

    private bool IsDirectory(string path) => path.Length == 0 || _entries.GetValueOrDefault(path)?.Kind == Kind.Directory;

    private Entry? FindOfOtherItem(FetchItem item, string path) =>
        _entries.TryGetValue(path, out var entry) && entry.Item != item ? entry : null;

    private FetchException Collision(FetchItem item, string path) =>
        Final(item, $"it gives the path {Quote(path)}, and so does {_entries[path].Item}", "Give one of the two a dir=PATH");

    private void Reserve(FetchItem item, long bytes)
    {
        CheckRoom(item, bytes);
        MakeRoom?.Invoke(bytes + BlockBytes);
        _bytes += (ulong)bytes;
    }

    private void MakeDirectory(FetchItem item, string path)
    {
        if (IsDirectory(path))
        {
            Count(item);
            return;
        }

        Claim(path, new Entry(item, Kind.Directory));
        Directory.CreateDirectory(OnDisk(path), Disk.Private);
    }

    private void MakeFile(FetchItem item, TreeFile file, Action<SafeFileHandle> fill)
    {
        string path = PathOf(item, file.Name);
        if (FindOfOtherItem(item, path) is { Kind: Kind.File })
        {
            string copy = OnDisk(Path.GetRandomFileName());
            Write(copy, file, fill);
            ShareFile(item, path, copy);
            File.Delete(copy);
            return;
        }

        Claim(path, new Entry(item, Kind.File));
        long length = Write(OnDisk(path), file, fill);
        DiskBytes += Math.Max(0, length - 1) / BlockBytes * BlockBytes;
    }

    /// <summary>The file is executable if either item says so, because the order of the items must not matter.</summary>
    private void ShareFile(FetchItem item, string path, string copy)
    {
        if (!Disk.HaveSameContent(OnDisk(path), copy))
        {
            throw Collision(item, path);
        }

        File.SetUnixFileMode(OnDisk(path), File.GetUnixFileMode(OnDisk(path)) | File.GetUnixFileMode(copy));
        Share(item, path);
    }

    private void Share(FetchItem item, string path)
    {
        Count(item);
        _shared.Add((item, path));
    }

    /// <summary>Records an entry. Afterwards its parents are real directories, and its path is free on the disk.</summary>
    private void Claim(string path, Entry entry)
    {
        Count(entry.Item);
        if (!IsDirectory(ParentOf(path)))
        {
            MakeDirectory(entry.Item, ParentOf(path));
        }

        var earlier = _entries.GetValueOrDefault(path);
        if (earlier is not null && earlier.Item != entry.Item)
        {
            throw Collision(entry.Item, path);
        }

        if (IsDirectory(path) || (earlier is not null && entry.Kind == Kind.Directory))
        {
            throw Refusal(entry.Item, $"the path {Quote(path)} both as a directory and as a file or link");
        }

        // The later entry of an archive wins, as after "tar --append".
        if (earlier is not null)
        {
            File.Delete(OnDisk(path));
        }

        _entries[path] = entry;
        DiskBytes += BlockBytes;
    }

    /// <summary>Follows a link as the kernel does, because ".." after another link starts at that link's target.</summary>
    private void CheckStaysInside(string path, Entry link)
    {
        var ahead = new Stack<string>([Path.GetFileName(path)]);
        string place = ParentOf(path);
        int followed = 0;
        while (ahead.TryPop(out string? part))
        {
            if (part == "..")
            {
                place = place.Length > 0 ? ParentOf(place) : throw LinkLeaves(link.Item, path);
                continue;
            }

            string next = Path.Join(place, part);
            if (_entries.GetValueOrDefault(next) is not { Kind: Kind.Link } found)
            {
                place = next;
                continue;
            }

            // An absolute target means a file of the host, wherever the cache is.
            if (found.Target.StartsWith('/'))
            {
                return;
            }

            if (++followed > MaxLinksInPath)
            {
                throw Refusal(link.Item, $"the symbolic link {Quote(path)}, which leads through more than {MaxLinksInPath} links");
            }

            foreach (string step in Enumerable.Reverse(PartsOf(found.Target)))
            {
                ahead.Push(step);
            }
        }
    }

    private sealed record Entry(FetchItem Item, Kind Kind, string Target = "");
}

internal readonly record struct TreeFile(string Name, long Length, bool IsExecutable, DateTimeOffset? Modified = null)
{
    /// <summary>The parts between the holes of a sparse file. Null for other files.</summary>
    public IReadOnlyList<(long Offset, long Length)>? Regions { get; init; }
}
