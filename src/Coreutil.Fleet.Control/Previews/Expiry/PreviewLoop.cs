using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Applications.Requests;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;

namespace Coreutil.Fleet.Previews.Expiry;

/// <summary>
/// Ends and removes previews while this machine leads. Each pass decides from the registry alone, so another leader continues. The
/// machines delete the data, and the keeper of the certificates deletes those. It also brings previews the new values of secrets.
/// </summary>
/// <param name="record">Adds a change to the history.</param>
public sealed class PreviewLoop(
    IRegistry registry, PreviewDeadlines deadlines, Func<bool> isLeader, Action<ClusterEvent> record, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>A machine that does not lead has no mirror, so it asks the store this often.</summary>
    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(30);

    // The values of secrets that this leader has brought to a preview. Its record lacks an attempt that was refused, or had no steps.
    private readonly HashSet<(string Preview, SecretVersion Secret)> _attempts = [];

    private long _checkedAt = time.GetTimestamp();
    private object? _checkedPreviews;

    public LoopProgress Progress { get; } = new();

    /// <summary>True while this machine's clock differs from those of the others.</summary>
    public Func<bool> HasWrongClock { get; init; } = () => false;

    /// <summary>Asks a machine whether a volume or directory has files. Null: it cannot tell.</summary>
    public Func<string, DataPlace, CancellationToken, Task<bool?>> HasFilesAsync { get; init; } = (_, _, _) => Task.FromResult<bool?>(null);

    private OperationContext Context => new(registry, _ => Task.FromResult(registry.Snapshot), time) { Requester = new("fleet") };

    public async Task RunAsync(CancellationToken cancel)
    {
        while (true)
        {
            await RunPassAsync(cancel);
            await Task.Delay(_pause, time, cancel);
        }
    }

    private async Task RunPassAsync(CancellationToken cancel)
    {
        using var pass = Progress.BeginPass();
        var previews = isLeader() && registry.IsLive ? registry.Snapshot.Previews : null;
        bool hasNews = previews is not null && !ReferenceEquals(previews, _checkedPreviews);
        if (hasNews || deadlines.IsRewound || time.GetElapsedTime(_checkedAt) >= _checkInterval)
        {
            _checkedAt = time.GetTimestamp();
            _checkedPreviews = await ExpectedFailure.TryAsync(CheckDeadlinesAsync(cancel)) ? previews : null;
        }

        foreach (var preview in previews?.Values ?? [])
        {
            try
            {
                await ContinueAsync(preview, registry.Snapshot, cancel);
            }
            catch (Exception failure) when (failure is FleetApiException || ExpectedFailure.Is(failure))
            {
                // A deployment is under way, or etcd has failed. The next pass finds the same work.
            }

            Progress.Stamp();
        }
    }

    private async Task CheckDeadlinesAsync(CancellationToken cancel)
    {
        foreach (string app in await deadlines.CheckAsync(cancel))
        {
            string text = $"the store has gone back, so the end of the preview {app} is suspended";
            record(new(time.GetUtcNow(), Unit: "", Machine: "", text, By: "expiry"));
        }
    }

    /// <summary>Takes the next step for one preview, if it has one.</summary>
    private async Task ContinueAsync(Preview preview, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        // A host that another unit has taken is no longer the preview's, so its certificate stays.
        var others = snapshot.Jobs.Values.Where(job => preview.IsRemoved || job.App != preview.App);
        string[] ownHosts = [.. preview.Hosts.Except(PreviewRules.HostsOf(others))];
        if (ownHosts.Length < preview.Hosts.Length)
        {
            await registry.ChangePreviewAsync(preview, preview with { Hosts = ownHosts }, cancel);
            return;
        }

        var now = time.GetUtcNow();
        bool hasExpired = preview.IsActive && deadlines.Confirms(preview) && !HasWrongClock();
        if (hasExpired && PreviewRules.IsDue(preview, snapshot, now))
        {
            await new PreviewRequests(Context).BeginEndAsync(preview, cancel);
            record(new(now, Unit: "", Machine: "", $"destroy --app {preview.App}", By: "expiry"));
            return;
        }

        if (preview.Ended is { } ended)
        {
            await new PreviewRemoval(registry, HasFilesAsync).ContinueAsync(preview, snapshot, age: now - ended, cancel);
            return;
        }

        foreach (var data in PreviewStops.FindRecordsToRename(preview, snapshot))
        {
            await RenameAsync(data, DataPlace.Parse(preview.Aside![data.Place.Key]), cancel);
        }

        if (snapshot.OpenDeployments.All(deployment => deployment.Plan.App != preview.App))
        {
            await DeployNewSecretsAsync(preview, snapshot, cancel);
        }
    }

    /// <summary>The new record comes first, so the data is always listed. Its write fails if an earlier pass has made it.</summary>
    private async Task RenameAsync(DataRecord data, DataPlace aside, CancellationToken cancel)
    {
        var renamed = data with { Name = aside.Name, Uses = [.. data.Uses.Select(use => use with { IsPlaced = false })] };
        await registry.ChangeDataAsync(new(aside, Present: null, renamed), cancel);
        await registry.ChangeDataAsync(new(data.Place, data, Wanted: null), cancel);
    }

    /// <summary>Each value gets one attempt. After a failure, <c>status</c> names the units that have the old one.</summary>
    private async Task DeployNewSecretsAsync(Preview preview, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var stale = snapshot.Jobs.Values.Where(job => job.App == preview.App).SelectMany(job => StaleSecrets.Of(job, snapshot));
        var tried = AppRecords.Find(preview.App, snapshot)?.TriedSecrets ?? [];
        SecretVersion[] untried =
        [
            .. stale.Select(name => snapshot.CurrentSecret(name)!).Except(tried).Where(secret => !_attempts.Contains((preview.Id, secret))),
        ];
        if (untried.Length == 0)
        {
            return;
        }

        try
        {
            await new DeployRequests(Context).DeploySecretsAsync(preview, untried, cancel);
        }
        catch (FleetApiException refused) when (refused.Code is not (ErrorCode.Busy or ErrorCode.RegistryError))
        {
            string text = $"the preview {preview.App} keeps an old secret: {refused.Message}";
            record(new(time.GetUtcNow(), Unit: "", Machine: "", text, By: "fleet"));
        }

        _attempts.RemoveWhere(one => !snapshot.Previews.ContainsKey(one.Preview));
        _attempts.UnionWith(untried.Select(secret => (preview.Id, secret)));
    }
}
