using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>What a scale needs to know of an instance.</summary>
/// <param name="IsWorking">It is healthy, or lacks only the first answer of its check.</param>
/// <param name="IsUnavailable">It is not healthy, or an operation is about to stop it.</param>
public sealed record ScaledInstance(
    string Name, XFleetRequirements Requirements, bool IsLaunched, bool IsWorking, bool IsUnavailable, bool IsPrimary = false);

/// <summary>Plans the steps that give a template a number of numbered instances.</summary>
public static class ScalePlan
{
    /// <summary>The instances that one command destroys end within this time, in no particular order.</summary>
    private static readonly TimeSpan _oneCommand = TimeSpan.FromSeconds(5);

    internal static string? WhyMalformed(OperationRequest request) =>
        request is { Units: [var template], Count: >= 0 and <= OperationRequest.MaxUnits } && UnitName.IsTemplate(template)
            ? null
            : $"a scale needs one template and a count from 0 to {OperationRequest.MaxUnits}";

    /// <param name="heirs">The instances that a rename needs. They are created before any other.</param>
    internal static (ImmutableArray<OperationStep> Steps, string? Refusal) For(
        OperationRequest request, ClusterState state, IEnumerable<string>? heirs = null)
    {
        if (WhyMalformed(request) is { } malformed)
        {
            return ([], malformed);
        }

        string template = request.Units[0];
        var unavailable = new StopRule(state).AllUnavailable.Select(one => one.Instance.Unit).ToHashSet(StringComparer.Ordinal);
        var instances = state.Jobs.Values.Where(job => UnitName.Template(job.Name) == template).Select(Describe);
        bool hasTemplate = state.Jobs.ContainsKey(template) || request.Files.Any(file => file.Name == template);
        string[] withData = [.. heirs ?? [], .. FindFormer(template, state)];
        var plan = For(template, request.Count!.Value, [.. instances], hasTemplate, withData);
        var surplus = plan.Steps.Where(step => step.Action == StepAction.Destroy).Select(step => state.Jobs[step.Unit]);
        if (request.Count > 0 && surplus.FirstOrDefault(job => HoldsDeploymentBack(job, state)) is { } sick)
        {
            return ([], $"{sick.Name} is not healthy with its new file, and without it the deployment would go on to a healthy instance\n"
                + $"Wait for the end of the deployment, or abort it with {state.DeploymentOf(sick.Name)!.AbortHint}.");
        }

        return plan;

        ScaledInstance Describe(Job job) => new(
            job.Name,
            job.Requirements,
            IsLaunched: job.TargetState == TargetState.Launched,
            IsWorking: job.TargetState == TargetState.Launched && IsWorking(job),
            IsUnavailable: unavailable.Contains(job.Name),
            IsPrimary: Primaries.Is(state, new(job.Name)));

        bool IsWorking(Job job) => Readiness.IsPresumedHealthy(state, new(job.Name)) || RunningJobs.IsRunning(state, job, machineId: null);
    }

