using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for units and their data.</summary>
internal static class UnitFaults
{
    private const int MostRestarts = 3;
    private const int MissedFirings = 3;

    private static readonly TimeSpan _shortestOverdue = TimeSpan.FromMinutes(2);

    private static readonly string[] _downStates =
        [UnitRow.Pending, UnitRow.Starting, UnitRow.Restarting, UnitRow.Unready, UnitRow.Inactive, UnitRow.Lost, UnitRow.Unknown];

    public static IEnumerable<Fault> Find(AlertFacts facts) =>
    [
        .. FindOfStates(facts), .. FindUnhealthy(facts), .. FindOverdue(facts), .. FindRestarts(facts), .. FindOfData(facts),
        .. FindWarnings(facts), .. FindWithoutPrimary(facts), .. FindOnlyCopies(facts),
    ];

    public static bool IsDown(UnitRow row) => row.State == UnitRow.Failed || (row.IsWanted && _downStates.Contains(row.State));

    private static IEnumerable<Fault> FindOfStates(AlertFacts facts)
    {
        var failedBefore = facts.Keep(AlertKind.UnitFailed).ToDictionary(fault => fault.Alert.Subject);
        foreach (var row in facts.Overview.Units)
        {
            bool isTriggeredRun = row is { IsWanted: false, State: UnitRow.Starting or UnitRow.Running };
            if (row.State == UnitRow.Failed && facts.Snapshot.Jobs.GetValueOrDefault(row.Name)?.IsStopped != true)
            {
                yield return Describe(AlertKind.UnitFailed, row, "has failed", facts);
            }
            else if (row.IsWanted && _downStates.Contains(row.State))
            {
                yield return Describe(AlertKind.UnitNotRunning, row, $"is {row.State}", facts);
            }
            else if (isTriggeredRun && failedBefore.TryGetValue(row.Name, out var earlier) && IsCommand(row.Name))
            {
                // Only the success of a timer's next run ends the alert, and not its start.
                yield return earlier;
            }
        }

        bool IsCommand(string unit) => facts.Snapshot.Jobs.Values
            .Any(job => job.Requirements.Triggered == unit && job.Name.EndsWith(".timer", StringComparison.Ordinal));
    }

    /// <summary>A routed service has the alerts of its routes, and an operation judges its own starts.</summary>
    private static IEnumerable<Fault> FindUnhealthy(AlertFacts facts) =>
        from row in facts.Overview.Units
        where row is { IsWanted: true, State: UnitRow.Unready } && !facts.Changing.Contains(row.Name)
        let job = facts.Snapshot.Jobs.GetValueOrDefault(row.Name)
        let trouble = facts.Snapshot.StatesOf(row.Name).FirstOrDefault(state => state.MachineId == row.Machine)?.TroubleCode
        where trouble is TroubleCode.CheckFailed or TroubleCode.ContainerNotHealthy && job is { Application.Routes: [], IsExtra: false }
        let fault = Describe(AlertKind.UnitUnhealthy, row, "is not healthy", facts)
        select job.Requirements.DeployTimeout is { } start && start > fault.Delay ? fault with { Delay = start } : fault;

    private static IEnumerable<Fault> FindWithoutPrimary(AlertFacts facts) =>
        from lack in Primaries.FindMissing(ClusterState.Of(facts.Snapshot), facts.Snapshot.Jobs.Keys)
        select AlertKind.NoPrimary.Of(Instance.ServiceOf(lack.Unit!), lack.Text, "fleetctl logs", lack.Unit);

    private static IEnumerable<Fault> FindOverdue(AlertFacts facts) =>
        from timer in facts.Snapshot.Jobs.Values
        where timer is { TargetState: TargetState.Launched, Requirements.Triggered: not null, Runs.Last.Result: RunResult.Running }
        where facts.Snapshot.ClosedSince(timer.App) is null
        let started = timer.Runs.Last!.Started
        where facts.Now - started >= _shortestOverdue && facts.Snapshot.Machines.ContainsKey(timer.Runs.Last!.Machine)
        where TimerSchedule.Read(timer.Name, new(UnitText.Read(timer.Unit.Text))).FindRepetition(started, MissedFirings) <= facts.Now
        let service = timer.Requirements.Triggered!
        where facts.Snapshot.Jobs.GetValueOrDefault(service) is not { } job || !RunningJobs.IsDaemon(job)
        let cause = $"{timer.Name} misses its firings, because {service} has been running since {started:u}"
        select AlertKind.TimerOverdue.Of(timer.Name, cause, "fleetctl logs", service);

