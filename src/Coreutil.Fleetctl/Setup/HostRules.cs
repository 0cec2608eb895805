using Coreutil.Core.CommandLine;
using Coreutil.Core.Releases;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Finds the hosts that cannot run the release, or cannot have their place in the cluster.</summary>
internal sealed class HostRules(SetupPlan plan)
{
    private readonly HostSurvey[] _hosts = plan.Hosts;

    /// <summary>The member whose list of machines says who belongs to the cluster. Null if no member has answered with one.</summary>
    private readonly HostSurvey? _witness = Array.Find(plan.Hosts, host => host.IsPresentMember && host.ReadsCluster);

    public IEnumerable<Finding> Examine() => _hosts.SelectMany(FindFaults);

    private IEnumerable<Finding> FindFaults(HostSurvey host)
    {
        string?[] faults = [WhyNoProgram(host) ?? WhyNotBesideOthers(host), WhyNotInCluster(host), .. host.DowngradeObstacles];
        return faults.OfType<string>().Select(fault => new Finding(host, fault, IsFault: true));
    }

    private string? WhyNoProgram(HostSurvey host)
    {
        if (!host.HasSystemd)
        {
            return "it does not run systemd: 'coreutil node' works without it";
        }

        var wanted = plan.VersionOf(host);
        if (plan.GoesBack(host) && !plan.MayDowngrade)
        {
            return $"it has coreutil {host.Version}, and {wanted} would be a downgrade: give --release a newer one, or add --downgrade";
        }

        if (plan.GoesBack(host) && host.Has("package"))
        {
            return $"it has the Debian package: run 'coreutil setup downgrade {wanted}' there, install the earlier package, "
                + "and run 'coreutil setup --rolling'";
        }

        if (wanted is null)
        {
            return "it has no coreutil: name the directory of a release with --release";
        }

        if (wanted < ReleaseRule.Before(Version.Parse(ProgramVersion.Current)))
        {
            return $"coreutil {wanted} is too old for fleetctl {ProgramVersion.Current}: "
                + "use the fleetctl of that release, or name a later one with --release";
        }

        if (plan.Release is not { } release)
        {
            return null;
        }

        if (release.FindArchive(host) is null)
        {
            return $"{release.Source.Location} lacks the archive for {host.Processor}, or its checksum: see './build.sh package --arch'";
        }

        return null;
    }

    /// <summary>Only the first host is judged, because each further one finds its release running.</summary>
    private string? WhyNotBesideOthers(HostSurvey host)
    {
        if (host != plan.Order[0] || _witness is null)
        {
            return null;
        }

        var others = _witness.RunningReleases.Where(running => running.Name != host.OwnAddress);
        return ReleaseRule.FindObstacle($"{plan.VersionOf(host)}", others);
    }

    private string? WhyNotInCluster(HostSurvey host)
    {
        var earlier = _hosts.TakeWhile(other => other != host);
        if (earlier.FirstOrDefault(other => other.MachineId == host.MachineId) is { } twin)
        {
            return $"it has the machine ID of {twin.Name}: name a host once, or give a copy its own /etc/machine-id and reboot it";
        }

        return host.IsInCluster ? WhyNotThisCluster(host) : WhyCannotEnter(host);
    }

    private string? WhyNotThisCluster(HostSurvey host)
    {
        if (host.HasLeftCluster)
        {
            return "it was removed from its cluster: leave it out, or let it join with 'coreutil setup --join' and --force";
        }

        // A restored cluster has the CA of its original, so only its list of machines tells the two apart.
        var first = _witness ?? _hosts.First(other => other.IsInCluster);
        bool isUnlisted = _witness is not null && host != _witness && !_witness.Machines.Any(machine => host.HasId(machine.Id));
        if (host.ClusterId != first.ClusterId || isUnlisted)
        {
            return $"it belongs to another cluster than {first.Name}: name the hosts of one cluster";
        }

        if (host.IsWorker && host.HasCaKey)
        {
            return "it is a member: name it without --worker";
        }

        if (!host.IsWorker && !host.HasCaKey)
        {
            return "it is a worker: name it with --worker";
        }

        return null;
    }

    private string? WhyCannotEnter(HostSurvey host)
    {
        bool hasCluster = _hosts.Any(other => other.IsInCluster || other.IsJoining);
        if (hasCluster && !_hosts.Any(other => other.IsPresentMember))
        {
            return "a cluster exists, but none of these hosts is its member: name a member too";
        }

        if (_hosts.All(other => other.IsWorker))
        {
            return "a worker joins through a member: name one that answers";
        }

        if (host.HasEtcdData && !host.IsJoining && plan.Options.ValueOf("--etcd") is null)
        {
            return "it has the data of an etcd that 'coreutil setup' has not made: run that there first, or move /var/lib/etcd away";
        }

        var former = _witness?.Machines.FirstOrDefault(machine => host.Addresses.Contains(machine.Address) && !host.HasId(machine.Id));
        if (former?.Id is { } id)
        {
            return $"the cluster has another machine at its address. If the host was reinstalled, run 'coreutil setup remove {id}' "
                + $"on {_witness!.Name}";
        }

        return null;
    }
}
