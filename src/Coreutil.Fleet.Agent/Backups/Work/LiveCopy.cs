using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Copies a tree while its unit runs, so that the pause needs to copy only what has changed. Call the methods in their order here.
/// <para>
/// A file that has the same inode and ctime before the copy and in the pause was not written in between. A write through mmap changes the
/// ctime only if its page is clean, so a flush precedes the copy. A write(2) changes the ctime before the content, so the caller lets all
/// calls end after <see cref="ListAsync"/>. The sets have hashes, because the names of a large tree would not fit a small machine.
/// </para>
/// </summary>
internal sealed class LiveCopy(string source, string copy)
{
    /// <summary>xargs gives more than about this many bytes to several runs of cp, between which no hard link survives.</summary>
    private const int LongestCommand = 100_000;

    /// <summary>Some file systems have only whole seconds, so a further change could leave so young a ctime as it is.</summary>
    private static readonly TimeSpan _granularity = TimeSpan.FromSeconds(2);

    private readonly HashSet<ulong> _stamps = [];
    private readonly HashSet<ulong> _copied = [];
    private readonly HashSet<ulong> _names = [];
    private readonly Dictionary<ulong, string> _directoryTimes = [];

    /// <summary>True on the file systems for which LiveCopyTests prove the rule above. tmpfs, for one, breaks it.</summary>
    public static bool IsProven(string path) =>
        !MountEntry.Read().Any(inner => inner.Point != path && FileTools.IsIn(inner.Point, path))
        && FileTools.MountOf(path) is { Type: "ext4" or "xfs" or "btrfs" } mount
        && !mount.FileSystemOptions.Split(',').Any(option => option is "dax" or "dax=always" or "data=journal");

    /// <summary>True where a copy may share the blocks of its source, and then needs almost no room.</summary>
    public static bool MayShareBlocks(string path) => FileTools.MountOf(path) is { Type: "xfs" or "btrfs" or "zfs" };

    public Task ListAsync(FileTools files, DateTimeOffset now) => WalkAsync(files, source, entry =>
    {
        if (TimeOf(entry.Changed) < now - _granularity)
        {
            _stamps.Add(entry.Stamp);
        }
    });

    public async Task CopyAsync(FileTools files)
    {
        Durable.SyncFileSystemOf(source);
        try
        {
            await files.CopyAsync(source, copy);
        }
        catch (ToolException)
        {
            // Files come and go meanwhile. Whatever the copy lacks is tried again in the pause, where an error counts.
        }

        await WalkAsync(files, copy, entry => _copied.Add(entry.Shape));
    }

    /// <summary>Replaces each outdated entry of the copy. The writers must be frozen.</summary>
    public async Task CatchUpAsync(FileTools files)
    {
        var stale = await FindStaleAsync(files);
        if (stale is [""])
        {
            await files.RemoveAsync(copy);
            await files.CopyAsync(source, copy);
            return;
        }

        await files.RunForAsync(stale, copy, copy, "rm", "-rf");
        await files.RunForAsync(stale, source, copy, "cp", "-a", "--reflink=auto", "--parents", "-t", copy);
    }

    /// <summary>Removes what the source did not have in the pause, and gives the directories their times back.</summary>
    public async Task FinishAsync(FileTools files)
    {
        var deleted = new List<string>();
        await WalkAsync(files, copy, entry =>
        {
            if (!_names.Contains(Hash(entry.Name)) && !IsBelowLast(entry.Name, deleted))
            {
                deleted.Add(entry.Name);
            }
        });
        await files.RunForAsync(deleted, copy, copy, "rm", "-rf");

        var touched = new List<(string Name, string Time)>();
        await WalkAsync(files, copy, entry =>
        {
            if (_directoryTimes.TryGetValue(Hash(entry.Name), out string? modified) && modified != entry.Modified)
            {
                touched.Add(($"./{entry.Name}", modified));
            }
        });
        foreach (var equal in touched.GroupBy(directory => directory.Time, directory => directory.Name))
        {
            await files.RunForAsync([.. equal], copy, copy, "touch", "-hmd", $"@{equal.Key}");
        }
    }

    /// <summary>Returns the tops of the outdated subtrees. The empty name is the whole tree.</summary>
    private async Task<List<string>> FindStaleAsync(FileTools files)
    {
        var stale = new List<string>();
        var links = new List<(string Name, string Inode, bool IsStale)>();
        await WalkAsync(files, source, Note);

        // The names of one file are copied together, or they would become several files.
        var inodes = links.Where(link => link.IsStale).Select(link => link.Inode).ToHashSet();
        stale.AddRange(links.Where(link => !link.IsStale && inodes.Contains(link.Inode)).Select(link => link.Name));
        return inodes.Count > 0 && stale.Sum(name => name.Length + 1L) > LongestCommand ? [""] : stale;

        void Note(Entry entry)
        {
            bool isCovered = IsBelowLast(entry.Name, stale);
            bool isStale = isCovered || !IsCurrent(entry);
            _names.Add(Hash(entry.Name));
            if (isStale && !isCovered)
            {
                stale.Add(entry.Name);
            }

            if (entry.IsDirectory)
            {
                _directoryTimes[Hash(entry.Name)] = entry.Modified;
            }
            else if (entry.HasOtherNames)
            {
                links.Add((entry.Name, entry.Inode, isStale));
            }
        }
    }

    /// <summary>A new or deleted entry sets both times of its directory. Any other change, such as a rename, sets only the ctime.</summary>
    private bool IsCurrent(Entry entry) =>
        _copied.Contains(entry.Shape) && (_stamps.Contains(entry.Stamp) || (entry.IsDirectory && entry.Changed == entry.Modified));

    /// <summary>find lists a directory right before its content.</summary>
    private static bool IsBelowLast(string name, List<string> tops) => tops is [.., var top] && (top == "" || FileTools.IsIn(name, top));

    private static DateTimeOffset TimeOf(string seconds) =>
        DateTimeOffset.UnixEpoch.AddSeconds(double.Parse(seconds, CultureInfo.InvariantCulture));

    private static Task WalkAsync(FileTools files, string tree, Action<Entry> onEntry) =>
        files.FindAsync([tree, "-printf", @"%y%m:%U:%G %s %n %i %C@ %T@ %P\0"], record =>
        {
            string[] words = record.Split(' ', 7);
            onEntry(new(words[0], words[1], HasOtherNames: words[2] != "1", words[3], words[4], words[5], words[6]));
        });

    /// <summary>FNV-1a.</summary>
    private static ulong Hash(string text)
    {
        ulong hash = 0xcbf29ce484222325;
        foreach (char letter in text)
        {
            hash = unchecked((hash ^ letter) * 0x100000001b3);
        }

        return hash;
    }

    /// <param name="Kind">The type, the mode and the owners.</param>
    private sealed record Entry(string Kind, string Size, bool HasOtherNames, string Inode, string Changed, string Modified, string Name)
    {
        public bool IsDirectory => Kind.StartsWith('d');

        /// <summary>Differs after each change of the entry.</summary>
        public ulong Stamp => Hash($"{Inode} {Changed} {Name}");

        /// <summary>Is the same for a whole copy of the entry.</summary>
        public ulong Shape => Hash(IsDirectory ? $"{Kind} {Name}" : $"{Kind} {Size} {Modified} {Name}");
    }
}
