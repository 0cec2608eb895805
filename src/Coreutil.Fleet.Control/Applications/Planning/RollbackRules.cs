using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>
/// Keeps a rollback from starting a command, leaving its application, removing a password, and bringing a file that cannot start.
/// It sees each request that undoes a deployment, also one whose client has chosen the files.
/// </summary>
internal sealed class RollbackRules(Deployment undone, RegistrySnapshot snapshot)
{
    private readonly ClusterState _state = ClusterState.Of(snapshot);
    private readonly ILookup<string, DeployRemoval> _removals = undone.Plan.Removals.ToLookup(removal => removal.Unit);

    /// <summary>Adds the pruned units that the old files cannot start without, if they can return.</summary>
    public void AddNeeded(Dictionary<string, StoredUnit> files)
    {
        var open = new Queue<Job>(files.Select(file => WithFile(file.Key, file.Value)));
        while (open.TryDequeue(out var job))
        {
            foreach (string name in FindMissing(job, files))
            {
                if (FindPruned(name) is { } needed && (_removals[name].First().CanReturn || CanReturnAsDone(needed, job)))
                {
                    files[name] = needed.Unit;
                    open.Enqueue(needed);
                }
            }
        }
    }

    /// <summary>Lets each present command keep its file and its state, and brings a pruned one back only loaded.</summary>
    public void HoldCommands(StepOverrides overrides, DeployScope scope)
    {
        // Removals of 0.4.0 do not say whether a unit was only loaded, but the pruned triggers show it.
        var triggered = _removals.Select(removal => FindPruned(removal.Key)?.Requirements.Triggered).ToHashSet();
        foreach (var next in FindCovered(scope.Files))
        {
            if (!snapshot.Jobs.TryGetValue(next.Name, out var present))
            {
                bool wasLoaded = triggered.Contains(next.Name) || _removals[next.Name].Any(removal => removal.WasLoaded);
                if (wasLoaded || (next.RunsOnce && !HasSucceeded(next)))
                {
                    overrides.Targets[next.Name] = TargetState.Loaded;
                }
            }
            else if (WouldRun(present, next with { TargetState = overrides.Targets.GetValueOrDefault(next.Name, next.TargetState) }))
            {
                overrides.Kept.Add(next.Name);
                overrides.Remarks.Add(RollbackPlan.KeepsFile(next.Name));
            }
        }
    }

    /// <summary>Returns why the rollback must not begin, or null.</summary>
    public string? WhyRefused(DeployScope scope, StepOverrides overrides)
    {
        if (WhyEnded() is { } ended)
        {
            return ended;
        }

        var changed = FindCovered(scope.Files).Where(next => !overrides.Kept.Contains(next.Name))
            .Where(next => snapshot.Jobs.GetValueOrDefault(next.Name)?.Version != next.Version).ToList();
        if (WhyOutside(changed.Select(job => job.Name).Concat(overrides.Removed)) is { } outside)
        {
            return outside;
        }

        if (LostPasswords.Find(snapshot.Jobs.Values, changed).FirstOrDefault() is ({ } open, var route))
        {
            return $"{route} would lose its password: deploy the old file of {open.Service} with RoutePassword=";
        }

        var starting = changed.Where(job => overrides.Targets.GetValueOrDefault(job.Name, job.TargetState) == TargetState.Launched);
        return undone.Plan.Secret is null ? WhyIncomplete(starting, scope.Files) : null;
    }

    /// <summary>A job with another file runs at its next start, even if it is stopped now. Other secrets do not make it run.</summary>
    private static bool WouldRun(Job present, Job next)
    {
        if (next.Application.IsJob)
        {
            bool canRun = next.TargetState != TargetState.Inactive || present.Runs.Last is not null;
            return canRun && next.Application.OnceHash != present.Application.OnceHash;
        }

        return next.RunsOnce && (next.Version, next.TargetState) != (present.Version, present.TargetState);
    }

    public string? WhyOutside(IEnumerable<string> units)
    {
        var present = units.Select(snapshot.Jobs.GetValueOrDefault).OfType<Job>();
        if (undone.Plan.App is not { } app || present.FirstOrDefault(job => job.App != app) is not { } other)
        {
            return null;
        }

        string advice = undone.Plan.Secret is null ? "deploy the old files" : "use 'fleetctl secret set' if all units should get the value";
        return $"it would change {other.Name}, which is not in the application {app}: {advice}";
    }

