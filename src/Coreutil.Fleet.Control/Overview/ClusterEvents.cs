using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>Derives events from two overviews, and reads the recorded ones.</summary>
internal static class ClusterEvents
{
    public const int LargestBatch = 20;
    public const int LongestList = 100;

    public static ImmutableArray<ClusterEvent> Recent(RegistrySnapshot snapshot) =>
        [.. Merge(new(EventsOf(snapshot.EventBatches)), new(EventsOf(snapshot.ChangeBatches))).Take(LongestList)];

    /// <summary>Returns all recorded changes of users, newest first.</summary>
    public static ClusterEvent[] Changes(RegistrySnapshot snapshot) => [.. EventsOf(snapshot.ChangeBatches)];

    public static ulong NextNumber(IReadOnlyDictionary<string, string> ring) => (BatchesOf(ring).FirstOrDefault()?.Number ?? 0) + 1;

    public static EventBatch? Read(string? text) => OperationJson.TryRead(text, OverviewJson.Default.EventBatch);

    /// <summary>Returns the first events of a new leader. The old leader could not record its own loss.</summary>
    public static ImmutableArray<ClusterEvent> OfNewLeader(string machineId, ClusterOverview overview, DateTimeOffset now) => Limit(
        [
            new(now, "", machineId, "leads the cluster"),
            .. overview.Machines.Where(machine => machine is { State: MachineRow.Lost, LastSeen: null }).Select(machine => new ClusterEvent(now, "", machine.Id, machine.State)),
        ]);

    public static ImmutableArray<ClusterEvent> Between(ClusterOverview before, ClusterOverview after, DateTimeOffset now)
    {
        var machines = before.Machines.ToDictionary(machine => machine.Id, machine => machine.State, StringComparer.Ordinal);
        var units = before.Units.ToLookup(unit => (unit.Name, unit.Machine));
        var changed = after.Machines.Where(machine => machines.GetValueOrDefault(machine.Id) != machine.State)
            .Select(machine => new ClusterEvent(now, "", machine.Id, machine.State == MachineRow.Up && !machines.ContainsKey(machine.Id) ? "joined" : machine.State));
        var left = machines.Keys.Except(after.Machines.Select(machine => machine.Id)).Select(id => new ClusterEvent(now, "", id, "left"));
        var destroyed = before.Units.Select(unit => unit.Name).Except(after.Units.Select(unit => unit.Name)).Select(name => new ClusterEvent(now, name, "", "destroyed"));
        var names = before.Units.Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var states =
            from unit in after.Units
            let text = unit.State == UnitRow.Stopped && !names.Contains(unit.Name) ? "submitted" : Describe(units[(unit.Name, unit.Machine)].FirstOrDefault(), unit)
            where text is not null
            select new ClusterEvent(now, unit.Name, unit.Machine, text);

        var deployed = after.Deployments.Except(before.Deployments).Select(phase => new ClusterEvent(now, "", "", $"deployment {phase}"));

        // Failures come first, so that the limit does not hide them.
        return Limit([.. deployed.Concat(changed).Concat(left).Concat(states).Concat(destroyed).OrderBy(happened => happened.Text is not (UnitRow.Failed or UnitRow.Lost))]);
    }

    private static string? Describe(UnitRow? before, UnitRow after)
    {
        // A unit that crashes again and again must not displace all other events. It gets one event each time its restarts have doubled.
        if (before is { IsWanted: true } && after is { IsWanted: true, Restarts: > 0, State: UnitRow.Running or UnitRow.Unready or UnitRow.Restarting or UnitRow.Stopping })
        {
            return int.LeadingZeroCount(after.Restarts) < int.LeadingZeroCount(before.Restarts)
                ? string.Create(CultureInfo.InvariantCulture, $"restart number {after.Restarts}")
                : null;
        }

        return before?.State == after.State ? null : after.State;
    }

    private static ImmutableArray<ClusterEvent> Limit(ImmutableArray<ClusterEvent> events) => events.Length <= LargestBatch
        ? events
        : [.. events[..(LargestBatch - 1)], new(events[0].Time, "", "", string.Create(CultureInfo.InvariantCulture, $"{events.Length - LargestBatch + 1} more changes"))];

    /// <summary>Each list keeps its own order, because the times in it come from the clocks of several machines.</summary>
    private static IEnumerable<ClusterEvent> Merge(Queue<ClusterEvent> events, Queue<ClusterEvent> changes)
    {
        while (events.Count + changes.Count > 0)
        {
            bool isChangeNewer = events.Count == 0 || (changes.Count > 0 && changes.Peek().Time > events.Peek().Time);
            yield return (isChangeNewer ? changes : events).Dequeue();
        }
    }

    private static IEnumerable<ClusterEvent> EventsOf(IReadOnlyDictionary<string, string> ring) =>
        BatchesOf(ring).SelectMany(batch => batch.Events).OfType<ClusterEvent>();

    private static IEnumerable<EventBatch> BatchesOf(IReadOnlyDictionary<string, string> ring) =>
        ring.Values.Select(Read).OfType<EventBatch>().OrderByDescending(batch => batch.Number);
}
