using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl;

/// <summary>The changes that give a template a number of numbered instances.</summary>
/// <param name="Wanted">The instances that must run.</param>
/// <param name="Surplus">The instances to destroy.</param>
/// <param name="Others">The instances that are no numbers. They are neither counted nor changed.</param>
internal sealed record ScalePlan(ImmutableArray<string> Wanted, ImmutableArray<string> Surplus, ImmutableArray<string> Others)
{
    /// <summary>
    /// Keeps healthy instances first, and then low numbers, so a healthy one goes only if all that stay are healthy. New numbers continue
    /// from the lowest one, because the numbers may be ports.
    /// </summary>
    /// <param name="unavailable">The units that are not healthy, or that an operation is about to stop.</param>
    public static ScalePlan For(
        string template, int count, IEnumerable<UnitEntry> units, IEnumerable<UnitStateEntry> states, IReadOnlySet<string> unavailable)
    {
        // A fleetd that has just started publishes its units before their first checks, so these rank above units that are known to fail.
        var working = states.Where(state => state is { Activity: Activity.Active, Trouble: null or HttpChecks.Unanswered })
            .Select(state => state.Name).ToHashSet();
        var all = units.Where(unit => UnitName.Template(unit.Name) == template).ToArray();

        // A deployment removes its extra instance, so that one neither counts nor has a free name.
        string[] extras = [.. all.Where(IsExtra).Select(unit => unit.Name)];
        var instances = all.Where(unit => !extras.Contains(unit.Name)).ToLookup(IsNumbered);
        string[] ranked =
        [
            .. instances[true].OrderBy(unit => unit.DesiredState != "launched").ThenBy(unit => !working.Contains(unit.Name))
                .ThenBy(unit => unavailable.Contains(unit.Name)).ThenBy(unit => InstanceNumber.Of(unit.Name)).Select(unit => unit.Name),
        ];
        long lowest = ranked.Min(InstanceNumber.Of) ?? 1;
        var free = Enumerable.Range(0, count + extras.Length).Select(step => InstanceNumber.NameOf(template, lowest + step)).Except(extras);
        var wanted = ranked.Union(free).Take(count).OrderBy(InstanceNumber.Of);
        return new([.. wanted], [.. ranked.Skip(count).Reverse()], [.. instances[false].Select(unit => unit.Name)]);
    }

    private static bool IsExtra(UnitEntry unit) => XFleetRequirements.Read(unit.Name, unit.File).ExtraOf is not null;

    /// <summary>An instance with leading zeros does not count, because <c>app@01</c> and <c>app@1</c> would have the same number.</summary>
    private static bool IsNumbered(UnitEntry unit) =>
        InstanceNumber.Of(unit.Name) is not null && InstanceNumber.PaddingOf(unit.Name) is null;
}
