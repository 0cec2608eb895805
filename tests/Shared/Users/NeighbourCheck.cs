namespace Coreutil.Tests.Shared.Users;

/// <summary>A command for one application changes no unit of the other, and does not claim its route.</summary>
internal static class NeighbourCheck
{
    public static IEnumerable<string> Judge(Step step)
    {
        foreach (string host in EndpointCheck.Hosts)
        {
            var owners = step.After.Units.Where(unit => unit.Desired != "inactive" && unit.Text.Has(host));
            if (owners.DistinctBy(unit => unit.Tag.App).Count() > 1)
            {
                yield return $"route: both applications have {host}";
            }
        }

        if (step.Order.App is not { } app || step.Parts.Any(part => part.Order.App != app))
        {
            yield break;
        }

        foreach (var unit in step.Before.Units.Concat(step.After.Units).Where(unit => unit.Tag.App != app && !IsExtra(unit)))
        {
            if (Essence(step.Before.Find(unit.Name)) != Essence(step.After.Find(unit.Name)))
            {
                yield return $"neighbour: {unit.Name} has changed";
            }
        }

        // A drain goes on in the background as soon as its units can move.
        foreach (var start in step.Stopped.Where(start => start.Tag.App != app && step.Before.TakesUnits(start.Machine)))
        {
            bool hasMoved = step.Before.Undrained.Contains(start.Serial) && step.After.Find(start.Unit)?.Machine != start.Machine;
            if (step.Before.Find(start.Unit) is { } unit && !IsExtra(unit) && !hasMoved)
            {
                yield return $"neighbour: {start} has stopped";
            }
        }
    }

    private static bool IsExtra(ListedUnit unit) => unit.Text.Has("X-Surge");

    private static ListedUnit? Essence(ListedUnit? unit) => unit is null ? null : unit with { Machine = null };
}
