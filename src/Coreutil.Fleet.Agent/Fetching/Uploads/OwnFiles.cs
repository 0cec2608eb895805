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

    /// <summary>The same for an old file of a preview. With the whole time, a few pushes would cost production its history.</summary>
    private static readonly TimeSpan _holdOfPreview = TimeSpan.FromMinutes(1);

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

        var replaced = new List<SpareFile>();
        foreach (var file in FindSpare(files, await ReadUsesAsync(cancel)))
        {
            replaced.Add(file);
            excess -= file.Length;
            if (excess <= 0)
            {
                return replaced;
            }
        }

        long kept = files.Sum(file => file.Length) - replaced.Sum(file => file.Length);
        throw new UploadException(
            $"{Resources.Size(length)} do not fit into the upload_limit of {Resources.Size(limit)}, beside {Resources.Size(kept)} of "
            + $"stored units and of the last {Hold.TotalMinutes} minutes: raise that setting of fleetd, or ship less");
    }

    /// <summary>Returns the files that may give way to a new one, the least useful first.</summary>
    private IEnumerable<SpareFile> FindSpare(IEnumerable<StoredFile> files, FileUses uses) =>
        from file in files
        let hold = uses.OfPreviews.Contains(file.Sum) ? _holdOfPreview : Hold
        where !uses.Current.Contains(file.Sum) && file.Idle >= hold
        orderby uses.Earlier.Contains(file.Sum), uses.Earlier.IndexOf(file.Sum) descending
        select new SpareFile(SpareKind.Upload, file.Length, () => store.RemoveIfIdle(file.Sum, hold));
}
