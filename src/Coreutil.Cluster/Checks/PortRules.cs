using Coreutil.Cluster.Removal;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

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

    public static CheckResult[] Check(ClusterFacts facts, string applet) =>
        [.. CheckFilter(facts), .. FindOpenChoices(facts.Registry, $"'coreutil {applet}' on a member").Select(Advise)];

    /// <summary>Describes each service whose port the filter closes only after its start, or not at all.</summary>
    public static IEnumerable<string> FindGaps(ClusterFacts facts)
    {
        var loaded = facts.Registry.Jobs.Values.Where(job => job.TargetState != TargetState.Inactive);
        return loaded.Select(job => UnitPort.FindGap(job) ?? UnitPort.FindPublished(job)).OfType<string>().Distinct();
    }

    public static string? FindDelay(ListedMachine machine, PrivatePorts setting) => machine.Running?.PortFilter?.Applied == setting.Mark
        ? null
        : $"{machine.Label} has not applied the setting of --private-ports: see the log of its fleetd";

    private static IEnumerable<string> FindOpenChoices(RegistrySnapshot registry, string command)
    {
        if (OpenChoices.HasOpenPorts(registry))
        {
            yield return $"{OpenChoices.OfPorts}: give --private-ports or --private-ports=false to {command}";
        }

        if (OpenChoices.FindPublicAddresses(registry) is [_, ..] addresses)
        {
            yield return $"{OpenChoices.DescribePublic(addresses)}: "
                + $"move them to a private network, or give --network {PublicNetworks.Around(addresses)} to {command}";
        }
    }

    private static CheckResult[] CheckFilter(ClusterFacts facts)
    {
        if (facts.Roster.PrivatePorts is not { IsOn: true } setting)
        {
            return [];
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

    private static CheckResult Advise(string text) => new(Name, Level.Warning, text) { IsAdvice = true };
}
