using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Fetching;

/// <summary>Provides the files of <c>Fetch=</c>. <see cref="CacheEntry"/> describes the layout. One cache owns the directory.</summary>
/// <param name="limit">The bytes of the whole cache, and so the most for one download or one unit's files.</param>
public sealed class FetchCache(string directory, ulong limit, TimeProvider time)
{
    private static readonly TimeSpan _maxAge = TimeSpan.FromDays(30);

    /// <summary>A changed bit may make no unit fail, so the content of a tree counts as whole only this long after it was read.</summary>
    private static readonly TimeSpan _trust = TimeSpan.FromDays(1);

    private readonly string _directory = Path.TrimEndingDirectorySeparator(directory);
    private readonly SharedWork _shared = new();
    private readonly Turns _cleanings = new();

    // For each tree that was found damaged or missing: how often it was mended.
    private readonly ConcurrentDictionary<CacheEntry, int> _repairs = [];

    // For each tree: when this process has last read its content.
    private readonly ConcurrentDictionary<CacheEntry, long> _reads = [];

    // The lock guards the held entries and each change of an entry's name. A held entry is listed once for each holder.
    private readonly Lock _lock = new();
    private readonly List<CacheEntry> _held = [];

    // The entries that the last cleaning had to keep, and the trees that were asked for since. Null before the first cleaning.
    private HashSet<CacheEntry>? _needed;

    public DiskSpace Space { get; init; } = new();

    /// <summary>Returns the present value of a secret, or null if it is not set. Only a download with a login asks for it.</summary>
    public Func<string, CancellationToken, Task<byte[]?>> ReadSecret { get; init; } = (_, _) => Task.FromResult<byte[]?>(null);

    /// <summary>Writes the checked content that the members keep into a file. Null: the cache has only URLs.</summary>
    public Func<FetchItem, Stream, CancellationToken, Task>? CopyUpload { get; init; }

    /// <summary>The unit's <c>$FETCH_DIRECTORY</c>. It does not depend on the order, servers or logins of the items.</summary>
    public string DirectoryOf(ImmutableArray<FetchItem> items) => CacheEntry.TreeOf(_directory, items).Content;

    /// <summary>Completes when <see cref="DirectoryOf"/> is complete, and synchronously if it is cached.</summary>
    /// <exception cref="FetchException">The files cannot be provided.</exception>
    public Task ProvideAsync(ImmutableArray<FetchItem> items, CancellationToken cancel)
    {
        var tree = CacheEntry.TreeOf(_directory, items);
        lock (_lock)
        {
            _needed?.Add(tree);
        }

        if (TryUse(tree))
        {
            return Task.CompletedTask;
        }

        return _shared.RunAsync(tree.Name, string.Join(' ', items.Select(SourceOf)), stop => BuildAsync(tree, items, stop), cancel);
    }

    /// <summary>Compares a provided tree with its manifest, and fetches again what is damaged or missing.</summary>
    /// <param name="readsContent">False: a tree that was read lately is judged by the lengths of its files.</param>
    /// <exception cref="FetchException">The tree is damaged, and stays so.</exception>
    public Task MendAsync(ImmutableArray<FetchItem> items, bool readsContent, CancellationToken cancel)
    {
        var tree = CacheEntry.TreeOf(_directory, items);
        string source = string.Join(' ', items.Select(SourceOf));
        return _shared.RunAsync($"the check of {tree.Name}", source, stop => CheckAsync(tree, items, readsContent, stop), cancel);
    }

    /// <summary>Opens a checked download. Returns null if the cache lacks it, and may not ask the server.</summary>
    /// <exception cref="IOException">The file cannot be had.</exception>
    public async Task<FileStream?> OpenAsync(FetchItem item, bool asksServer, CancellationToken cancel)
    {
        var download = DownloadOf(item);
        using var held = new Hold(this, [download]);
        if (!asksServer && !download.IsComplete)
        {
            return null;
        }

        await _shared.RunAsync(download.Name, SourceOf(item), stop => DownloadAsync(item, stop), cancel);
        return File.OpenRead(download.Content);
    }

    /// <summary>Returns how often a check has had to change the tree.</summary>
    public int CountRepairs(ImmutableArray<FetchItem> items) =>
        _repairs.IsEmpty ? 0 : _repairs.GetValueOrDefault(CacheEntry.TreeOf(_directory, items));

