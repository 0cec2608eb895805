using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Data.Requests;

/// <summary>Reads and changes the records of data. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
public sealed partial class RegistryData(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time) : IDataApi
{
    private const int MostAttempts = 10;
    private const int MostAsked = 256;
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Asks a machine whether it has files in a place. Null stands for no answer. Only a fleetd can ask.</summary>
    public Func<string, DataPlace, CancellationToken, Task<bool?>> HasFilesAsync { get; init; } = (_, _, _) => Task.FromResult<bool?>(null);

    public Requester Requester { get; init; }

    public async Task<DataCopy[]> ListDataAsync(bool withSizes, CancellationToken cancel) =>
        [.. DataReports.ListCopies(await read(cancel))];

    public async Task<DataNotice[]> ListDataNoticesAsync(CancellationToken cancel) =>
        new DataAdvice(ClusterState.Of(await read(cancel))).ListNotices();

    public async Task<DataChoiceResult> UseDataAsync(DataChoice choice, CancellationToken cancel)
    {
        if (choice.IsEmpty != (choice.MachineId is null))
        {
            throw Invalid("give either machineId or isEmpty");
        }

        var before = ClusterState.Of(await read(cancel));
        var views = new DataOrders(before, time.GetUtcNow()).ViewsOf(choice.Unit);
        string[] gaps = choice is { IsForced: true, MachineId: { } target } ? await CheckCopiedAsync(target, views, before, cancel) : [];
        string? emptied = choice.IsEmpty ? await FindEmptiedAsync(choice.Unit, views, before, cancel) : null;
        var strays = choice.IsEmpty && emptied is null ? await FindStraysAsync(views, before, cancel) : [];
        var orders = await CarryOutAsync(Use, cancel);
        return new([.. gaps, .. LostJobs.OfChoice(choice.Unit, views, orders.Chosen, before)]) { NeedsNewFile = orders.NeedsNewFile };

        string? Use(DataOrders one) => one.Use(choice.Unit, choice.MachineId, choice.IsForced, strays, emptied);
    }

    public async Task<DataCopy[]> ForgetDataAsync(DataSelection selection, CancellationToken cancel)
    {
        var orders = await CarryOutAsync(one => one.Forget(selection.Name, selection.MachineId), cancel);
        return [.. orders.Changes.Select(FindDropped).SelectMany(DataReports.CopiesOf)];

        static DataRecord FindDropped(DataChange change) =>
            change.Present! with { Uses = change.Present.Uses.RemoveRange(change.Wanted?.Uses ?? []) };
    }

    /// <summary>Returns a warning for each place without files. One of several may be empty, so only the lack of all refuses.</summary>
    private async Task<string[]> CheckCopiedAsync(string machineId, DataView[] views, ClusterState state, CancellationToken cancel)
    {
        var gaps = new List<string>();
        foreach (var view in views.Where(view => !view.HasCopyOn(machineId)))
        {
            if (await HasFilesAsync(machineId, view.Place, cancel) == false)
            {
                gaps.Add($"{DataTexts.Label(machineId, state)} has no files in {view.Place}");
            }
        }

        if (gaps.Count > 0 && gaps.Count == views.Length)
        {
            throw new FleetApiException($"{gaps[0]}: copy them there first, or start empty with --empty");
        }

        return [.. gaps];
    }

    /// <summary>Returns the machine of a strict unit's data if the files have vanished there, or null.</summary>
    private async Task<string?> FindEmptiedAsync(string unit, DataView[] views, ClusterState state, CancellationToken cancel)
    {
        if (DataOrders.FindVanished(unit, state) is { } reported)
        {
            return reported;
        }

        // A unit that runs would not begin anew without a move.
        var job = state.Jobs.GetValueOrDefault(unit);
        bool canStay = job?.TargetState != TargetState.Launched && views.Any(view => view.Uses.Any(use => use.IsStrict));
        if (!canStay || views[0].Homes is not [var home] || state.Drains.ContainsKey(home))
        {
            return null;
        }

        bool?[] answers = await Task.WhenAll(views.Select(view => HasFilesAsync(home, view.Place, cancel)));
        return answers.All(hasFiles => hasFiles == false) ? home : null;
    }

    private async Task<StrayCopy[]> FindStraysAsync(DataView[] views, ClusterState state, CancellationToken cancel)
    {
        var unrecorded =
            from view in views
            let known = state.Data.Overlapping(view.Place).SelectMany(record => record.Uses).Select(use => use.Machine)
            from machineId in state.Machines.Keys.Except(known)
            select new StrayCopy(machineId, view.Place);
        var found = new ConcurrentDictionary<StrayCopy, bool?>();
        await Waiting.EachAsync(unrecorded, MostAsked, async copy => found[copy] = await HasFilesAsync(copy.Machine, copy.Place, cancel));
        return [.. unrecorded.Where(copy => found[copy] == true)];
    }

    /// <summary>The engine acts on the first changed record of a unit, and then writes its others too, so a swap can fail.</summary>
    private async Task<DataOrders> CarryOutAsync(Func<DataOrders, string?> order, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            if (await NewLock().PassAsync(snapshot => Prepare(order, snapshot), cancel) is { } orders)
            {
                return orders;
            }

            await Task.Delay(_pause, time, cancel);
        }

        throw new FleetApiException("the record keeps changing: see 'fleetctl data list', and run the command again");
    }

    /// <summary>The change gives null if a record is no longer as the snapshot has it.</summary>
    private Change<DataOrders?> Prepare(Func<DataOrders, string?> order, RegistrySnapshot snapshot)
    {
        var orders = new DataOrders(ClusterState.Of(snapshot), time.GetUtcNow());
        ThrowIfRefused(order(orders));
        var needs = Claims.OfMove(DataChoiceEffects.FindLeaving(orders.After), orders.After);
        return new(new("a choice of data", needs), async cancel =>
        {
            var writes = orders.Changes.Select(change => registry.ChangeDataAsync(change, cancel));
            return (await RegistryCall.RunAsync(Task.WhenAll(writes))).Contains(0UL) ? null : orders;
        });
    }

    private CommandLock NewLock() => new(registry, read, time, Requester);
}
