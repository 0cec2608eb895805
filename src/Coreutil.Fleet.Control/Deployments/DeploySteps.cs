using System.Collections.Immutable;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>Plans the steps that give the cluster new unit files. It refuses a change that cannot work, before any unit is stopped.</summary>
public static class DeploySteps
{
    /// <summary>Returns the steps in the order of <see cref="StepStages"/>, the unhealthy instances of a service first.</summary>
    /// <param name="files">The new files by unit name. A template stands for each of its instances that has no file of its own.</param>
    /// <param name="isRollback">A template stands only for the instances that have its present file.</param>
    /// <param name="unproven">The units of <see cref="Leftovers.FindUnproven"/>.</param>
    public static (ImmutableArray<DeployStep> Steps, string? Refusal) Plan(
        ClusterState state, IReadOnlyDictionary<string, StoredUnit> files, bool isRollback, int maxUnavailable, ISet<string> unproven,
        StepOverrides overrides)
    {
        var board = new Board(state);
        var steps = new List<DeployStep>();
        var jobs = state.Jobs.ToBuilder();
        var triggered = FindTriggered(state.Jobs, files, overrides.Removed);
        var names = FindCovered(state.Jobs, files, isRollback).Except(overrides.Kept);
        foreach (string name in names.Order(StringComparer.Ordinal))
        {
            var old = state.Jobs.GetValueOrDefault(name);
            var file = files.GetValueOrDefault(name) ?? files[Instance.ServiceOf(name)];
            var target = overrides.Targets.GetValueOrDefault(name, old?.TargetState ?? FirstTarget(name, triggered));
            var former = overrides.Renamed.TryGetValue(name, out string? formerName) ? state.Jobs[formerName] : null;
            if (former is not null)
            {
                // A rename starts no unit that a user has stopped or unloaded.
                bool isIdle = former.IsStopped || former.TargetState == TargetState.Inactive;
                target = isIdle ? former.TargetState : FirstTarget(name, triggered);
            }

            var changed = old is null ? Job.Deployed(name, file, target) : old.With(file) with { TargetState = target };
            changed = isRollback ? changed : changed with { IsDeployed = true };
            string? refusal = changed.Requirements.FindContradiction() ?? WhyUnusable(changed, triggered);
            if ((refusal ?? WhyImpossible(old, changed, state, files)) is { } reason)
            {
                return ([], $"{name}: {reason}");
            }

            jobs[name] = old?.Requirements.IsSticky == true ? changed.AsSticky() : changed;
            if (old is null)
            {
                var renames = former is null ? null : new RenamedUnit(former.Name, former.TargetState, former.TargetMachine);
                steps.Add(Creating(changed, overrides.Runs.GetValueOrDefault(name)) with { Renames = renames });
            }
            else if (old.TargetState != target)
            {
                steps.AddRange(Switching(old, changed, board));
            }
            else if (old.Version != changed.Version && !(isRollback && old.RunsOnce && !files.ContainsKey(name)))
            {
                steps.AddRange([.. OnMachines(old, changed, board), Replacing(old, changed)]);
            }
            else if (!isRollback && !overrides.Removed.Contains(name) && Leftovers.NeedsCheck(old, state, unproven.Contains(name)))
            {
                steps.Add(DeployStep.Replacing(old, file.Hash) with { IsCheck = true });
            }
        }

        if (!isRollback && WhyOvertaking(steps, files.Keys.Select(name => jobs[name])) is { } overtaking)
        {
            return ([], overtaking);
        }

        state = state with
        {
            Handovers = ClusterState.HandoversOf(steps),
            Planned = [.. steps.Select(step => (jobs[step.Unit], step.Renames?.Unit))],
        };
        var planned = state with { Jobs = WithoutRenamed(jobs.ToImmutable(), overrides) };
        if (Forecast.FindLoss(state, planned, overrides.Removed) is { } loss)
        {
            return ([], loss);
        }

        if (OperationRules.WhyTooMany(steps.Count) is { } tooMany)
        {
            return ([], tooMany);
        }

        var preferred = StepStages.Sort(steps, jobs)
            .ThenBy(step => step.Machine is null)
            .ThenBy(step => !Readiness.IsDown(state, new(step.Unit, step.Machine)));
        return new StepOrder(state, jobs, overrides.Removed, maxUnavailable).Find(preferred);
    }

