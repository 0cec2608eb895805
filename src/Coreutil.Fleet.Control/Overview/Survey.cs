using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Overview;

/// <summary>Computes the overview from the registry.</summary>
public static class Survey
{
    public static ClusterOverview Of(RegistrySnapshot snapshot, EtcdHealth etcd) => WithEtcd(Of(snapshot), etcd, snapshot);

    public static ClusterOverview Of(RegistrySnapshot snapshot)
    {
        var rows = RowsOf(snapshot);
        return rows with
        {
            Units = rows.Units.Any(unit => unit.State == UnitRow.Pending) ? WithReasons(rows.Units, snapshot) : rows.Units,
            Events = ClusterEvents.Recent(snapshot),
            WaitingCommands =
                [.. snapshot.Tickets.Values.Where(one => one.IsWaiting).OrderBy(one => one.Sequence).Select(QueuedCommand.Of)],
            Routes = RouteRows.Of(snapshot),
            Ingresses = RouteRows.IngressesOf(snapshot),
        };
    }

    /// <summary>Leaves out the events, and the reasons of pending units, which cost a pass of the engine.</summary>
    public static ClusterOverview RowsOf(RegistrySnapshot snapshot)
    {
        var lost = snapshot.LostMachines.ToHashSet(StringComparer.Ordinal);
        ImmutableArray<UnitRow> units =
        [
            .. UnitsOf(snapshot, lost)
                .Select(unit => snapshot.Jobs.TryGetValue(unit.Name, out var job) ? WithJob(unit, job, snapshot) : unit)
                .OrderBy(unit => unit.Name, StringComparer.Ordinal).ThenBy(unit => unit.Machine, StringComparer.Ordinal),
        ];
        var byMachine = units.ToLookup(unit => unit.Machine, StringComparer.Ordinal);
        return new([.. snapshot.Machines.Keys.Concat(lost).Order(StringComparer.Ordinal).Select(id => MachineOf(snapshot, id, [.. byMachine[id]]))], units, [])
        {
            Deployment = snapshot.Deployments.Values.LastOrDefault()?.Summary ?? "",
            OtherDeployments = [.. snapshot.Deployments.Values.SkipLast(1).Where(one => !one.Progress.IsOver).Select(one => one.Summary)],
            Deployments = snapshot.Deployments.Values.Select(deployment => deployment.Summary),
            HaltedDrains = HaltedDrain.Among(snapshot.Drains),
            Maintenance = ClosedApp.Among(snapshot),
            Reboot = snapshot.LastReboot is { } reboot ? Describe(reboot, snapshot) : null,
        };
    }

    /// <summary>
    /// Adds the members of etcd, and shows the machine of a member as away if its fleetd is missing. A machine that vanished together with
    /// its member stays lost, because nothing shows that its host still runs.
    /// </summary>
    public static ClusterOverview WithEtcd(ClusterOverview overview, EtcdHealth etcd, RegistrySnapshot snapshot)
    {
        var machines = overview.Machines.ToImmutableSortedDictionary(machine => machine.Id, machine => machine, StringComparer.Ordinal);
        foreach (var member in etcd.Members.Where(member => member.Machine.Length > 0))
        {
            if (!machines.TryGetValue(member.Machine, out var machine))
            {
                string name = snapshot.HostOf(member.Machine).Name;
                machines = machines.Add(member.Machine, new(member.Machine, member.Address, MachineRow.Away, 0, 0, "", null, name));
            }
            else if (machine.State == MachineRow.Lost && member.State == MemberRow.Healthy)
            {
                machines = machines.SetItem(machine.Id, machine with { State = MachineRow.Away });
            }
        }

        return overview with { Machines = [.. machines.Values], Etcd = etcd };
    }

    private static string Describe(Operation reboot, RegistrySnapshot snapshot)
    {
        var names = reboot.Pending.Select(step => snapshot.NameOf(step.Machine!));
        string rest = reboot.Pending.IsEmpty ? "" : $", with {string.Join(", ", names)} to go";
        return $"{reboot.Phase}".ToLowerInvariant() + rest + (reboot.Reason is { } reason ? $": {reason.Text}" : "");
    }

    private static UnitRow WithJob(UnitRow row, Job job, RegistrySnapshot snapshot) => row with
    {
        App = job.App ?? "",
        IsOfPreview = snapshot.FindPreview(job.App) is not null,
        Expires = snapshot.FindPreview(job.App)?.Deadline,
        IsChanging = row.State is UnitRow.Pending or UnitRow.Starting or UnitRow.Stopping or UnitRow.Unready or UnitRow.Inactive
            && IsChanging(job, snapshot),
        Warning = string.Join("; ", UnitWarnings.Of(job, snapshot)),
        Data = string.Join(", ", job.Requirements.Data.Where(data => !data.IsLink && data.Place.IsLasting).Select(data => data.Place)),
        Image = job.Application.Image?.Describe() ?? "",
    };

    private static bool IsChanging(Job job, RegistrySnapshot snapshot) =>
        job.IsExtra || snapshot.Move?.Units.Contains(job.Name) == true
        || snapshot.OpenDeployments.Any(deployment => deployment.Batch.Any(step => step.Unit == job.Name));

