using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Rolling;

/// <summary>
/// Carries out <c>coreutil setup --rolling</c>. A member holds one key from before its restarts until the cluster has recovered, so two
/// upgrades never take two members down together. The key expires, because its holder may die.
/// </summary>
public sealed class RollingSetup(Action<string> report, TimeProvider time)
{
    private static readonly TimeSpan _ttl = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>Names what has worked before, and does not now. A unit that has ended well or is unwanted is not missed.</summary>
    public static string[] FindMissing(ClusterFacts before, ClusterFacts now)
    {
        var down = Survey.RowsOf(now.Registry).Units.Where(unit => unit.IsWanted && !IsUp(unit) && unit.State != UnitRow.Inactive);
        var wereUp = Survey.RowsOf(before.Registry).Units.Where(IsUp).Select(unit => (unit.Name, unit.Machine));
        var units = down.IntersectBy(wereUp, unit => (unit.Name, unit.Machine)).Select(unit => unit.Name);
        return [.. Healthy(before).Except(Healthy(now)), .. units];

        static bool IsUp(UnitRow unit) => unit.CountsAs(UnitRow.Running);

        static IEnumerable<string> Healthy(ClusterFacts facts) =>
            facts.Machines.Where(one => one.Running is not null && one.Member?.Report.IsHealthy != false).Select(one => one.Known.Address);
    }

    /// <exception cref="SetupException">The cluster has not recovered.</exception>
    public async Task<SetupResult> RunAsync(Func<Task<SetupResult>> setUp, CancellationToken cancel)
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        using var store = cluster.Roster is null ? null : new ClusterStore(cluster, InstalledServices.StoreSocket, time);
        if (store is null || await TryReadAsync(store, cancel) is not { } before)
        {
            // A machine without a working store has nothing to take away, and may need just this run.
            return await setUp();
        }

        await (cluster.IsWorker ? Task.CompletedTask : TakeTurnAsync(store, cancel));
        try
        {
            var result = await setUp();
            await (result.Changes.Length == 0 ? Task.CompletedTask : WaitAsync(store, before, cancel));
            return result;
        }
        finally
        {
            await store.Keys.DeleteAsync(store.Paths.SetupTurn, new(PrevValue: store.Own.Address), CancellationToken.None).EndAsync();
        }
    }

    private static async Task<ClusterFacts?> TryReadAsync(ClusterStore store, CancellationToken cancel)
    {
        try
        {
            return await ClusterFacts.ReadAsync(store, "setup", cancel);
        }
        catch (Exception failure) when (failure is JoinException or FleetApiException || ClusterStore.IsFailure(failure))
        {
            return null;
        }
    }

    private async Task TakeTurnAsync(ClusterStore store, CancellationToken cancel)
    {
        for (string? told = null; ; await Task.Delay(_pause, time, cancel))
        {
            var holder = await store.Keys.FindAsync(store.Paths.SetupTurn, cancel);
            bool isFree = holder is null || holder.Value == store.Own.Address;
            if (isFree && await store.Keys.SwapAsync(store.Paths.SetupTurn, holder, store.Own.Address, cancel, _ttl) > 0)
            {
                return;
            }

            if (!isFree && holder!.Value != told)
            {
                told = holder.Value;
                report($"waiting for the setup of {told}");
            }
        }
    }

    private async Task WaitAsync(ClusterStore store, ClusterFacts before, CancellationToken cancel)
    {
        // The registry still has the states of the previous fleetd, so one good look proves little.
        const int NeededLooks = 3;
        report("waiting until the machines and units are as healthy as before");
        long begun = time.GetTimestamp();
        for (int goodLooks = 0; goodLooks < NeededLooks;)
        {
            await Task.Delay(_pause, time, cancel);
            string[] missing = await TryReadAsync(store, cancel) is { } now ? FindMissing(before, now) : ["etcd"];
            goodLooks = missing.Length == 0 ? goodLooks + 1 : 0;
            if (goodLooks == 0 && time.GetElapsedTime(begun) > _timeout)
            {
                throw new SetupException($"not healthy again: {string.Join(", ", missing)}: see 'fleetctl status' before you go on");
            }
        }
    }
}
