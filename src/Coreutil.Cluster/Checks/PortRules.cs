using Coreutil.Cluster.Removal;
using Coreutil.Core.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Cluster.Checks;

/// <summary>Judges the machines for <c>--private-ports</c>.</summary>
internal static class PortRules
{
    private const string Name = "filter";

    public static IEnumerable<ListedMachine> MachinesOf(ClusterFacts facts) =>
        facts.Machines.Where(machine => machine.Host is { } host ? !host.IsRemoved : machine.Running is not null);

    /// <summary>Returns why the setting would leave a port of this machine open, or would shut the machine out. Null if it works.</summary>
    public static string? FindProblem(ListedMachine machine, PrivatePorts setting)
    {
        if (machine.Running is not { LeavesWith: null } running)
        {
            return $"{machine.Label} does not answer: start its fleetd, or remove the machine";
        }

        if (running.FilterObstacle is { } obstacle)
        {
            return $"{machine.Label} cannot filter: {obstacle}";
        }

        return running.PortFilter?.Source is { } source && !setting.Allows(source)
            ? $"{machine.Label} calls the others from {source}: add that to --private-ports-allow"
            : null;
    }

    /// <param name="addresses">Those of this machine, with that of the roster first.</param>
    public static CheckResult[] Check(ClusterFacts facts, string[] addresses, string applet)
    {
        if (facts.Roster.PrivatePorts is not { IsOn: true } setting)
        {
            // Most programs listen on all addresses.
            bool hasPorts = facts.Registry.Jobs.Values.Any(job => job.Requirements.Service.EndpointPort is not null);
            string? open = (hasPorts ? addresses : addresses[..1]).FirstOrDefault(PublicAddress.Is);
            string text = $"each Port= is open on the public address {open}: give --private-ports to 'coreutil {applet}' on a member";
            return open is null ? [] : [Advise(text)];
        }

        var results = new List<CheckResult>();
        foreach (var machine in MachinesOf(facts).Where(machine => machine.Running is { LeavesWith: null }))
        {
            if ((FindProblem(machine, setting) ?? FindDelay(machine, setting)) is { } problem)
            {
                results.Add(new(Name, Level.Warning, problem));
            }
        }

        return [.. results.DefaultIfEmpty(new(Name, Level.Ok, $"{setting}")), .. FindGaps(facts).Select(Advise)];
    }

    /// <summary>Returns a warning for each service whose port the filter closes only after its start, or not at all.</summary>
    public static IEnumerable<string> FindGaps(ClusterFacts facts)
    {
        var loaded = facts.Registry.Jobs.Values.Where(job => job.TargetState != TargetState.Inactive);
        return loaded.Select(job => UnitPort.FindGap(job) ?? UnitPort.FindPublished(job)).OfType<string>().Distinct();
    }

    public static string? FindDelay(ListedMachine machine, PrivatePorts setting) => machine.Running?.PortFilter?.Applied == setting.Mark
        ? null
        : $"{machine.Label} has not applied the setting of --private-ports: see the log of its fleetd";

    private static CheckResult Advise(string text) => new(Name, Level.Warning, text) { IsAdvice = true };
}
