using System.Net;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleetctl.Setup;

/// <summary>
/// Finds the faults that show before the first change, and the order of the hosts. The plan follows from the hosts alone, so a repeated
/// command continues. <c>install.sh</c> and <c>coreutil setup</c> still judge each step.
/// </summary>
/// <param name="Options">The options for <c>coreutil setup</c>.</param>
internal sealed record SetupPlan(HostSurvey[] Hosts, Release? Release, IPNetwork? Network, string[] Options)
{
    /// <summary>The first release with <c>coreutil setup --rolling</c>.</summary>
    private static readonly Version _oldest = new(0, 6, 0);

    public static string[] SurveyedPrograms => ["tar", "gzip", "nft", "restic", "docker", "podman", .. PackageManagers.Programs];

    /// <summary>
    /// The present machines come first, so that no older release admits a new one. A member that is down precedes the healthy ones,
    /// whose restart could cost the quorum.
    /// </summary>
    public HostSurvey[] Order => [.. Hosts.OrderBy(host => (!host.IsInCluster, host.IsWorker, host.Machines.Any()))];

    private HostSurvey? Witness => Array.Find(Hosts, host => host is { IsInCluster: true, IsWorker: false } && host.Machines.Any());

    /// <summary>Returns the value of a given option, which is the next word for a switch. Null: it is not given.</summary>
    public string? ValueOf(string option)
    {
        string[] words = [.. Options.SelectMany(word => word.StartsWith('-') ? word.Split('=', 2) : [word]), ""];
        return Array.LastIndexOf(words, option) is >= 0 and var index ? words[index + 1] : null;
    }

    /// <summary>Most options are only for members, so workers get theirs from a command of their own.</summary>
    public string[] OptionsOf(HostSurvey host) => host.IsWorker && Hosts.Any(other => !other.IsWorker) ? [] : Options;

    public bool Joins(HostSurvey host) => !host.IsInCluster && host != Order[0];

    public (string Path, string Sum)? FindUpload(HostSurvey host) =>
        Release?.FindArchive(host) is { } archive && archive.Sum != host["archive"] ? archive : null;

    public IEnumerable<string> FindFaults() =>
        from host in Hosts
        from fault in new[] { WhyNoProgram(host), WhyNotInCluster(host), AdviseOnPackages(host, FindNeededPackages(host)) }
        where fault is not null
        select $"{host.Host.Name}: {fault}";

    public IEnumerable<string> FindWarnings() =>
        from host in Hosts.Where(one => !one.IsInCluster)
        let engine = host.Has("apt-get") ? "docker.io" : "podman"
        let hasEngine = host.Has("docker") || host.Has("podman")
        let advice = AdviseOnPackages(host, [hasEngine ? null : engine, host.Has("restic") ? null : "restic"])
        where advice is not null
        select $"{host.Host.Name}: for containers and backups, {advice}";

    private static string? AdviseOnPackages(HostSurvey host, string?[] packages)
    {
        string? manager = Array.Find(PackageManagers.Programs, host.Has);
        string missing = string.Join(' ', packages.OfType<string>());
        return missing.Length == 0 ? null : $"it lacks packages: {PackageManagers.Advise(manager, missing)}";
    }

    private string?[] FindNeededPackages(HostSurvey host) =>
    [
        .. ((string[])["tar", "gzip"]).Where(program => Release is not null && !host.Has(program)),
        ValueOf("--private-ports") is null or "false" || host.Has("nft") ? null : "nftables",
        ValueOf("--backup") is null or "" || host.IsWorker || host.Has("restic") ? null : "restic",
    ];

    private string? WhyNoProgram(HostSurvey host)
    {
        if (!host.Has("systemd"))
        {
            return "it does not run systemd: 'coreutil node' works without it";
        }

        var wanted = Release?.Version ?? host.Version;
        if (wanted < host.Version)
        {
            return $"it has coreutil {host.Version}, and {wanted} would be a downgrade: give --release a newer one";
        }

        if (wanted is null || wanted < _oldest)
        {
            return $"it needs coreutil {_oldest} or later: name such a directory with --release";
        }

        if (Release is not null && host.Has("package"))
        {
            return "it has coreutil's Debian package: upgrade that with apt, and leave out --release";
        }

        return Release is not null && Release.FindArchive(host) is null
            ? $"{Release.Location} lacks the archive for {host["processor"]}, or its checksum: see './build.sh package --arch'"
            : null;
    }

    private string? WhyNotInCluster(HostSurvey host)
    {
        if (Hosts.TakeWhile(other => other != host).FirstOrDefault(other => other["id"] == host["id"]) is { } twin)
        {
            return $"it has the machine ID of {twin.Host.Name}: name a host once, or give a copy its own /etc/machine-id and reboot it";
        }

        return host.IsInCluster ? WhyForeign(host) : WhyNoEntry(host);
    }

    /// <summary>A restored cluster has the CA of its original, so only its list tells the two apart.</summary>
    private string? WhyForeign(HostSurvey host)
    {
        if (host["stage"] is "Left" or "Removed")
        {
            return "it was removed from its cluster: leave it out, or let it join with 'coreutil setup --join' and --force";
        }

        var first = Witness ?? Hosts.First(other => other.IsInCluster);
        bool isUnlisted = Witness is not null && host != Witness && !Witness.Machines.Any(machine => host.HasId(machine.Id));
        if (host["cluster"] != first["cluster"] || isUnlisted)
        {
            return $"it belongs to another cluster than {first.Host.Name}: name the hosts of one cluster";
        }

        return (host.IsWorker, host.Has("ca-key")) switch
        {
            (true, true) => "it is a member: name it without --worker",
            (false, false) => "it is a worker: name it with --worker",
            _ => null,
        };
    }

    private string? WhyNoEntry(HostSurvey host)
    {
        bool hasInviter = Hosts.Any(other => other is { IsInCluster: true, IsWorker: false });
        if (!hasInviter && Hosts.Any(other => other.IsInCluster || other["stage"] == "Joining"))
        {
            return "a cluster exists, but none of these hosts is its member: name a member too";
        }

        if (Hosts.All(other => other.IsWorker))
        {
            return "a worker joins through a member: name one that answers";
        }

        if (host.Has("etcd-data") && host["stage"] != "Joining" && ValueOf("--etcd") is null)
        {
            return "it has the data of an etcd that 'coreutil setup' has not made: run that there first, or move /var/lib/etcd away";
        }

        var former = Witness?.Machines.FirstOrDefault(machine => host.Addresses.Contains(machine.Address) && !host.HasId(machine.Id));
        if (former?.Id is { } id)
        {
            return $"the cluster has another machine at its address. If the host was reinstalled, run 'coreutil setup remove {id}' "
                + $"on {Witness!.Host.Name}";
        }

        return Network is { } network && host.AddressIn(network) is null ? $"it has no address in {network}: correct --network" : null;
    }
}
