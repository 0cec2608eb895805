using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.State;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Supervisor.Jobs;

/// <summary>A waiting or running job of a unit. A unit has at most one.</summary>
public sealed class Job(SupervisedUnit unit, JobKind kind)
{
    private readonly TaskCompletionSource<JobResult> _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public SupervisedUnit Unit => unit;

    /// <summary>A restart becomes a start when its stop is done.</summary>
    public JobKind Kind { get; set; } = kind;

    public bool IsRunning { get; set; }

    /// <summary>True if the unit was already in the wanted state. Such a job logs no message.</summary>
    public bool IsWithoutWork { get; set; }

    public Task<JobResult> Completion => _completion.Task;

    public void Complete(JobResult result) => _completion.TrySetResult(result);
}

/// <summary>
/// Carries out the jobs of transactions in the order of After= and Before=. Used only on the supervisor's loop. A job that must wait for another job is checked
/// again when that job ends, so a step need not look at all jobs.
/// </summary>
/// <param name="index">Tells which units are ordered with a unit.</param>
/// <param name="onDependencyFailed">Called when a job ends with the result "dependency" or "timeout". Such a failure triggers OnFailure= too.</param>
/// <param name="onEnded">Called when a unit has no job any more.</param>
/// <param name="onChanged">Called when a unit gets or loses a job, and when its job begins or changes its kind.</param>
/// <param name="report">Writes a line of this priority into a unit's journal.</param>
public sealed class JobQueue(
    DependencyIndex index, Action<SupervisedUnit> onDependencyFailed, Action<SupervisedUnit> onEnded, Action<SupervisedUnit> onChanged, Action<SupervisedUnit, string, int> report)
{
    private readonly Dictionary<string, Job> _jobs = new(StringComparer.Ordinal);
    private readonly Queue<Job> _toBegin = [];
    private readonly Queue<Job> _toEnd = [];
    private int _running;

    public Job? JobOf(string unit) => _jobs.GetValueOrDefault(unit);

    /// <summary>Adds a job. A job of the same kind is shared, and a start and a restart merge. Any other job of the unit is cancelled (mode replace).</summary>
    public Job Add(SupervisedUnit unit, JobKind kind)
    {
        if (kind is JobKind.Start or JobKind.Restart)
        {
            unit.LastStart = StartResult.Pending;
        }

        if (_jobs.TryGetValue(unit.Name, out var present))
        {
            if (present.Kind == kind || (present.Kind == JobKind.Restart && kind == JobKind.Start) || (kind == JobKind.VerifyActive && present.Kind == JobKind.Start))
            {
                return present;
            }

            if (present.Kind == JobKind.Start && kind == JobKind.Restart)
            {
                Become(present, kind);
                return present;
            }

            NoteResult(present, JobResult.Canceled);
            SetRunning(present, false);
            present.Complete(JobResult.Canceled);
        }

        var job = new Job(unit, kind);
        _jobs[unit.Name] = job;
        _toBegin.Enqueue(job);
        onChanged(unit);
        if (present is not null)
        {
            LookAgainAround(unit);
        }

        return job;
    }

    public IReadOnlyCollection<Job> All => _jobs.Values;

    /// <summary>The job that begins right now. Null at any other time.</summary>
    public Job? Beginning { get; private set; }

    /// <summary>Restores a job of another supervisor. A job that waits for the host begins anew, because its time limit was not saved.</summary>
    public void Recall(SupervisedUnit unit, JobMemory job) => SetRunning(Add(unit, job.Kind), job.IsRunning && !unit.BelongsToHost);

    /// <summary>Called when the state of the unit may have changed. Its job may then end or begin.</summary>
    public void NoteChange(SupervisedUnit unit)
    {
        if (_jobs.TryGetValue(unit.Name, out var job))
        {
            (job.IsRunning ? _toEnd : _toBegin).Enqueue(job);
        }
    }

    /// <summary>Ends the jobs whose unit has reached the wanted state. Returns true if there was one.</summary>
    public bool TryEndAny()
    {
        bool hasEnded = false;
        for (int count = _toEnd.Count; count > 0; count--)
        {
            var job = _toEnd.Dequeue();
            hasEnded |= IsCurrent(job) && TryEnd(job);
        }

        return hasEnded;
    }

    /// <summary>Begins one job that does not have to wait for another one. Returns false if there is none.</summary>
    public bool TryBeginOne()
    {
        while (_toBegin.TryDequeue(out var job))
        {
            if (IsCurrent(job) && !job.IsRunning && !IsHeldBack(job) && TryBegin(job))
            {
                return true;
            }
        }

        // Jobs that wait for each other in a circle would wait for ever. Begin the first one by name.
        return _running == 0 && _jobs.Count > 1 && _jobs.Values.All(IsHeldBack)
            && TryBegin(_jobs.Values.MinBy(job => job.Unit.Name, StringComparer.Ordinal)!);
    }

    /// <summary>Returns the jobs that must end before this one begins.</summary>
    public IEnumerable<Job> AwaitedBy(Job job) => OrderedWith(job.Unit).Where(other => other != job && Transaction.Waits(
        job.Unit.Name, job.Unit.Definition.Dependencies, job.Kind, other.Unit.Name, other.Unit.Definition.Dependencies, other.Kind));

    private bool IsCurrent(Job job) => _jobs.TryGetValue(job.Unit.Name, out var present) && present == job;

    private bool IsHeldBack(Job job) => AwaitedBy(job).Any();

    private IEnumerable<Job> OrderedWith(SupervisedUnit unit)
    {
        var dependencies = unit.Definition.Dependencies;
        return dependencies.After.Concat(dependencies.Before).Concat(index.OrderedBy(unit.Name)).Select(JobOf).OfType<Job>();
    }

    /// <summary>Called when the job of a unit has ended or has changed its kind. The jobs that waited for it are checked again.</summary>
    private void LookAgainAround(SupervisedUnit unit)
    {
        foreach (var other in OrderedWith(unit).Where(other => !other.IsRunning))
        {
            _toBegin.Enqueue(other);
        }
    }

    private void Become(Job job, JobKind kind)
    {
        SetRunning(job, false);
        (job.Kind, job.IsWithoutWork) = (kind, false);
        _toBegin.Enqueue(job);
        LookAgainAround(job.Unit);
    }

    private void SetRunning(Job job, bool isRunning)
    {
        _running += (isRunning ? 1 : 0) - (job.IsRunning ? 1 : 0);
        job.IsRunning = isRunning;
        onChanged(job.Unit);
        if (isRunning)
        {
            // The unit may already be in the wanted state. Then no change of its state ends the job.
            _toEnd.Enqueue(job);
        }
    }

    /// <summary>Returns false if the unit cannot take the job yet.</summary>
    private bool TryBegin(Job job)
    {
        Beginning = job;
        bool hasBegun = TryDo(job);
        Beginning = null;
        return hasBegun;
    }

    private bool TryDo(Job job)
    {
        bool wasRunning = job.Unit.State.Activity == Activity.Active;
        bool wasIdle = job.Unit.IsIdle;
        job.IsWithoutWork = job.Kind == JobKind.Start ? job.Unit.IsActive : job.Kind is JobKind.Stop or JobKind.Restart && wasIdle;
        switch (job.Kind)
        {
            case JobKind.Stop:
                job.Unit.IsStopAsked = true;
                job.Unit.Stop(isRestart: false);
                break;
            case JobKind.Restart when job.Unit.IsIdle:
                Become(job, JobKind.Start);
                return true;
            case JobKind.Restart:
                job.Unit.IsStopAsked = true;
                job.Unit.Stop(isRestart: true);
                break;
            case JobKind.Reload when !job.Unit.CanReload:
                End(job, JobResult.Invalid);
                return true;
            case JobKind.Reload when !job.Unit.IsActive:
                report(job.Unit, $"{job.Unit.Name}: Unit cannot be reloaded because it is inactive.", Priorities.Warning);
                End(job, JobResult.Invalid);
                return true;
            case JobKind.Reload:
                job.Unit.Reload();
                break;
            case JobKind.VerifyActive when !job.Unit.IsActive && !job.Unit.IsIdle:
                return false;
            case JobKind.VerifyActive:
                End(job, job.Unit.IsActive ? JobResult.Done : JobResult.Failed);
                return true;
            case JobKind.Start:
                switch (job.Unit.TryStart())
                {
                    case StartOutcome.NotYet:
                        return false;
                    case StartOutcome.Skipped:
                        report(job.Unit, JobMessages.Skipped(job.Unit.Definition, job.Unit.UnmetCondition!), Priorities.Information);
                        job.IsWithoutWork = true;
                        End(job, JobResult.Done);
                        return true;
                    case StartOutcome.AssertFailed:
                        report(job.Unit, $"{job.Unit.Name}: Starting requested but asserts failed.", Priorities.Notice);
                        End(job, JobResult.Assert);
                        return true;
                    case StartOutcome.Refused:
                        End(job, JobResult.Failed);
                        return true;
                    case StartOutcome.DependencyMissing:
                        string? bound = job.Unit.FindInactiveBinding();
                        report(job.Unit, $"{job.Unit.Name}: Bound to unit {bound}, but unit isn't active.", Priorities.Notice);
                        End(job, JobResult.Dependency);
                        return true;
                    case StartOutcome.Unsupported:
                        End(job, JobResult.Unsupported);
                        return true;
                }

                break;
        }

        SetRunning(job, true);

        // Do not log "Starting..." for a transition that is already running or complete. Log only its end.
        if ((job.Kind == JobKind.Start ? wasIdle && !job.Unit.IsActive : wasRunning) && (!job.Unit.IsIdle || job.Unit.StartedWhileDown is null)
            && JobMessages.Begun(job.Unit.Definition, job.Kind) is { } begun)
        {
            report(job.Unit, begun, Priorities.Information);
        }

        return true;
    }

    private bool TryEnd(Job job)
    {
        if (!job.IsRunning)
        {
            return false;
        }

        if (job.Kind == JobKind.Restart && job.Unit.IsIdle)
        {
            // The start of a restart waits for its turn like any other start.
            ReportEnd(job, JobResult.Done);
            Become(job, JobKind.Start);
            return true;
        }

        if (OutcomeOf(job) is not { } result)
        {
            return false;
        }

        End(job, result);
        return true;
    }

    private static JobResult? OutcomeOf(Job job) => (job.Kind, job.Unit.State.Activity) switch
    {
        (JobKind.Stop, Activity.Inactive or Activity.Failed) => JobResult.Done,
        // A busy file system stays mounted.
        (JobKind.Stop or JobKind.Restart, Activity.Active) => JobResult.Failed,
        (JobKind.Start, Activity.Active or Activity.Reloading) => JobResult.Done,
        (JobKind.Start, Activity.Inactive) => job.Unit.StartedWhileDown,
        (JobKind.Start, Activity.Failed) => JobResult.Failed,
        // The start has failed, even if the unit will restart by itself.
        (JobKind.Start, _) when job.Unit.IsWaitingToRestart => JobResult.Failed,
        (JobKind.Reload, Activity.Reloading or Activity.Activating) => null,
        (JobKind.Reload, Activity.Active) => job.Unit.HasReloadFailed ? JobResult.Failed : JobResult.Done,
        (JobKind.Reload, _) => JobResult.Failed,
        _ => null,
    };

    private void End(Job job, JobResult result)
    {
        NoteResult(job, result);
        SetRunning(job, false);
        if (IsCurrent(job))
        {
            _jobs.Remove(job.Unit.Name);
            LookAgainAround(job.Unit);
            onEnded(job.Unit);
        }

        if (result is JobResult.Timeout)
        {
            report(job.Unit, $"{job.Unit.Name}: Job {job.Unit.Name}/{Transaction.NameOf(job.Kind)} timed out.", Priorities.Warning);
        }

        ReportEnd(job, result);
        job.Complete(result);
        if (result is JobResult.Dependency or JobResult.Timeout)
        {
            string name = result is JobResult.Timeout ? "timeout" : "dependency";
            report(job.Unit, $"{job.Unit.Name}: Job {job.Unit.Name}/{Transaction.NameOf(job.Kind)} failed with result '{name}'.", Priorities.Notice);
            onDependencyFailed(job.Unit);
        }

        if (job.Kind is JobKind.Start or JobKind.VerifyActive && result is not (JobResult.Done or JobResult.Canceled))
        {
            FailDependents(job.Unit.Name);
        }
    }

    private static void NoteResult(Job job, JobResult result)
    {
        if (job.Kind is JobKind.Start or JobKind.Restart)
        {
            job.Unit.LastStart = result == JobResult.Done ? StartResult.Done : StartResult.Failed;
            bool isUnmet = job.Unit is { ConditionResult: false } or { Result: ServiceResult.ExecCondition };
            job.Unit.WasSkipped = result == JobResult.Done && isUnmet;
            UnitEnds.NoteStart(job.Unit, result);
        }
    }

    private void ReportEnd(Job job, JobResult result)
    {
        if (job.Kind == JobKind.Start && job.Unit.Result == ServiceResult.ExecCondition && result == JobResult.Done)
        {
            report(job.Unit, $"Condition check resulted in {job.Unit.Definition.Title} being skipped.", Priorities.Information);
        }
        else if (!job.IsWithoutWork && JobMessages.Ended(job.Unit.Definition, job.Kind, result) is var (text, priority))
        {
            report(job.Unit, text, priority);
        }
    }

    /// <summary>Ends the start jobs of the units that need the failed one, with the result "dependency".</summary>
    private void FailDependents(string failed)
    {
        foreach (var dependent in index.ReferringTo(failed).Select(JobOf).OfType<Job>().ToArray())
        {
            var dependencies = dependent.Unit.Definition.Dependencies;
            if (IsCurrent(dependent) && dependent.Kind is JobKind.Start or JobKind.VerifyActive
                && dependencies.Needed.Concat(dependencies.Requisite).Contains(failed))
            {
                End(dependent, JobResult.Dependency);
            }
        }
    }
}
