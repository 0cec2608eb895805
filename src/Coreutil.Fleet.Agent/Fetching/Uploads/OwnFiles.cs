using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>The files of this member, within its <c>upload_limit</c>.</summary>
public sealed class OwnFiles(
    string address, FileStore store, ulong limit, OtherHolders others, Func<CancellationToken, Task<FileUses>> readUses) : IFileHolder
{
    /// <summary>For this time after its use a file gives way to no other, because its deployment may not be in the registry yet.</summary>
    public static readonly TimeSpan Hold = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The same for an old file of a preview, and for a copy. With the whole time, a few pushes would cost production its history, and a
    /// copy would keep a deployment out.
    /// </summary>
    private static readonly TimeSpan _holdOfPreview = TimeSpan.FromMinutes(1);

    /// <summary>Copies leave this much of the disk free, to stay clear of the alert for a disk that is 90% full.</summary>
    private const int FreePercent = 15;

    /// <summary>The temporary files of a copy may go down to this.</summary>
    private const int LeastFreePercent = 10;

    /// <summary>A larger disk keeps only as much free as one of this size.</summary>
    private const long LargeDisk = 64L << 30;

    private readonly Turns _copies = new();

    public string Address => address;

    public FileStore Store => store;

    public Task<long?> FindLengthAsync(string sum, CancellationToken cancel) => Task.FromResult(store.FindLength(sum));

    public Task<Stream> OpenAsync(string sum, CancellationToken cancel) => Task.FromResult<Stream>(store.Open(sum));

    public async Task StoreAsync(string sum, Stream content, long length, CancellationToken cancel)
    {
        // The first call only refuses early. At the limit, files give way after the transfer, so that a cut one changes nothing.
        await ChooseReplacedAsync(sum, length, cancel);
        await store.Space.MakeRoomAsync(store.Location, length, cancel);
        await store.AddAsync(sum, content, length, cancel);
        foreach (var file in await ChooseReplacedAsync(sum, length, cancel))
        {
            file.Remove();
        }
    }

    public Task KeepAsync(string sum, CancellationToken cancel) =>
        CopyAsync(sum, (content, length) => StoreAsync(sum, content, length, cancel), cancel);

    /// <summary>Like <see cref="KeepAsync"/>, but does nothing if another file would have to give way.</summary>
    public Task KeepIfRoomAsync(string sum, CancellationToken cancel) => CopyAsync(
        sum, (content, length) => ExcessOf(store.List(), length) > 0 ? Task.CompletedTask : store.AddAsync(sum, content, length, cancel),
        cancel);

    /// <summary>Stores a file of an image or a download, unless it is here.</summary>
    public async Task StoreCopyAsync(string sum, Stream content, long length, bool isWanted, CancellationToken cancel)
    {
        if (!await store.TryUseAsync(sum, cancel))
        {
            await MakeRoomForCopyAsync(length, isWanted, cancel);
            await store.AddAsync(sum, content, length, cancel);
        }
    }

    /// <summary>Takes such a file from another member. It needs no turn, so that no upload of a deployment waits for it.</summary>
    public async Task KeepCopyAsync(string sum, bool isWanted, CancellationToken cancel)
    {
        if (!await store.TryUseAsync(sum, cancel))
        {
            await HolderAnswers.ReadAsync(await others(cancel), sum, ReceiveAsync, cancel);
        }

        Task ReceiveAsync(Stream content, long length) => StoreCopyAsync(sum, content, length, isWanted, cancel);
    }

    /// <summary>Removes nothing if the copy would not fit even then.</summary>
    /// <param name="isWanted">A placed unit needs the copy. Otherwise nothing gives way to it.</param>
    /// <exception cref="UploadException">There is no room.</exception>
    public async Task MakeRoomForCopyAsync(long length, bool isWanted, CancellationToken cancel)
    {
        var files = store.List();
        long shortfall = length - FreeBeyond(FreePercent);
        double excess = Math.Max(ExcessOf(files, length), shortfall);
        if (excess <= 0)
        {
            return;
        }

        IEnumerable<SpareFile> spare = [];
        if (isWanted)
        {
            // An upload has no origin, so it gives way only at the limit, and not to keep a part of the disk free.
            var uses = await ReadUsesAsync(cancel);
            bool Stays(StoredFile file) => uses.Copies.Contains(file.Sum) || (shortfall > 0 && uses.Earlier.Contains(file.Sum));
            spare = FindSpare(files.Where(file => !Stays(file)), uses);
        }

        var replaced = TakeUntil(spare, excess);
        if (replaced.Sum(file => file.Length) < excess)
        {
            throw shortfall > 0 ? DiskIsShort() : new UploadException(
                $"{Resources.Size(length)} do not fit into the upload_limit of {Resources.Size(limit)}: raise that setting of fleetd");
        }

        replaced.ForEach(file => file.Remove());
    }

    /// <exception cref="UploadException">The work on a copy must end.</exception>
    public void CheckDiskForCopy()
    {
        if (FreeBeyond(LeastFreePercent) < 0)
        {
            throw DiskIsShort();
        }
    }

    public async Task<FileUses> ReadUsesAsync(CancellationToken cancel)
    {
        try
        {
            return await readUses(cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            throw new UploadException($"cannot read from etcd which files are in use: {failure.Message}", failure);
        }
    }

    /// <summary>Lists the files that may give way on a full disk. Without etcd there are none, because any may be in use.</summary>
    public async Task<SpareFile[]> ListSpareAsync(CancellationToken cancel)
    {
        StoredFile[] idle = [.. store.List().Where(file => file.Idle >= _holdOfPreview)];
        if (idle.Length == 0)
        {
            return [];
        }

        try
        {
            return [.. FindSpare(idle, await ReadUsesAsync(cancel))];
        }
        catch (UploadException)
        {
            return [];
        }
    }

    /// <summary>Returns the first files that together have these bytes, or all.</summary>
    private static List<SpareFile> TakeUntil(IEnumerable<SpareFile> spare, double bytes)
    {
        var taken = new List<SpareFile>();
        foreach (var file in spare.TakeWhile(_ => bytes > 0))
        {
            taken.Add(file);
            bytes -= file.Length;
        }

        return taken;
    }

    private long FreeBeyond(int percent)
    {
        var disk = store.Space.MeasureAt(store.Location);
        return disk.Free - Math.Max(DiskSpace.Reserve, Math.Min(disk.Total, LargeDisk) / 100 * percent);
    }

    private UploadException DiskIsShort() => new($"the disk of {store.Location} is too full for a copy: make room there");

    private async Task CopyAsync(string sum, Func<Stream, long, Task> receive, CancellationToken cancel)
    {
        if (await store.TryUseAsync(sum, cancel))
        {
            return;
        }

        using var turn = await _copies.TakeAsync(cancel);
        if (!await store.TryUseAsync(sum, cancel))
        {
            await HolderAnswers.ReadAsync(await others(cancel), sum, receive, cancel);
        }
    }

    private double ExcessOf(StoredFile[] files, long added) => (double)files.Sum(file => file.Length) + added - limit;

    private async Task<List<SpareFile>> ChooseReplacedAsync(string sum, long length, CancellationToken cancel)
    {
        StoredFile[] files = [.. store.List().Where(file => file.Sum != sum)];
        double excess = ExcessOf(files, length);
        if (excess <= 0)
        {
            return [];
        }

        var replaced = TakeUntil(FindSpare(files, await ReadUsesAsync(cancel)), excess);
        if (replaced.Sum(file => file.Length) >= excess)
        {
            return replaced;
        }

        long kept = files.Sum(file => file.Length) - replaced.Sum(file => file.Length);
        throw new UploadException(
            $"{Resources.Size(length)} do not fit into the upload_limit of {Resources.Size(limit)}, beside {Resources.Size(kept)} of "
            + $"stored units and of the last {Hold.TotalMinutes} minutes: raise that setting of fleetd, or ship less");
    }

    /// <summary>Returns the files that may give way to a new one, the least useful first.</summary>
    private IEnumerable<SpareFile> FindSpare(IEnumerable<StoredFile> files, FileUses uses) =>
        from file in files
        let isCopy = uses.Copies.Contains(file.Sum)
        let hold = isCopy || uses.OfPreviews.Contains(file.Sum) ? _holdOfPreview : Hold
        where !uses.Current.Contains(file.Sum) && file.Idle >= hold
        orderby isCopy, uses.Earlier.Contains(file.Sum), uses.Earlier.IndexOf(file.Sum) descending,
            uses.EarlierCopies.Contains(file.Sum), file.Idle descending
        select new SpareFile(SpareKind.Upload, file.Length, () => store.RemoveIfIdle(file.Sum, hold));
}