    /// <summary>A rollback would bring back only a part of an application that is gone, without its deadline and its checks.</summary>
    public string? WhyEnded()
    {
        if (undone.Plan.App is not { } app)
        {
            return null;
        }

        if (AppRecords.Find(app, snapshot) is not { } present)
        {
            return undone.Plan.IsOfPreview
                ? $"the preview {app} has ended, and its units would return without a deadline: deploy it again with --expire"
                : $"the application {app} was destroyed, so only a part of it would return: deploy its files";
        }

        bool isOfPresent = (undone.Plan.AppId ?? present.Id) == present.Id;
        return isOfPresent ? null : $"deployment {undone.Number} is of an earlier application named {app}: deploy the files that you want";
    }

    private string? WhyIncomplete(IEnumerable<Job> starting, Dictionary<string, StoredUnit> files)
    {
        // A name that the history does not know may be a unit of the hosts, such as docker.service.
        var plans = snapshot.Deployments.Values.Select(deployment => deployment.Plan).ToList();
        var known = plans.SelectMany(plan => plan.Files?.Keys ?? plan.Steps.Select(step => step.Unit)).ToHashSet();
        known.UnionWith(plans.SelectMany(plan => plan.Removals).Select(removal => removal.Unit));
        foreach (var job in starting)
        {
            if (FindMissing(job, files).FirstOrDefault(known.Contains) is { } gone)
            {
                return $"the old file of {job.Name} needs {gone}, which is gone and cannot come back: deploy the old files of both";
            }

            if (job.Requirements.Peers.FirstOrDefault(IsUnloaded) is { } peer)
            {
                return $"the old file of {job.Name} needs the machine of {peer}, which has none: first run {Hint.Of("load", peer)}";
            }

            string? service = job.Requirements.Triggered;
            if (service is not null && !files.ContainsKey(service) && snapshot.Jobs.GetValueOrDefault(service)?.Application.IsJob == true)
            {
                return $"{job.Name} cannot start {service}, which has Once=true by now: deploy the old files of both";
            }
        }

        return null;
    }

    private bool IsUnloaded(string unit) => snapshot.Jobs.GetValueOrDefault(unit)?.TargetState == TargetState.Inactive;

    /// <summary>Returns the absent units that the job cannot start without. An absent unit in <c>PartOf=</c> does no harm.</summary>
    private IEnumerable<string> FindMissing(Job job, Dictionary<string, StoredUnit> files)
    {
        var required = Dependents.ReadNames(job.Name, new(UnitText.Read(job.Unit.Text)), "Requires", "Requisite", "BindsTo", "BindTo");
        var needed = required.Union(Dependency.UnitsOf(job, DependencyKinds.MachineOf | DependencyKinds.Trigger));
        return needed.Where(name => !snapshot.Jobs.ContainsKey(name) && !files.ContainsKey(name));
    }

    /// <summary>A job that has succeeded returns without a run. That helps only if it gets the machine of the unit that needs it.</summary>
    private bool CanReturnAsDone(Job job, Job dependent)
    {
        bool isTied = job.Requirements.Peers.Add(job.Name).Overlaps(dependent.Requirements.Peers.Add(dependent.Name));
        bool isPinned = job.Requirements.MachineId is { } id && id == dependent.Requirements.MachineId;
        return HasSucceeded(job) && (isTied || isPinned || snapshot.Machines.Count == 1);
    }

    private bool HasSucceeded(Job job)
    {
        var records = JobRuns.FindPruned(new Dictionary<string, StoredUnit> { [job.Name] = job.Unit }, undone.Plan.App, snapshot);
        return (job with { Runs = OperationJson.ReadRuns(records.GetValueOrDefault(job.Name)) }).OnlyRun?.Result == RunResult.Succeeded;
    }

    private Job? FindPruned(string name) =>
        _removals[name].FirstOrDefault() is { } removal && _state.FindFile(removal.From) is { } file ? WithFile(name, file) : null;

    private IEnumerable<Job> FindCovered(Dictionary<string, StoredUnit> files) => DeploySteps
        .FindCovered(snapshot.Jobs, files, isRollback: true)
        .Select(name => WithFile(name, files.GetValueOrDefault(name) ?? files[Instance.ServiceOf(name)]));

    private Job WithFile(string name, StoredUnit file) =>
        snapshot.Jobs.GetValueOrDefault(name)?.With(file) ?? Job.Planned(name, file, DeploySteps.FirstTarget(name, triggered: []));
}
