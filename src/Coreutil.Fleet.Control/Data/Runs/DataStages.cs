using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>What becomes of the present step of a run.</summary>
internal abstract record DataVerdict
{
    /// <param name="Timeout">The run fails after this time. Null: the machine's work has its own limits.</param>
    public sealed record Wait(string Reason, TimeSpan? Timeout = null) : DataVerdict;

    /// <param name="After">The time for which this must have been the verdict.</param>
    public sealed record End(DataResult Result, TimeSpan After = default) : DataVerdict;
}

/// <summary>
/// Judges the present step of a run from the registry alone, so any engine can continue.
/// <para>
/// From Stop to Switch no machine has the units in its assignment, and only Switch changes the record of data. So a run that fails
/// before it leaves the old copy as the current one. A run that has reached it never goes back, because that would lose new writes.
/// </para>
/// </summary>
internal sealed class DataStages(DataRun run, ClusterState state)
{
    private const string SuppliesPurpose = "transfer";
    private static readonly TimeSpan _longWait = TimeSpan.FromHours(1);
    private static readonly TimeSpan _settling = TimeSpan.FromSeconds(1);
    private static readonly DataVerdict.End _success = new(new());

    private readonly DataRules _rules = new(state);
    private readonly DataStep _step = run.Current;

    private IEnumerable<Job> Jobs => run.Units.Select(state.Jobs.GetValueOrDefault).OfType<Job>();

    /// <summary>The order stays until its answer is in the record, because the machine withdraws the answer with it.</summary>
    public IEnumerable<Preparation> ListPreparations(BackupRecord record, Func<string, SecretVersion?> findSecret)
    {
        bool isOfEngine = _step.Action is DataAction.Prepare or DataAction.Switch or DataAction.Start;
        bool isOrdered = !isOfEngine && (FindFailure() ?? WhyNotYet(record)) is null;
        return isOrdered ? ListSupplies().Append(new DataTasks(state, findSecret).OrderOf(run)) : ListSupplies();
    }

    public DataVerdict Judge(BackupRecord record)
    {
        if (FindFailure() is { } failure)
        {
            return Fail(failure);
        }

        if (WhyNotYet(record) is { } reason)
        {
            return new DataVerdict.Wait(reason);
        }

        return _step.Action switch
        {
            DataAction.Prepare => JudgePreparation(),
            DataAction.Stop => JudgeStop(),
            DataAction.Switch => _success,
            DataAction.Start => JudgeStart(),
            _ => JudgeTask(),
        };
    }

    private static DataVerdict.End Fail(string error) => new(new(error));

    private IEnumerable<Preparation> ListSupplies()
    {
        var arriving = Jobs.Where(job => run.StopsUnits && job.TargetState != TargetState.Inactive);
        return arriving.Select(job => PreparationRule.Of(job, run.To, state, SuppliesPurpose, run.Request.Id)).OfType<Preparation>();
    }

    private string? FindFailure()
    {
        if (run.HasReached(DataAction.Switch))
        {
            return null;
        }

        var open = run.Steps.Skip(run.Done).Where(step => step.Action != DataAction.Stop);
        if (open.FirstOrDefault(step => !state.Machines.ContainsKey(step.Machine)) is { } lost)
        {
            return $"{_rules.Label(lost.Machine)} does not answer";
        }

        if (run.Steps.DistinctBy(step => step.Unit).FirstOrDefault(HasChanged) is { } changed)
        {
            return $"{changed.Unit} or the place of its data has changed meanwhile";
        }

        // The lock lets no deployment with the same units begin, but a stored registry may have one.
        return Conflicts.FindDeployment(Claims.OfDataRun(run, state), state.Deployments)?.ToString();
    }

    private bool HasChanged(DataStep step) =>
        !state.Jobs.TryGetValue(step.Unit, out var job) || !DataRules.KeysOf(job).SequenceEqual(step.Data)
        || _rules.HomeOf(job) != run.From;

    /// <summary>The engine and a user can store runs for tied units at once. The one that is further, or older, goes first.</summary>
    private string? WhyNotYet(BackupRecord record)
    {
        if (run.Done > 0)
        {
            return null;
        }

        if (Array.Find(record.Chores, chore => state.HasAgent(chore.Machine)) is { } open)
        {
            return $"{_rules.Label(open.Machine)} is cleaning up after an earlier run";
        }

        var earlier = state.DataRuns.Where(other => other.Request.Id != run.Request.Id && GoesFirst(other));
        return Conflicts.FindRun(Claims.OfDataRun(run, state), earlier, state) is { } rival ? $"{rival.Title} is under way" : null;

        bool GoesFirst(DataRun other) => other.Done > 0 || other.Time < run.Time;
    }

