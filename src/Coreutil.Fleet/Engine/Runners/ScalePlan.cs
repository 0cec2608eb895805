using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>What a scale needs to know of an instance.</summary>
/// <param name="IsWorking">It is healthy, or lacks only the first answer of its check.</param>
/// <param name="IsUnavailable">It is not healthy, or an operation is about to stop it.</param>
public sealed record ScaledInstance(string Name, XFleetRequirements Requirements, bool IsLaunched, bool IsWorking, bool IsUnavailable);

/// <summary>Plans the steps that give a template a number of numbered instances.</summary>
public static class ScalePlan
{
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
        var ranked = numbered[true].OrderBy(one => (!one.IsLaunched, !one.IsWorking, one.IsUnavailable, InstanceNumber.Of(one.Name)));
        string[] present = [.. ranked.Select(one => one.Name)];
        string[] known = [.. present, .. former.Where(IsNumbered)];
        long lowest = known.Min(InstanceNumber.Of) ?? 1;
        var free = Enumerable.Range(0, count + extras.Length).Select(step => InstanceNumber.NameOf(template, lowest + step)).Except(extras);
        string[] wanted = [.. known.Union(free).Take(count).OrderBy(InstanceNumber.Of)];

        // The last instance may hold the only copy of the unit file, so a count of 0 needs the template too.
        if (!hasTemplate && (count == 0 || count > present.Length))
        {
            return ([], $"the template {template} is neither in the cluster nor a local file\nStore it with 'fleetctl submit {template}'.");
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
}