    /// <summary>Removes leftovers, old entries and what exceeds the limit, but nothing that is in use or being provided.</summary>
    /// <exception cref="FetchException">The disk refused a step. The next call continues.</exception>
    public async Task CleanAsync(IEnumerable<ImmutableArray<FetchItem>> inUse)
    {
        var needed = NoteUses(inUse);
        lock (_lock)
        {
            _needed = needed;
        }

        if (!Directory.Exists(_directory))
        {
            return;
        }

        using var turn = await _cleanings.TakeAsync(CancellationToken.None);
        try
        {
            // The removal of a large tree takes minutes, for which the caller need not wait.
            await Task.Run(RemoveSurplus);
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            string message = $"cannot clean {_directory}: {SystemError.TextOf(failure)}. Check that directory and its disk";
            throw new FetchException(message, isFinal: false, failure);
        }
    }

    /// <summary>Lists the entries that may give way on a full disk, the oldest first.</summary>
    public SpareFile[] ListSpare()
    {
        lock (_lock)
        {
            var spare = new List<SpareFile>();
            var unused = CacheEntry.List(_directory).Where(entry => _needed?.Contains(entry) == false && !_held.Contains(entry));
            foreach (var entry in unused.Where(entry => entry.IsComplete).OrderBy(entry => entry.LastUse))
            {
                var lastUse = entry.LastUse;
                var kind = entry.IsTree ? SpareKind.Tree : SpareKind.Download;
                spare.Add(new(kind, (long)entry.ReadSize(), () => Remove(entry, mayBeHeld: false, lastUse)));
            }

            return [.. spare];
        }
    }

    /// <summary>Removes the trees and downloads of the released files, unless the kept ones or a unit of this machine need them.</summary>
    public void Release(IEnumerable<ImmutableArray<FetchItem>> released, IEnumerable<ImmutableArray<FetchItem>> kept)
    {
        foreach (var entry in released.SelectMany(EntriesOf).Except(kept.SelectMany(EntriesOf)))
        {
            Remove(entry, mayBeHeld: false);
        }

        IEnumerable<CacheEntry> EntriesOf(ImmutableArray<FetchItem> items) =>
            items.IsEmpty ? [] : [CacheEntry.TreeOf(_directory, items), .. items.Select(DownloadOf)];
    }

    private static string SourceOf(FetchItem item) => $"{item.Url.OriginalString} {item.Login}";

    private bool TryUse(CacheEntry entry)
    {
        lock (_lock)
        {
            if (!entry.IsComplete)
            {
                return false;
            }

            entry.NoteUse(time.GetUtcNow());
            return true;
        }
    }

    private Task BuildAsync(CacheEntry tree, ImmutableArray<FetchItem> items, CancellationToken cancel) =>
        TryUse(tree) ? Task.CompletedTask : UnpackAsync(tree, items, work => PublishTree(work, tree, cancel), cancel);

    private async Task CheckAsync(CacheEntry tree, ImmutableArray<FetchItem> items, bool readsContent, CancellationToken cancel)
    {
        using var held = new Hold(this, [tree]);
        bool isChanged = false;
        readsContent = readsContent || !_reads.TryGetValue(tree, out long read) || time.GetElapsedTime(read) >= _trust;
        if (!TryUse(tree))
        {
            await ProvideAsync(items, cancel);
            isChanged = true;
        }
        else if (TreeManifest.Read(tree.ManifestFile) is not { } manifest)
        {
            TreeManifest.Of(tree.Content, cancel).Write(tree.ManifestFile);
        }
        else if (manifest.FindDamaged(tree.Content, readsContent, cancel).Any())
        {
            await UnpackAsync(tree, items, work => isChanged = TreeRepair.Run(tree, work, cancel), cancel);
        }

        if (readsContent)
        {
            _reads[tree] = time.GetTimestamp();
        }

        if (isChanged)
        {
            _repairs.AddOrUpdate(tree, 1, (_, count) => count + 1);
        }
    }

