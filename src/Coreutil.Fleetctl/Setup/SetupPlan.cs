using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Fleetctl.Setup;

/// <summary>
/// Finds the faults that show before the first change, and the order of the hosts. The plan follows from the hosts alone, so a repeated
/// command continues. <c>install.sh</c> and <c>coreutil setup</c> still judge each step.
/// </summary>
/// <param name="Options">The options for <c>coreutil setup</c>.</param>
internal sealed record SetupPlan(HostSurvey[] Hosts, Release? Release, IPNetwork? Network, PassedOptions Options)
{
    /// <summary>The first release with <c>coreutil setup --rolling</c>.</summary>
    private static readonly Version _oldest = new(0, 6, 0);

    public static string[] SurveyedPrograms => ["tar", "gzip", "nft", "restic", "docker", "podman", .. PackageManagers.Programs];

    /// <summary>The user allows a release that is older than that of a host.</summary>
    public bool MayDowngrade { get; init; }

    /// <summary>
    /// The present machines come first, so that no older release admits a new one. A member that is down precedes the healthy ones,
    /// whose restart could cost the quorum.
    /// </summary>
    public HostSurvey[] Order { get; } = [.. Hosts.OrderBy(host => (!host.IsInCluster, host.IsWorker, host.Machines.Any()))];

    public AddressPlan Addresses => new(this);

    public bool HasExternalEtcd => Options.ValueOf("--etcd") is not null || Hosts.Any(host => host.Has("external-etcd"));

    private HostSurvey? Witness => Array.Find(Hosts, host => host is { IsInCluster: true, IsWorker: false } && host.Machines.Any());

    /// <summary>
    /// Most options are only for members, so workers get theirs from a command of their own. Fencing protects only if all have it.
    /// </summary>
    public PassedOptions OptionsOf(HostSurvey host)
    {
        if (!host.IsWorker || Hosts.All(other => other.IsWorker))
        {
            return Options;
        }

        return Options.IsOn("--fence") is { } isOn ? new(isOn ? "--fence" : "--fence=false") : new();
    }

    public bool Joins(HostSurvey host) => !host.IsInCluster && host != Order[0];

    /// <summary>Returns the release that the host has after the command, or null if it has none.</summary>
    public Version? VersionOf(HostSurvey host) => Release?.Version ?? host.Version;

    public bool GoesBack(HostSurvey host) => VersionOf(host) < host.Version;

    public (string Path, string Sum)? FindUpload(HostSurvey host) =>
        Release?.FindArchive(host) is { } archive && archive.Sum != host["archive"] ? archive : null;

    /// <summary>Returns the ingress that the host has after the command. An invalid value gives none, and is reported elsewhere.</summary>
    public IngressConfig IngressOf(HostSurvey host)
    {
        var options = OptionsOf(host);
        var values = new Dictionary<string, string>
        {
            ["ingress"] = options.IsOn("--ingress") is { } isOn ? $"{isOn}" : host.All("FLEET_INGRESS").LastOrDefault("false"),
            ["ingress_ports"] = options.ValueOf("--ingress-ports") ?? host.All("FLEET_INGRESS_PORTS").LastOrDefault("80,443"),
        };
        try
        {
            return IngressConfig.Of(values);
        }
        catch (FleetStartException)
        {
            return new();
        }
    }

    /// <summary>Returns the network of the command if it has the address, and otherwise the address.</summary>
    public string WidenToNetwork(string address) =>
        Network is { } network && network.Contains(IPAddress.Parse(address)) ? $"{network}" : address;

    /// <summary>Describes a mistake in the options. A host with a later release may know an option that this one lacks.</summary>
    public string? FindWrongOption() =>
        Hosts.Any(host => VersionOf(host) > Version.Parse(ProgramVersion.Current)) ? null : Options.FindError();

    public Finding[] Examine() =>
    [
        .. Hosts.SelectMany(FindFaults),
        .. Addresses.Examine(),
        .. new OptionRules(this).Examine(),
        .. new FirewallRules(this).Examine(),
        .. new PackageRules(this).Examine(),
    ];

    private IEnumerable<Finding> FindFaults(HostSurvey host)
    {
        string?[] faults = [WhyNoProgram(host), WhyNotInCluster(host), .. host.All("obstacle")];
        return faults.OfType<string>().Select(fault => new Finding(host, fault, IsFault: true));
    }

    private string? WhyNoProgram(HostSurvey host)
    {
        if (!host.Has("systemd"))
        {
            return "it does not run systemd: 'coreutil node' works without it";
        }

        var wanted = VersionOf(host);
        if (GoesBack(host) && !MayDowngrade)
        {
            return $"it has coreutil {host.Version}, and {wanted} would be a downgrade: give --release a newer one, or add --downgrade";
        }

        if (wanted is null || wanted < _oldest)
        {
            return $"it needs coreutil {_oldest} or later: name the directory of such a release with --release";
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
            return $"it has the machine ID of {twin.Name}: name a host once, or give a copy its own /etc/machine-id and reboot it";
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
            return $"it belongs to another cluster than {first.Name}: name the hosts of one cluster";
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

        if (host.Has("etcd-data") && host["stage"] != "Joining" && Options.ValueOf("--etcd") is null)
        {
            return "it has the data of an etcd that 'coreutil setup' has not made: run that there first, or move /var/lib/etcd away";
        }

        var former = Witness?.Machines.FirstOrDefault(machine => host.Addresses.Contains(machine.Address) && !host.HasId(machine.Id));
        return former?.Id is { } id
            ? $"the cluster has another machine at its address. If the host was reinstalled, run 'coreutil setup remove {id}' "
                + $"on {Witness!.Name}"
            : null;
    }
}
