using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Settings;
using Coreutil.Fleetctl.Migrations;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Fleetctl.Setup;

/// <summary>
/// Finds the faults that show before the first change, and the order of the hosts. The plan follows from the hosts alone, so a repeated
/// command continues. <c>install.sh</c> and <c>coreutil setup</c> still judge each step.
/// </summary>
/// <param name="Options">The options for <c>coreutil setup</c>.</param>
internal sealed record SetupPlan(HostSurvey[] Hosts, Release? Release, IPNetwork? Network, PassedOptions Options)
{
    public static string[] SurveyedPrograms => ["tar", "gzip", "nft", "restic", "docker", "podman", .. PackageManagers.Programs];

    /// <summary>The user allows a release that is older than that of a host.</summary>
    public bool MayDowngrade { get; init; }

    /// <summary>
    /// The present machines come first, so that no older release admits a new one. A member that is down precedes the healthy ones,
    /// whose restart could cost the quorum.
    /// </summary>
    public HostSurvey[] Order { get; } = [.. Hosts.OrderBy(host => (!host.IsInCluster, host.IsWorker, host.ReadsCluster))];

    public AddressPlan Addresses => new(this);

    public bool HasExternalEtcd => Options.ValueOf("--etcd") is not null || Hosts.Any(host => host.HasExternalEtcd);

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

    /// <summary>True for each new host but the first of all, which begins the cluster.</summary>
    public bool Joins(HostSurvey host) => !host.IsInCluster && host != Order[0];

    /// <summary>Returns the release that the host has after the command, or null if it has none.</summary>
    public Version? VersionOf(HostSurvey host) => Release?.Version ?? host.Version;

    public bool HasSafeDefaults(HostSurvey host) => SafeDefaults.AreIn($"{VersionOf(host)}");

    public bool GoesBack(HostSurvey host) => VersionOf(host) < host.Version;

    /// <summary>Returns the archive to install on the host, or null if it has that one already or the command has no release.</summary>
    public Archive? FindUpload(HostSurvey host) =>
        Release?.FindArchive(host) is { } archive && archive.Sum != host.InstalledArchive ? archive : null;

    /// <summary>Returns the ingress that the host has after the command. An invalid value gives none, and is reported elsewhere.</summary>
    public IngressConfig IngressOf(HostSurvey host)
    {
        var options = OptionsOf(host);
        var values = new Dictionary<string, string>
        {
            ["ingress"] = options.IsOn("--ingress") is { } isOn ? $"{isOn}" : host.IngressSetting,
            ["ingress_ports"] = options.ValueOf("--ingress-ports") ?? host.IngressPortsSetting,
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
        .. new HostRules(this).Examine(),
        .. Addresses.Examine(),
        .. new OptionRules(this).Examine(),
        .. new FirewallRules(this).Examine(),
        .. new PackageRules(this).Examine(),
    ];
}