    /// <param name="use">Gets the entry with the unpacked files, which is removed afterwards.</param>
    private async Task UnpackAsync(CacheEntry tree, ImmutableArray<FetchItem> items, Action<CacheEntry> use, CancellationToken cancel)
    {
        FetchItem[] distinct = [.. items.DistinctBy(CacheEntry.IdentityOf)];
        using var held = new Hold(this, [tree, .. distinct.Select(DownloadOf)]);
        try
        {
            foreach (var item in distinct)
            {
                await _shared.RunAsync(DownloadOf(item).Name, SourceOf(item), stop => DownloadAsync(item, stop), cancel);
            }

            // Unpacking blocks for seconds, so it gets a thread of its own.
            await MakeAsync(use, root => Task.Factory.StartNew(
                () => Unpack(distinct, root, cancel), cancel, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            string cause = $"cannot write to {_directory}: {SystemError.TextOf(failure)}";
            string message = $"cannot fetch {string.Join(", ", items)}: {cause}. Check that directory and the free space on its disk";
            throw new FetchException(message, isFinal: false, failure);
        }
    }

    private CacheEntry DownloadOf(FetchItem item) => CacheEntry.DownloadOf(_directory, item);

    private async Task DownloadAsync(FetchItem item, CancellationToken cancel)
    {
        var download = DownloadOf(item);
        if (TryUse(download))
        {
            // A kept download is checked again, so it needs no flush, and damage on the disk does no harm.
            await using var kept = File.OpenRead(download.Content);
            if (Convert.ToHexStringLower(await SHA256.HashDataAsync(kept, cancel)) == item.Sha256)
            {
                return;
            }

            Remove(download, mayBeHeld: true);
        }

        await MakeAsync(work => Publish(work, download), async path =>
        {
            await using var file = File.Create(path);
            await (item.IsUpload ? CopyUpload!(item, file, cancel) : CopyUrlAsync(item, file, cancel));
            return file.Length;
        });
    }

    /// <summary>Takes the members' copy if the server or the login fails.</summary>
    private async Task CopyUrlAsync(FetchItem item, FileStream file, CancellationToken cancel)
    {
        try
        {
            var login = await Login.ReadAsync(item, ReadSecret, cancel);
            await new Download(item, login, limit, time) { MakeRoom = Space.BeginTransfer(_directory, cancel) }.CopyToAsync(file, cancel);
        }
        catch (FetchException) when (CopyUpload is not null)
        {
            // Most such files have no copy, so the server's failure is the one to report.
            if (!await ExpectedFailure.TryAsync(CopyUpload(item, file, cancel)) || (ulong)file.Length > limit)
            {
                throw;
            }
        }
    }

    private long Unpack(FetchItem[] items, string root, CancellationToken cancel)
    {
        Directory.CreateDirectory(root, Disk.Private);
        var makeRoom = Space.BeginTransfer(_directory, cancel);
        var writer = new TreeWriter(root, limit, cancel) { MakeRoom = bytes => makeRoom(bytes).GetAwaiter().GetResult() };
        foreach (var item in items)
        {
            Unpacker.Unpack(item, DownloadOf(item).Content, writer);
        }

        writer.Finish();
        return writer.DiskBytes;
    }

    /// <param name="use">Gets the new entry. What is left of it afterwards is removed.</param>
    /// <param name="write">Creates the content at the given path, and returns its size.</param>
    private async Task MakeAsync(Action<CacheEntry> use, Func<string, Task<long>> write)
    {
        var work = CacheEntry.NewWork(_directory);
        using var held = new Hold(this, [work]);
        Disk.CreatePublic(_directory);
        Disk.ForbidListing(_directory);
        Directory.CreateDirectory(work.Location, Disk.Private);
        try
        {
            work.WriteSize(await write(work.Content));
            work.NoteUse(time.GetUtcNow());
            use(work);
        }
        finally
        {
            Remove(work, mayBeHeld: true);
        }
    }

    private void PublishTree(CacheEntry work, CacheEntry tree, CancellationToken cancel)
    {
        TreeManifest.Of(work.Content, cancel).Write(work.ManifestFile);
        File.SetUnixFileMode(work.Location, Disk.Public);
        Durable.Sync(work.SizeFile);
        Durable.Sync(work.Location);
        Publish(work, tree);
        _reads[tree] = time.GetTimestamp();
        Durable.Sync(_directory);
    }

    private void Publish(CacheEntry work, CacheEntry entry)
    {
        lock (_lock)
        {
            // A run that was being cancelled can have finished first.
            if (entry.IsComplete)
            {
                return;
            }

            if (Directory.Exists(entry.Location))
            {
                Directory.Move(entry.Location, CacheEntry.NewWork(_directory).Location);
            }

            Directory.Move(work.Location, entry.Location);
        }
    }

    /// <summary>Returns the entries that must stay. Their age starts when their unit goes, so that a rollback finds them.</summary>
    private HashSet<CacheEntry> NoteUses(IEnumerable<ImmutableArray<FetchItem>> inUse)
    {
        var needed = new HashSet<CacheEntry>();
        foreach (var items in inUse)
        {
            var tree = CacheEntry.TreeOf(_directory, items);
            if (!needed.Add(tree))
            {
                continue;
            }

            bool isUnpacked = TryUse(tree);
            foreach (var download in items.Select(DownloadOf))
            {
                if (TryUse(download) && !isUnpacked)
                {
                    needed.Add(download);
                }
            }
        }

        return needed;
    }

    private void RemoveSurplus()
    {
        // An earlier release has made the directory readable for all.
        Disk.ForbidListing(_directory);
        var complete = new List<(CacheEntry Entry, ulong Size, DateTimeOffset LastUse)>();
        var leftovers = new List<CacheEntry>();
        lock (_lock)
        {
            foreach (var entry in CacheEntry.List(_directory))
            {
                if (entry.IsComplete)
                {
                    complete.Add((entry, entry.ReadSize(), entry.LastUse));
                }
                else if (!IsWanted(entry))
                {
                    leftovers.Add(entry);
                }
            }
        }

        leftovers.ForEach(entry => Remove(entry, mayBeHeld: false));

        // Downloads go first, because a restart or a rollback needs only the tree.
        ulong total = complete.Aggregate(0UL, (sum, found) => sum + found.Size);
        foreach (var (entry, size, lastUse) in complete.OrderBy(found => found.Entry.IsTree).ThenBy(found => found.LastUse))
        {
            bool isSurplus = total > limit || time.GetUtcNow() - lastUse >= _maxAge;
            if (isSurplus && Remove(entry, mayBeHeld: false, lastUse))
            {
                total -= size;
            }
        }
    }

    /// <summary>The caller holds the lock.</summary>
    private bool IsWanted(CacheEntry entry) => _held.Contains(entry) || _needed?.Contains(entry) == true;

    /// <param name="lastUse">If given, an entry stays that was used since.</param>
    private bool Remove(CacheEntry entry, bool mayBeHeld, DateTimeOffset? lastUse = null)
    {
        var work = CacheEntry.NewWork(_directory);
        using var held = new Hold(this, [work]);
        lock (_lock)
        {
            bool isWanted = (!mayBeHeld && IsWanted(entry)) || (lastUse is not null && entry.LastUse != lastUse);
            if (isWanted || !Directory.Exists(entry.Location))
            {
                return false;
            }

            // Work keeps its name, because a full disk can refuse a new one.
            if (entry.IsWork)
            {
                held.Add(entry);
                work = entry;
            }
            else
            {
                Directory.Move(entry.Location, work.Location);
            }
        }

        // After a power cut, a half-removed tree must not have its name again.
        if (entry.IsTree)
        {
            _reads.TryRemove(entry, out _);
            Durable.Sync(_directory);
        }

        Disk.Remove(new DirectoryInfo(work.Location));
        return true;
    }

    /// <summary>Keeps <see cref="CleanAsync"/> away from entries until it is disposed.</summary>
    private sealed class Hold : IDisposable
    {
        private readonly FetchCache _cache;
        private readonly List<CacheEntry> _entries = [];

        public Hold(FetchCache cache, List<CacheEntry> entries)
        {
            _cache = cache;
            entries.ForEach(Add);
        }

        public void Add(CacheEntry entry)
        {
            lock (_cache._lock)
            {
                _entries.Add(entry);
                _cache._held.Add(entry);
            }
        }

        public void Dispose()
        {
            lock (_cache._lock)
            {
                _entries.ForEach(entry => _cache._held.Remove(entry));
            }
        }
    }
}
