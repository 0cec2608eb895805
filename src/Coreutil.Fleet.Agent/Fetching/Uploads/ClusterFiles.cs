using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>The files of all members, as one machine uses them.</summary>
/// <param name="own">Null if this machine is no member.</param>
/// <param name="ended">Cancelled when fleetd ends. The copies beyond a majority continue until then.</param>
public sealed class ClusterFiles(IFileHolder? own, OtherHolders others, TimeProvider time, CancellationToken ended)
    : IFilesApi, IUploadSource
{
    private const string Advice = "Check the members, or ship the unit's directory again";

    /// <summary>Called with the length of a download, before it is written.</summary>
    public Func<long, CancellationToken, Task> MakeRoom { get; init; } = (_, _) => Task.CompletedTask;

    public async Task UploadAsync(string sum, Stream content, long length, CancellationToken cancel)
    {
        var receiver = own ?? (await SearchAsync(await others(cancel), sum, cancel)).Holder;
        try
        {
            await receiver.StoreAsync(sum, content, length, cancel);
        }
        catch (UploadException failure)
        {
            throw new UploadException($"{receiver.Address}: {failure.Message}", failure);
        }
    }

    public async Task<bool> ReplicateAsync(string sum, CancellationToken cancel)
    {
        var holders = await ListAsync(cancel);
        if ((await SearchAsync(holders, sum, cancel)).Length is null)
        {
            return false;
        }

        var failures = new List<string>();
        int copies = 0;
        await foreach (var answer in HolderAnswers.KeepAsync(holders, sum, ended))
        {
            if (answer.Failure is not null)
            {
                failures.Add(answer.Failure);
            }
            else if (++copies == MajorityOf(holders))
            {
                return true;
            }
        }

        // The members have just removed the copies that were damaged.
        bool isLost = copies == 0 && (await SearchAsync(holders, sum, cancel)).Length is null;
        return isLost ? false : throw NoMajority(holders, failures);
    }

    public async Task<long> ReadLengthAsync(FetchItem item, CancellationToken cancel)
    {
        try
        {
            var answer = await SearchAsync(await ListAsync(cancel), item.Sha256, cancel);
            return answer.Length ?? throw new UploadException("no member that answers has it");
        }
        catch (UploadException failure)
        {
            throw FetchException.Temporary(item, failure.Message, Advice, failure);
        }
    }

    public async Task DownloadAsync(FetchItem item, Stream file, CancellationToken cancel)
    {
        try
        {
            await HolderAnswers.ReadAsync(await ListAsync(cancel), item.Sha256, ReceiveAsync, cancel);
        }
        catch (UploadException failure)
        {
            throw FetchException.Temporary(item, failure.Message, Advice, failure);
        }

        async Task ReceiveAsync(Stream content, long length)
        {
            file.SetLength(0);
            await MakeRoom(length, cancel);
            await CheckedCopy.RunAsync(content, file, item.Sha256, length, time, cancel);
        }
    }

    private static int MajorityOf(IFileHolder[] holders) => (holders.Length / 2) + 1;

    private static UploadException NoMajority(IFileHolder[] holders, List<string> failures) => new(
        $"{MajorityOf(holders)} of the {holders.Length} members must keep the file, so repair or remove these: "
        + HolderAnswers.Join(failures));

    /// <summary>Returns the answer of a member that has the file, or else the quickest answer.</summary>
    /// <exception cref="UploadException">None has it, and too few answer for an upload.</exception>
    private static async Task<HolderAnswer> SearchAsync(IFileHolder[] holders, string sum, CancellationToken cancel)
    {
        var lacking = new List<HolderAnswer>();
        var failures = new List<string>();
        await foreach (var answer in HolderAnswers.FindAsync(holders, sum, cancel))
        {
            if (answer.Length is not null)
            {
                return answer;
            }

            if (answer.Failure is null)
            {
                lacking.Add(answer);
            }
            else
            {
                failures.Add(answer.Failure);
            }
        }

        return lacking.Count >= MajorityOf(holders) ? lacking[0] : throw NoMajority(holders, failures);
    }

    private async Task<IFileHolder[]> ListAsync(CancellationToken cancel) =>
        own is null ? await others(cancel) : [own, .. await others(cancel)];
}