    private DataVerdict JudgePreparation()
    {
        if (PreparationRule.FindMissing(ListSupplies(), state) is { } missing)
        {
            var timeout = missing.HasFailed ? StopLimits.Default.Timeout : _longWait;
            return missing.IsFinal ? Fail(missing.Reason.Text) : new DataVerdict.Wait(missing.Reason.Text, timeout);
        }

        var reachable = Jobs.Where(job => state.HasAgent(job.TargetMachine ?? ""));
        string? busy = reachable.Select(job => RunningJobs.WhyBusy(state, new(job.Name))).FirstOrDefault(reason => reason is not null);
        return busy is null ? _success : new DataVerdict.Wait(busy, _longWait);
    }

    private DataVerdict JudgeStop()
    {
        string machineId = _step.Machine;
        if (state.Machines.ContainsKey(machineId))
        {
            // A state that is left would later pass for the health of the new start. A restart may have added a stand-in since the plan.
            var writers = run.Units.Concat(run.Units.Select(StandIn.NameOf));
            bool hasStopped = DataTasks.FindAnswer(_step, state) is not null && !writers.SelectMany(state.HoldersOf).Contains(machineId);
            return hasStopped ? _success : new DataVerdict.Wait($"the units have not stopped on {_rules.Label(machineId)} yet", _longWait);
        }

        if (_rules.WhyMayStillRun(run.Request, machineId) is { } doubt)
        {
            return Fail(doubt);
        }

        string warning = $"{_rules.Label(machineId)} does not answer, so it has not confirmed the stop of its units";
        return new DataVerdict.End(new() { Warnings = [warning] });
    }

    private DataVerdict JudgeTask()
    {
        string machine = _rules.Label(_step.Machine);
        if (DataTasks.FindAnswer(_step, state) is not { } answer)
        {
            string work = _step.Action is DataAction.Backup or DataAction.FinalBackup ? "backs up" : "reads the snapshot of";
            return new DataVerdict.Wait($"{machine} {work} {_step.Unit}");
        }

        // Data must be able to leave a disk that has no room for a copy. The target then reads an earlier snapshot as its proof.
        if (run.StopsUnits && _step.Action == DataAction.Backup && answer.Fault == DataFault.NoCopy)
        {
            string warning = $"the move takes longer, because its first backup has failed: {answer.Error}";
            return new DataVerdict.End(new() { Warnings = [warning] });
        }

        return new DataVerdict.End(answer.Error is null ? answer : answer with { Error = $"on {machine}: {answer.Error}" });
    }

    private DataVerdict JudgeStart()
    {
        var timeout = Jobs.Max(job => job.Requirements.DeployTimeout) ?? StopLimits.Default.Timeout;
        if (!state.Machines.ContainsKey(run.To))
        {
            return Fail($"{_rules.Label(run.To)} does not answer");
        }

        if (run.Units.SelectMany(state.HoldersOf).FirstOrDefault(state.Late.Contains) is { } late)
        {
            string reason = $"{_rules.Label(late)} holds its units: if it is off, run {Hint.Of("forget-machine", late)}";
            return new DataVerdict.Wait(reason, timeout);
        }

        if (Jobs.FirstOrDefault(job => (job.TargetMachine ?? run.To) != run.To) is { } behind)
        {
            return new DataVerdict.Wait($"{behind.Name} has not left its old machine yet", timeout);
        }

        foreach (var job in Jobs.Where(job => run.Healthy.Contains(job.Name) && !Readiness.IsLeftBehind(state, new(job.Name))))
        {
            if (Readiness.FindTrouble(state, job, job.TargetMachine) is { } trouble)
            {
                // The units start together, so one may have to try again until its database is up.
                string? failure = Readiness.IsRetried(state, job, run.To) ? null : Readiness.FindFailure(state, job, run.To);
                string reason = $"{job.Name} {failure ?? trouble}{FindLostNeed(job)}";
                return failure is null ? new DataVerdict.Wait(reason, timeout) : Fail(reason);
            }
        }

        return _success with { After = _settling };
    }

    /// <summary>Continues the reason of a unit that is not healthy, if a service that it needs has yet to get its data back.</summary>
    private string? FindLostNeed(Job job)
    {
        var needed = new DependencyGraph(state.Jobs, [job.Name]).FindNeeded(job.Name).ToHashSet();
        var isStuck = state.Jobs.Values.Where(one => needed.Contains(one.Service) && one.TargetState != TargetState.Inactive)
            .ToLookup(one => DataTexts.FindStuck(one, state) is not null);
        var lost = isStuck[true].FirstOrDefault(one => !OtherCopies.HasReplica(one, isStuck[false]));
        return lost is null ? null : $", and it needs {lost.Name}, which waits for its data: restore that too";
    }
}