    /// <summary>
    /// Excuses the units that are down before a secret changes, unless no other unit would test the new value. A unit without a machine is
    /// always excused, because it can test nothing, and the value may have leaked on the machine that it has lost.
    /// </summary>
    internal static ImmutableArray<DeployStep> ExcuseDown(ImmutableArray<DeployStep> steps, ClusterState state)
    {
        var board = new Board(state);
        var unplaced = steps.Select(step => step.Unit).Distinct().Where(unit => HasNoMachine(state.Jobs[unit], state, board)).ToHashSet();
        bool isTested = steps.Any(step => IsInstance(step) && !IsDown(step) && !unplaced.Contains(step.Unit));
        return [.. steps.Select(step => step with { IsExcused = unplaced.Contains(step.Unit) || (isTested && WasDown(step)) })];

        bool WasDown(DeployStep step) => IsLastOfGlobal(step) ? IsDownAnywhere(step) : IsDown(step);

        bool IsLastOfGlobal(DeployStep step) => step.Machine is null && state.Jobs[step.Unit].IsGlobal;

        bool IsInstance(DeployStep step) => step is { Target: TargetState.Launched, RunsOnce: false } && !IsLastOfGlobal(step);

        bool IsDown(DeployStep step) => IsInstance(step) && Readiness.IsDown(state, new(step.Unit, step.Machine));

        bool IsDownAnywhere(DeployStep step) => steps.Any(other => other.Unit == step.Unit && IsDown(other));
    }

    /// <summary>Excuses the units that a lost machine keeps down, so that a rollback does not fail and bring the bad files back.</summary>
    internal static ImmutableArray<DeployStep> ExcuseLost(ImmutableArray<DeployStep> steps, ClusterState state)
    {
        var lost = new LostMachines(state);
        return [.. steps.Select(step => IsLost(step) ? step with { IsExcused = true } : step)];

        bool IsLost(DeployStep step) => lost.Affect(step.Unit) && !Readiness.IsPresumedHealthy(state, new(step.Unit, step.Machine));
    }

    private static bool HasNoMachine(Job job, ClusterState state, Board board)
    {
        if (job.TargetState == TargetState.Inactive)
        {
            return false;
        }

        if (job.IsGlobal)
        {
            return !board.MachinesOf(job).Any();
        }

        // A sticky unit stays assigned to a machine that is gone.
        return job.TargetMachine is { } id ? !state.Machines.ContainsKey(id) : Schedule.Choose(job, state, board) is null;
    }

    /// <summary>Returns a step for each machine where a global unit has another file than the new one, and stays.</summary>
    internal static IEnumerable<DeployStep> OnMachines(Job old, Job changed, Board board) =>
        from id in old.IsGlobal ? board.MachinesOf(old) : []
        where old.Version.On(id) != changed.Unit.Hash && Placement.FindMismatch(changed, board.Machines[id], []) is null
        select DeployStep.Replacing(old, changed.Unit.Hash) with { From = old.Version.On(id), Machine = id };

    /// <summary>
    /// A job that only gets another value of a secret does not run again, so its step is like that of a unit that is loaded.
    /// </summary>
    private static DeployStep Replacing(Job old, Job changed)
    {
        var step = DeployStep.Replacing(old, changed.Unit.Hash);
        if (!changed.Application.IsJob || UnitName.IsTemplate(old.Name))
        {
            return step;
        }

        if (old.TargetState != TargetState.Launched)
        {
            // A user may start the new file at any time, and a way back would then run the old one again.
            return step with { RunsOnce = changed.Application.OnceHash != old.Application.OnceHash };
        }

        return changed.OnlyRun is null ? step with { RunsOnce = true } : step with { RunsOnce = false, Target = TargetState.Loaded };
    }

    /// <summary>A job that has succeeded before it was pruned does not run, so its step is like that of any new unit.</summary>
    private static DeployStep Creating(Job job, string? runs)
    {
        bool isDone = (job with { Runs = OperationJson.ReadRuns(runs) }).OnlyRun?.Result == RunResult.Succeeded;
        return new(job.Name, job.Unit.Hash, Healthy: [], job.TargetState, job.RunsOnce && !isDone) { Runs = runs };
    }

    /// <summary>Unloads the renamed units, and the pruned ones that follow them. Their places are no loss.</summary>
    private static ImmutableSortedDictionary<string, Job> WithoutRenamed(
        ImmutableSortedDictionary<string, Job> jobs, StepOverrides overrides)
    {
        var followers = overrides.Removed.Where(jobs.ContainsKey)
            .SelectMany(name => jobs[name].Requirements.Peers, (name, peer) => (name, peer)).ToLookup(tie => tie.peer, tie => tie.name);
        foreach (string name in overrides.Renamed.Values.SelectMany(old => Dependents.Of(old, peer => followers[peer]).Add(old)))
        {
            jobs = jobs.SetItem(name, jobs[name] with { TargetState = TargetState.Inactive, TargetMachine = null });
        }

        return jobs;
    }

    /// <summary>Returns the steps that give a unit another desired state together with its file.</summary>
    private static IEnumerable<DeployStep> Switching(Job old, Job changed, Board board)
    {
        bool runsOnce = old.RunsOnce || changed.Application.IsJob;
        return OnMachines(old, changed, board).Append(DeployStep.Replacing(old, changed.Unit.Hash))
            .Select(step => step with { FromTarget = old.TargetState, Target = changed.TargetState, RunsOnce = runsOnce });
    }