    private static ImmutableArray<UnitRow> WithReasons(ImmutableArray<UnitRow> rows, RegistrySnapshot snapshot)
    {
        var state = ClusterState.Of(snapshot);
        var decisions = Schedule.Decide(state);
        var reasons = decisions.OfType<Decision.Wait>().ToDictionary(wait => wait.UnitName, wait => wait.Reason, StringComparer.Ordinal);
        var board = new Board(state.With(decisions));
        return [.. rows.Select(row => row.State == UnitRow.Pending ? Explain(row) : row)];

        UnitRow Explain(UnitRow row) => reasons.TryGetValue(row.Name, out string? reason)
            ? row with { IsChanging = false, Detail = reason, Cause = CauseOf(state.Jobs[row.Name]) }
            : row with { Cause = state.Jobs[row.Name].IsGlobal ? row.Detail : "not scheduled yet" };

        string? CauseOf(Job job) => Schedule.WhyNowhere(job, state, board, isShort: true);
    }

    private static MachineRow MachineOf(RegistrySnapshot snapshot, string id, UnitRow[] units)
    {
        int wanted = units.Count(unit => unit.IsWanted);
        int running = units.Count(unit => unit.CountsAs(UnitRow.Running));
        var (address, name) = snapshot.HostOf(id);
        if (!snapshot.Machines.TryGetValue(id, out var machine))
        {
            return new(id, address, MachineRow.Lost, wanted, running, "", snapshot.Absent.GetValueOrDefault(id)?.LastSight?.Time, name);
        }

        string metadata = string.Join(',', machine.Metadata.Select(pair => $"{pair.Key}={pair.Value}"));
        return new(id, address, StateOf(machine, snapshot), wanted, running, metadata, null, name);
    }

    private static string StateOf(MachineState machine, RegistrySnapshot snapshot)
    {
        if (machine.LeavesWith is not null)
        {
            return MachineRow.Away;
        }

        if (snapshot.Drains.ContainsKey(machine.Id))
        {
            return MachineRow.Drained;
        }

        return machine.IsStalled ? MachineRow.Stalled : MachineRow.Up;
    }

    private static IEnumerable<UnitRow> UnitsOf(RegistrySnapshot snapshot, HashSet<string> lost)
    {
        var cluster = ClusterState.Of(snapshot);
        var board = new Board(cluster);
        var started = new StartedUnits(board);
        var timers = new TimerRows(cluster);
        var globals = snapshot.Machines.Keys.SelectMany(id => board.UnitsOn(id).Where(job => job.IsGlobal).Select(job => (job.Name, Id: id)))
            .ToLookup(place => place.Name, place => place.Id, StringComparer.Ordinal);
        var shown = new HashSet<(string Unit, string Machine)>();
        foreach (var job in snapshot.Jobs.Values.Where(job => !UnitName.IsTemplate(job.Name)))
        {
            bool isWanted = job.TargetState == TargetState.Launched && !cluster.IsPaused(job);
            string[] places = job.TargetMachine is { } target ? [target] : [.. globals[job.Name]];
            if (places.Length == 0)
            {
                yield return job.TargetState == TargetState.Inactive
                    ? new(job.Name, "", isWanted, UnitRow.Stopped, 0, "")
                    : new(job.Name, "", isWanted, UnitRow.Pending, 0, job.IsGlobal ? "no machine fits" : Schedule.NotYet);
            }

            foreach (string id in places)
            {
                shown.Add((job.Name, id));
                var row = UnitOn(snapshot, started, job.Name, id, isWanted, isLaunched: job.IsGlobal || job.LaunchedOn == id);
                yield return UnitRows.WithRuns(timers.WithRuns(row, job), job, cluster);
            }
        }

        // A unit that was moved or destroyed may still run on its old machine.
        foreach (var state in snapshot.States.Where(state => !shown.Contains((state.UnitName, state.MachineId)) && (snapshot.Machines.ContainsKey(state.MachineId) || lost.Contains(state.MachineId))))
        {
            yield return UnitOn(snapshot, started, state.UnitName, state.MachineId, isWanted: false, isLaunched: false);
        }

        foreach (var (name, broken) in snapshot.BrokenJobs)
        {
            yield return new(name, "", IsWanted: false, UnitRow.Failed, 0, broken.Fault);
        }
    }

    private static UnitRow UnitOn(RegistrySnapshot snapshot, StartedUnits started, string name, string id, bool isWanted, bool isLaunched)
    {
        if (!snapshot.Machines.ContainsKey(id))
        {
            return new(name, id, isWanted, UnitRow.Lost, 0, "the machine does not answer");
        }

        if (snapshot.StatesByUnit.GetValueOrDefault(name)?.GetValueOrDefault(id) is not { } published)
        {
            return new(name, id, isWanted, isWanted ? UnitRow.Starting : UnitRow.Stopped, 0, "not loaded");
        }

        return UnitRows.Of(published, isWanted, isLaunched, started);
    }
}
