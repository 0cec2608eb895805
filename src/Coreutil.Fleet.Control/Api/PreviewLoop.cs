using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api;

/// <summary>
/// Ends and removes previews while this machine leads. Each pass decides from the registry alone, so another leader continues. The
/// machines delete the data, and the keeper of the certificates deletes those.
/// </summary>
/// <param name="record">Adds a change to the history.</param>
public sealed class PreviewLoop(
    IRegistry registry, PreviewDeadlines deadlines, Func<bool> isLeader, Action<ClusterEvent> record, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>A machine that does not lead has no mirror, so it asks the store this often.</summary>
    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(30);

    /// <summary>A slow machine keeps the application's name only for this time, and an absent one keeps the record for the next.</summary>
    private static readonly TimeSpan _removalTimeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _longestAbsence = TimeSpan.FromDays(365);

    private long _checkedAt = time.GetTimestamp();
    private object? _checkedPreviews;

    public LoopProgress Progress { get; } = new();

    /// <summary>True while this machine's clock differs from those of the others.</summary>
    public Func<bool> HasWrongClock { get; init; } = () => false;

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; await Task.Delay(_pause, time, cancel))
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
    }

    private async Task CheckDeadlinesAsync(CancellationToken cancel)
    {
        foreach (string app in await deadlines.CheckAsync(cancel))
        {
            string text = $"the store has gone back, so the end of the preview {app} is suspended";
            record(new(time.GetUtcNow(), Unit: "", Machine: "", text, By: "expiry"));
        }
    }

    private async Task ContinueAsync(Preview preview, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var now = time.GetUtcNow();
        var others = snapshot.Jobs.Values.Where(job => preview.IsRemoved || job.App != preview.App);
        if (preview.Hosts.Except(PreviewRules.HostsOf(others)).ToArray() is var own && own.Length < preview.Hosts.Length)
        {
            await registry.ChangePreviewAsync(preview, preview with { Hosts = own }, cancel);
        }
        else if (preview.IsActive && deadlines.Confirms(preview) && !HasWrongClock() && PreviewRules.IsDue(preview, snapshot, now))
        {
            await new RegistryOperations(registry, _ => Task.FromResult(registry.Snapshot), time).BeginEndAsync(preview, cancel);
            record(new(now, Unit: "", Machine: "", $"destroy --app {preview.App}", By: "expiry"));
        }
        else if (now - preview.Ended is { } age)
        {
            await RemoveAsync(preview, snapshot, age, cancel);
        }
    }

    private async Task RemoveAsync(Preview preview, RegistrySnapshot snapshot, TimeSpan age, CancellationToken cancel)
    {
        bool hasCertificates = preview.Hosts.Any(snapshot.Certificates.ContainsKey);
        if (preview.IsRemoved)
        {
            bool isNeeded = (hasCertificates || preview.Holders.Count > 0) && age < _longestAbsence;
            await (isNeeded ? Task.CompletedTask : registry.ChangePreviewAsync(preview, wanted: null, cancel));
            return;
        }

        Job[] units = [.. snapshot.Jobs.Values.Where(job => snapshot.FindPreviewOf(job)?.Id == preview.Id)];
        DataRecord[] records = [.. snapshot.Data.Records.Where(IsOwn)];
        bool isAwaited = hasCertificates || preview.Holders.Any(holder => holder.Value == "" && snapshot.Machines.ContainsKey(holder.Key));
        bool isRemoved = units.Length + records.Length == 0 && (!isAwaited || age > _removalTimeout);

        // The write proves that the snapshot is not from before the removal, after which the name may be another application's.
        if (!await registry.ChangePreviewAsync(preview, preview with { IsRemoved = isRemoved }, cancel))
        {
            return;
        }

        foreach (var job in units.OrderBy(job => (job.App is not null, AppRemoval.TurnOf(job.Name, job.Application))))
        {
            await registry.DestroyJobAsync(job.Name, cancel);
        }

        foreach (var data in units.Length == 0 ? records : [])
        {
            await registry.ChangeDataAsync(new(data.Place, data, Wanted: null), cancel);
        }

        bool IsOwn(DataRecord data) => data.Uses.All(use => use.App == preview.App) && !preview.EarlierData.Contains(data.Place.Key);
    }
}