    /// <summary>Returns the units of the files, and the instances that their templates stand for.</summary>
    internal static IEnumerable<string> FindCovered(
        IReadOnlyDictionary<string, Job> jobs, IReadOnlyDictionary<string, StoredUnit> files, bool isRollback)
    {
        var instances = jobs.Values.Where(job => files.ContainsKey(job.Service))
            .Where(job => !isRollback || job.Unit == jobs.GetValueOrDefault(job.Service)?.Unit);
        return files.Keys.Union(instances.Select(job => job.Name));
    }

    /// <summary>Returns the units that a timer, socket or path starts after the deployment.</summary>
    internal static HashSet<string> FindTriggered(
        IReadOnlyDictionary<string, Job> jobs, IReadOnlyDictionary<string, StoredUnit> files, HashSet<string> removed)
    {
        return [.. jobs.Keys.Union(files.Keys).Except(removed).Select(TriggeredBy).OfType<string>()];

        string? TriggeredBy(string name) => files.TryGetValue(name, out var file)
            ? Dependents.ReadTriggered(name, new(UnitText.Read(file.Text)))
            : jobs[name].Requirements.Triggered;
    }

    internal static TargetState FirstTarget(string name, HashSet<string> triggered)
    {
        if (UnitName.IsTemplate(name))
        {
            return TargetState.Inactive;
        }

        return triggered.Contains(name) ? TargetState.Loaded : TargetState.Launched;
    }

    /// <summary>A deployment starts no job that a user has stopped, so its services would run without that job.</summary>
    private static string? WhyOvertaking(List<DeployStep> steps, IEnumerable<Job> named)
    {
        var stopped = named.Where(job => job is { Application.IsJob: true, TargetState: not TargetState.Launched, Runs.Last: not null });
        if (stopped.FirstOrDefault(job => job.OnlyRun?.Result != RunResult.Succeeded) is not { Name: var name })
        {
            return null;
        }

        return steps.Exists(step => step.Target == TargetState.Launched)
            ? $"{name}: it is stopped, and this file has not succeeded: "
                + $"run {Hint.Of("start", name)} and deploy again, or leave the file out"
            : null;
    }

    private static string? WhyUnusable(Job job, HashSet<string> triggered)
    {
        if (job.Application.MissingSecret is { } secret)
        {
            var others = job.Application.Credentials.Except(job.Application.Secrets.Select(version => version.Name).Append(secret));
            return SecretVersion.WhyMissing(secret) + string.Concat(others.Select(name => $", and the same for {name}"));
        }

        return job.Application.IsJob && triggered.Contains(job.Name) ? Ties.WhyNoTriggerStartsAJob : null;
    }

    private static string? WhyImpossible(Job? old, Job changed, ClusterState state, IReadOnlyDictionary<string, StoredUnit> files)
    {
        if (old is null or { TargetState: TargetState.Inactive })
        {
            return null;
        }

        if (old.IsGlobal != changed.IsGlobal)
        {
            return "a deployment cannot change Global=: unload the unit first";
        }

        string restart = Hint.Of("restart", old.Name);
        bool getsAlias = old.Runs.Alias is { } alias && alias == changed.Application.OnceHash && alias != old.Application.OnceHash;
        bool isSameJob = old.Version == changed.Version || getsAlias;
        if (isSameJob && old is { RunsOnce: true, OnlyRun: { Result: RunResult.Failed or RunResult.Unknown } run })
        {
            // A restart cannot work while only the files have a unit that the job needs.
            var missing = Dependency.UnitsOf(old, DependencyKinds.All).Where(files.ContainsKey).Except(state.Jobs.Keys)
                .Except(state.Jobs.Keys.Select(Instance.ServiceOf));
            string again = missing.Any() ? $"{Hint.Of("destroy", old.Name)} and this command" : restart;
            return $"it {run.Outcome}; change the file, or run it again with {again}. "
                + $"If its work is done, run {Hint.Of("mark-done", old.Name)}";
        }

        if (old.Version == changed.Version)
        {
            bool hasFailed = changed.RunsOnce && old.RunsOnce
                && state.HoldersOf(old.Name).Any(id => Readiness.FindFailure(state, old, id) is not null);
            return hasFailed ? $"the command has failed with this file: change the file, or run it again with {restart}" : null;
        }

        return FindHolder(old, state) is { } service
            ? $"systemd starts no socket while its service runs: first deploy {service.Name} with Requires={old.Name}, "
                + $"or run {Hint.Of("stop", service.Name)}"
            : null;
    }

    /// <summary>Returns the service that would keep running while this socket is replaced.</summary>
    private static Job? FindHolder(Job socket, ClusterState state) =>
        UnitName.Suffix(socket.Name) == "socket" && state.Jobs.GetValueOrDefault($"{UnitName.WithoutSuffix(socket.Name)}.service") is { } service
        && !service.Requirements.Needs.Contains(socket.Name) && state.HoldersOf(service.Name).Any(id => state.StateOf(service, id)?.State.Activity.IsDown() == false)
            ? service
            : null;
}
