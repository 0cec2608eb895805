using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Finds the instances that have appeared during a deployment, for example by <c>fleetctl scale</c> or on a machine that has joined. They
/// get steps too, because "done" and "restored" must hold for every instance. A command is left out, because it would run again.
/// </summary>
internal sealed class Latecomers(Deployment deployment, ClusterState state)
{
    private readonly DeployPlan _plan = deployment.Plan;
    private readonly ImmutableArray<DeployStep> _applied = deployment.Plan.Steps[..deployment.Progress.Applied];
    private readonly ImmutableArray<DeployStep> _unapplied = deployment.Plan.Steps[deployment.Progress.Applied..];

    /// <summary>Puts each step before the first open one of its service, so that it precedes the template.</summary>
    public static List<DeployStep> Insert(ImmutableArray<DeployStep> late, ImmutableArray<DeployStep> open)
    {
        List<DeployStep> steps = [.. open];
        foreach (var service in late.GroupBy(step => Instance.ServiceOf(step.Unit), StringComparer.Ordinal))
        {
            steps.InsertRange(Math.Max(0, steps.FindIndex(step => Instance.ServiceOf(step.Unit) == service.Key)), service);
        }

        return steps;
    }

    /// <summary>Returns new steps for the instances that no open step would give the new file.</summary>
    public ImmutableArray<DeployStep> FindWithOldFile()
    {
        var recreated = _applied.Where(step => step.Machine is null && Has(step, step.From)).Select(step => step with { Healthy = [] });
        var added =
            from late in NewInstances()
            where late.Job.Unit.Hash != late.Template.To && (_plan.Undoes is null || late.Job.Unit.Hash == late.Template.From)
            where !NeedsOwnFile(late.Job, late.Template.To)
            select DeployStep.Replacing(late.Job, late.Template.To);
        var open = _unapplied.Select(InstanceOf).ToHashSet();
        return [.. recreated.Concat(added).Concat(MachinesWithOldFile()).Where(step => open.Add(InstanceOf(step)))];
    }

    /// <summary>
    /// Returns the steps, planned or new, of the instances that have the new file although no applied step would take it back.
    /// </summary>
    public ImmutableArray<DeployStep> FindWithNewFile()
    {
        var recreated = _unapplied.Where(step => Has(step, step.To));
        var added =
            from late in NewInstances()
            let old = _plan.FindOldFile(late.Template.Unit)
            where late.Job.Unit.Hash == late.Template.To && old is not null && old != late.Template.To
            select DeployStep.Replacing(late.Job, late.Template.To) with { From = old };
        var machines =
            from step in _unapplied
            where step is { Machine: null, From: not null, RunsOnce: false } && step.From != step.To && state.Jobs.ContainsKey(step.Unit)
            from exception in state.Jobs[step.Unit].Exceptions
            where exception.Value == step.To && !_plan.Steps.Any(other => InstanceOf(other) == new Instance(step.Unit, exception.Key))
            select step with { Machine = exception.Key, Healthy = [] };
        var covered = _applied.Select(InstanceOf).ToHashSet();
        return [.. recreated.Concat(added).Concat(machines).Where(step => covered.Add(InstanceOf(step)))];
    }

    private static Instance InstanceOf(DeployStep step) => new(step.Unit, step.Machine);

    /// <summary>The file of a template has no version of a secret whose name has %i.</summary>
    private bool NeedsOwnFile(Job instance, string hash) =>
        state.FindFile(hash) is { } file && instance.With(file).Application.MissingSecret is not null;

    /// <summary>True if the step replaces a file by another one, and its unit has this one of the two.</summary>
    private bool Has(DeployStep step, string? hash) =>
        step is { From: not null, RunsOnce: false } && step.From != step.To
        && state.Jobs.TryGetValue(step.Unit, out var job) && step.FileOf(job) == hash;

    /// <summary>Returns the jobs without a step that were made after the plan, each with the step of its template.</summary>
    private IEnumerable<(Job Job, DeployStep Template)> NewInstances()
    {
        var planned = _plan.Steps.Where(step => step.Machine is null).ToLookup(step => step.Unit, StringComparer.Ordinal);
        return
            from job in state.Jobs.Values
            where job.CreatedIndex > _plan.KnownIndex && !job.RunsOnce && !job.IsExtra && !planned.Contains(job.Name)
            from template in planned[job.Service].Take(1)
            select (job, template);
    }

    /// <summary>The last step of a global unit would replace the file on all these machines together.</summary>
    private IEnumerable<DeployStep> MachinesWithOldFile()
    {
        var board = new Lazy<Board>(() => new(state));
        foreach (var step in _unapplied.Where(step => step is { Machine: null, From: not null }))
        {
            bool isGlobal = state.Jobs.TryGetValue(step.Unit, out var job) && job.IsGlobal && !StepChanges.IsForeign(step, job);
            if (isGlobal && state.FindFile(step.To) is { } file)
            {
                foreach (var machineStep in DeploySteps.OnMachines(job!, job!.With(file), board.Value))
                {
                    yield return machineStep;
                }
            }
        }
    }
}
