using Coreutil.Etcd.Client;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Previews;

/// <summary>
/// Frees the images and downloads that only previews name, once no unit of this machine needs them. The caches would otherwise keep them
/// for days, for a rollback. It reads the registry only after a unit of a preview has left, or has got another file.
/// </summary>
/// <param name="images">Null without an engine.</param>
public sealed class PreviewCaches(FetchCache cache, EngineUses? images, IKeysApi keys, RegistryKeys layout, TimeProvider time)
{
    internal static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    private HashSet<(string Name, string Hash)> _previewUnits = [];
    private bool _isDue;

    /// <summary>Returns null until the agent has read its units.</summary>
    public required Func<Assignment?> ReadOrders { get; init; }

    /// <summary>Takes the name and the hash of a unit.</summary>
    public required Func<string, string, bool> IsLoaded { get; init; }

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(Period, time, cancel);
            using var pass = Progress.BeginPass();
            await PassAsync(cancel);
        }
    }

    /// <summary>A change counts in the next pass, because the agent has told the caches what it still needs by then.</summary>
    internal async Task PassAsync(CancellationToken cancel)
    {
        // The heartbeats log the failures of etcd, and the hourly cleaning those of the disk.
        _isDue = _isDue && !await ExpectedFailure.TryAsync(FreeAsync(cancel));
        if (ReadOrders() is not { } orders)
        {
            return;
        }

        var wanted = orders.Units.Where(unit => orders.Previews.ContainsKey(unit.Name)).Select(unit => (unit.Name, unit.Hash));
        HashSet<(string, string)> previewUnits = [.. wanted, .. _previewUnits.Where(unit => IsLoaded(unit.Name, unit.Hash))];
        _isDue |= !_previewUnits.IsSubsetOf(previewUnits);
        _previewUnits = previewUnits;
    }

    private static IEnumerable<string> TagsOf(IEnumerable<ApplicationSettings> units) =>
        units.Select(unit => unit.Image?.OwnTag).OfType<string>();

    private async Task FreeAsync(CancellationToken cancel)
    {
        var snapshot = await RegistryTree.ReadAsync(keys, layout, cancel);
        var needs = (
            from owned in OwnedFile.ListAll(snapshot).Distinct()
            let file = snapshot.FindFile(owned.Hash)
            where file is not null
            select (owned.Owner, Settings: Job.Planned(owned.Unit, file, TargetState.Launched).Application))
            .ToLookup(one => one.Owner == FileOwner.Permanent, one => one.Settings);
        var (kept, released) = (needs[true], needs[false]);
        images?.Release(TagsOf(released).Except(TagsOf(kept)));
        await Task.Run(() => cache.Release(released.Select(unit => unit.Fetches), kept.Select(unit => unit.Fetches)), cancel);
    }
}