    /// <summary>
    /// Keeps healthy instances first, and then low numbers, so a healthy one goes only if all that stay are healthy. New numbers continue
    /// from the lowest one, because the numbers may be ports. The surplus goes first, because it may occupy machines.
    /// </summary>
    /// <param name="former">The destroyed instances with data. They come back in this order, before any new number.</param>
    public static (ImmutableArray<OperationStep> Steps, string? Refusal) For(
        string template, int count, IReadOnlyCollection<ScaledInstance> instances, bool hasTemplate, string[] former)
    {
        // An operation removes its extra instance, so that one neither counts nor has a free name.
        string[] extras = [.. instances.Where(one => one.Requirements.ExtraOf is not null).Select(one => one.Name)];
        var numbered = instances.Where(one => !extras.Contains(one.Name)).ToLookup(one => IsNumbered(one.Name));
        var ranked = numbered[true]
            .OrderBy(one => (!one.IsLaunched, !one.IsWorking, one.IsUnavailable, !one.IsPrimary, InstanceNumber.Of(one.Name)));
        string[] present = [.. ranked.Select(one => one.Name)];
        string[] known = [.. present, .. former.Where(IsNumbered)];
        long lowest = known.Min(InstanceNumber.Of) ?? 1;
        var free = Enumerable.Range(0, count + extras.Length).Select(step => InstanceNumber.NameOf(template, lowest + step)).Except(extras);
        string[] wanted = [.. known.Union(free).Take(count).OrderBy(InstanceNumber.Of)];

        // The last instance may hold the only copy of the unit file, so a count of 0 needs the template too.
        if (!hasTemplate && (count == 0 || count > present.Length))
        {
            string advice = $"Store it with {Hint.Of("submit", template)}.";
            return ([], $"the template {template} is neither in the cluster nor a local file\n{advice}");
        }

        if (ranked.Skip(count).LastOrDefault(one => one.Requirements.IsSticky) is { } sticky)
        {
            return ([], $"{sticky.Name} has {sticky.Requirements.StickySetting}, and would lose its machine\n"
                + "Choose the instances yourself with 'fleetctl destroy'.");
        }

        string[] started = [.. wanted.Except(ranked.Where(one => one.IsLaunched).Select(one => one.Name))];
        ImmutableArray<OperationStep> steps =
        [
            .. numbered[false].Select(one => OperationStep.Skip(one.Name, "it has no plain number")),
            .. Each(StepAction.Destroy, present.Skip(count).Reverse()),
            .. Each(StepAction.Create, wanted.Except(present)),
            .. Each(StepAction.Launch, started),
            .. Each(StepAction.Start, started),
            .. Each(StepAction.Check, wanted.Except(started)),
        ];
        return (steps, null);
    }

    private static IEnumerable<OperationStep> Each(string action, IEnumerable<string> units) =>
        units.Select(unit => new OperationStep(action, [unit]));

    /// <summary>An instance with leading zeros does not count, because <c>app@01</c> and <c>app@1</c> would have the same number.</summary>
    private static bool IsNumbered(string unit) => InstanceNumber.Of(unit) is not null && InstanceNumber.PaddingOf(unit) is null;

    private static bool HoldsDeploymentBack(Job job, ClusterState state)
    {
        bool isTested = state.DeploymentOf(job.Name) is { IsRestoring: false } deployment
            && deployment.Batch.Any(step => step.Unit == job.Name && step.To == job.Unit.Hash);
        bool isUp = state.StateOf(job, job.TargetMachine)?.State.Activity.IsUp() == true;
        return isTested && isUp && !Readiness.IsPresumedHealthy(state, new(job.Name));
    }

    /// <summary>Returns the destroyed instances that have left data: the newest data first, and then the low numbers.</summary>
    private static string[] FindFormer(string template, ClusterState state)
    {
        DataUse[] uses =
        [
            .. from record in state.Data.Records
               from use in record.Uses
               where UnitName.Template(use.Unit) == template && !state.Jobs.ContainsKey(use.Unit) && NeedsNumber(record, use)
               select use,
        ];
        var last = uses.Select(use => use.Time).DefaultIfEmpty().Max();
        return [.. uses.OrderBy(AgeOf).ThenBy(use => InstanceNumber.Of(use.Unit)).Select(use => use.Unit).Distinct()];

        // A use is still placed until the engine has seen that its unit is gone.
        long AgeOf(DataUse use) => use.IsPlaced ? -1 : (long)((last - use.Time) / _oneCommand);
    }

    /// <summary>An instance that is not sticky needs its number only if the name of its data has it.</summary>
    private static bool NeedsNumber(DataRecord record, DataUse use) => use.Standing != DataStanding.Older
        && (use.Role != DataRole.NonOwner || record.Name.Contains(UnitName.Instance(use.Unit), StringComparison.Ordinal));
}