    private static IEnumerable<Fault> FindWarnings(AlertFacts facts) =>
        from job in facts.Snapshot.Jobs.Values
        where job.TargetState == TargetState.Launched && !job.HasRun && !facts.Changing.Contains(job.Name)
        from warning in UnitWarnings.OfSettings(job, facts.Snapshot)
        select AlertKind.UnitHasWarning.Of(job.Name, $"{job.Name} {warning}", "fleetctl why", job.Name);

    private static IEnumerable<Fault> FindOnlyCopies(AlertFacts facts)
    {
        var (snapshot, copies) = (facts.Snapshot, new OnlyCopies(facts.Snapshot));
        return
            from job in snapshot.Jobs.Values
            where Origin.AreWantedBy(job, snapshot) && job is { IsGlobal: false, IsExtra: false }
            where snapshot.Machines.ContainsKey(job.TargetMachine!) && snapshot.CurrentStateOf(job) != TargetState.Inactive
            let lack = copies.DescribeForAny(job)
            where lack is not null
            let cause = $"{job.Name} needs its registry or server for a failover, because {lack}"
            select AlertKind.UnitHasOnlyCopy.Of(job.Name, cause, "fleetctl status --failover --machine", job.TargetMachine);
    }

    private static IEnumerable<Fault> FindRestarts(AlertFacts facts)
    {
        // A new leader has not seen the earlier restarts.
        var inherited = facts.Restarts.IsComplete ? [] : facts.Keep(AlertKind.UnitRestartsOften);
        var inheritedUnits = inherited.Select(fault => fault.Alert.Subject).ToHashSet();
        return
            from row in facts.Overview.Units
            where row.Restarts > 0 && row.State is not (UnitRow.Stopped or UnitRow.Stopping)
            where facts.Restarts.CountRecent(row) > MostRestarts || inheritedUnits.Contains(row.Name)
            let cause = $"{row.Name} keeps restarting on {facts.NameOf(row.Machine)}"
            select AlertKind.UnitRestartsOften.Of(row.Name, cause, "fleetctl logs", row.Name);
    }

    private static IEnumerable<Fault> FindOfData(AlertFacts facts)
    {
        foreach (var (unit, text, isWaiting) in DataForecast.Of(ClusterState.Of(facts.Snapshot)))
        {
            var job = facts.Snapshot.Jobs[unit];
            if (job.TargetState != TargetState.Launched || job.HasRun)
            {
                continue;
            }

            if (isWaiting)
            {
                yield return AlertKind.UnitWaitsForData.Of(unit, $"{unit} {text}", "fleetctl why", unit);
            }
            else if (UnitWarnings.FindLackOfData(job, facts.Snapshot) is { } lack)
            {
                yield return AlertKind.UnitAwayFromData.Of(unit, $"{unit} {lack}", "fleetctl why", unit);
            }
        }
    }

    private static Fault Describe(AlertKind kind, UnitRow row, string what, AlertFacts facts)
    {
        string place = row.Machine.Length > 0 ? $" on {facts.NameOf(row.Machine)}" : "";
        string detail = row.Detail is "" or "failed (failed)" ? "" : $": {row.Detail}";
        if (kind == AlertKind.UnitFailed && facts.Snapshot.Jobs.GetValueOrDefault(row.Name)?.OnlyRun is { Result: RunResult.Failed } run)
        {
            detail = run.Note is null ? $" with exit code {run.ExitCode}" : $": {run.Note}";
        }

        string verb = facts.Snapshot.Machines.ContainsKey(row.Machine) ? "logs" : "why";
        return kind.Of(row.Name, $"{row.Name} {what}{place}{detail}", "fleetctl", verb, row.Name);
    }
}
