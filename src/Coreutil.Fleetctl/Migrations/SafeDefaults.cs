using Coreutil.Core.Releases;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleetctl.Migrations;

/// <summary>Tells the owner of a cluster of 0.7.0 what the defaults of 0.8.0 will do there.</summary>
public static class SafeDefaults
{
    private const string Fence = "stops on a machine that is cut off, before it starts elsewhere; Surge=true lets it run on";

    private const string Strict = "becomes strict where it runs, so it waits for that machine; Sticky=false lets it start empty elsewhere";

    private static readonly Version _first = new(0, 8);

    /// <summary>True if the release has these defaults, and so also the option <c>--network</c>.</summary>
    public static bool AreIn(string version) => ReleaseRule.ReleaseOf(version) >= _first;

    /// <param name="snapshot">Null if the caller cannot read the cluster's units.</param>
    public static IEnumerable<string> Describe(RegistrySnapshot? snapshot)
    {
        yield return $"the upgrade to {_first} restarts no unit. Its defaults will do this:";
        if (snapshot is null)
        {
            yield return $"- a deployed single service without Port= {Fence}. The first member names them before it restarts";
        }
        else if (Names(FenceRule.ListFenced(snapshot)) is { Length: > 0 } fenced)
        {
            yield return $"- each of these units {Fence}: {fenced}";
        }

        if (snapshot is null)
        {
            yield return $"- a deployed unit that writes data {Strict}";
        }
        else if (Names(DeployedUnits.Foresee(snapshot).Jobs.Values.Where(BecomesStrict).Select(job => job.Name)) is { Length: > 0 } strict)
        {
            yield return $"- each of these units writes data, and {Strict}: {strict}";
        }

        yield return "- a deployed unit keeps its access to etcd until its file changes, and then writes only below its Keys=";
        yield return "- such a changed unit cannot read fleet's keys, and no program without root or a login can change an Announce= key";
        yield return "- the socket serves no dashboard: run 'fleetctl dashboard' in place of ssh -L";
        yield return "- journals show *** for a unit's secrets, and a worker reads only those of its own units";
        yield return "- present workers and tokens keep their rights, and a new token gives secrets only with --app";
        yield return "- a new or changed file with a known harm is refused, with the line to add; stored ones fail over and roll back";
        if (Names(snapshot?.Jobs.Values.Where(HasBarePort).Select(job => job.Service) ?? []) is { Length: > 0 } bare)
        {
            yield return $"- the next file of each of these needs an address in PublishPort=: {bare}";
        }
    }

    /// <summary>Names the services whose clients the owner must think of before the ports close.</summary>
    public static string NameServicesWithPorts(RegistrySnapshot snapshot) =>
        Names(snapshot.Jobs.Values.Where(job => job.Requirements.Service.EndpointPort is not null).Select(job => job.Service));

    private static bool BecomesStrict(Job job) =>
        job.Requirements.IsStrict && !UnitText.ReadRequirements(job.Name, UnitText.Read(job.Unit.Text)).IsStrict;

    private static bool HasBarePort(Job job) => job.Application.Container?.BarePorts.Any() == true;

    private static string Names(IEnumerable<string> units) => string.Join(", ", units.Distinct());
}
