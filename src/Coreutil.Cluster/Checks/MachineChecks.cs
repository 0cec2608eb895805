using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Checks;

/// <summary>Examines this machine and its ways to the others, and leaves nothing behind.</summary>
/// <param name="storeDirectory">The data directory of etcd.</param>
/// <param name="fleet">The settings of fleetd, with the machine's ID.</param>
public sealed class MachineChecks(ClusterPlace place, string storeDirectory, FleetConfig fleet, TimeProvider time)
{
    public bool HasSystemd { get; init; }

    /// <exception cref="JoinException">The machine is not prepared.</exception>
    public async Task<CheckResult[]> RunAsync(CancellationToken cancel)
    {
        using var store = new ClusterStore(place.Files, place.StoreSocket, time);
        using var calls = new MemberCalls(place.Files);
        var others = await Task.WhenAll([CheckClusterAsync(store, cancel), .. calls.Members.Select(one => AskAsync(calls, one, cancel))]);
        return
        [
            .. OfIdentity(place.Files.Roster!, fleet.MachineId!, place.Applet),
            .. others.SelectMany(results => results),
            .. ListDirectories(storeDirectory, fleet).Select(directory => TryWrite(directory) ?? OfSpace(directory)),
            await TryProgramAsync(cancel),
            .. OfSideFeatures(fleet),
            await CheckEngineAsync(new(fleet), cancel),
            .. store.Own.IsWorker ? [] : (CheckResult[])[CheckRules.OfBackup(ReadBackupAge(), place.Applet)],
        ];
    }

    internal static CheckResult[] OfIdentity(RosterFile file, string machineId, string applet) =>
        [OfAddress(file, applet), CheckRules.OfMachineId(file.Own.Id, machineId)];

    internal static CheckResult OfAddress(RosterFile file, string applet)
    {
        var address = IPAddress.Parse(file.Own.Address);
        return CheckRules.OfAddress(address, LocalAddress.Has(address), file.IsAddressLocal, applet);
    }

    /// <summary>A directory that does not exist yet is judged by the one in which it will be made.</summary>
    internal static CheckResult[] OfDirectories(string storeDirectory, FleetConfig fleet) =>
        [.. ListDirectories(storeDirectory, fleet).Select(OfSpace), OfMount(fleet)];

    /// <summary>Finds the stored settings that fleetd can only warn of.</summary>
    internal static IEnumerable<CheckResult> OfSideFeatures(FleetConfig fleet)
    {
        if (fleet.MetricsListen is { } metrics && !LocalAddress.Has(metrics.Address))
        {
            yield return new(
                "metrics", Level.Warning, $"no metrics are served, because this machine lacks {metrics.Address}: give --metrics");
        }

        if (fleet.SocketGroup is { } group && new UserDatabase().TryFindGroup(group) is null)
        {
            yield return new(
                "group", Level.Warning, $"only root can use fleetctl, because the group {group} is gone: add it, or give --group");
        }
    }

    /// <summary>Only a unit that names such a path fails, and admission warns of that one. So this is advice.</summary>
    internal static CheckResult[] OfPaths(ImmutableArray<string> lacking)
    {
        string names = string.Join(", ", lacking.Select(Path.GetFileName));
        string text = $"/usr/bin lacks coreutil's {names}, so put the binary's directory first in your shell's PATH. "
            + $"If a unit calls one in /usr/bin, {ProgramLinks.Remedy}";
        return lacking.IsEmpty ? [] : [new("paths", Level.Warning, text) { IsAdvice = true }];
    }

    /// <summary>Any machine may have to take restored data. A cluster without backups needs no restic.</summary>
    internal static IEnumerable<CheckResult> OfRestic(RegistrySnapshot registry)
    {
        bool hasUnits = registry.Jobs.Values.Any(job => job.Application.Backup is not null);
        var needing = registry.Machines.Values.Where(machine => hasUnits || (machine.IsMember && registry.ClusterBackupSecret is not null));
        foreach (var machine in needing.Where(machine => !machine.HasRestic))
        {
            yield return new("restic", Level.Warning, $"{machine.PublicIp} cannot make backups: {machine.ResticAdvice}");
        }
    }

    /// <summary>fleetd tries <c>Connect=</c> from each container. Before the first one, only ufw's rules can tell.</summary>
    internal static IEnumerable<CheckResult> OfFirewall(MachineState own, HostFirewall firewall)
    {
        foreach (var (unit, text) in own.Vitals.BlockedConnections)
        {
            yield return new("firewall", Level.Critical, $"{unit} {text}");
        }

        if (own is { Vitals.BlockedConnections: [], ContainerEngine: { } engine } && firewall.Ufw.LacksRuleFor(HostFirewall.Addresses))
        {
            string advice = firewall.Advise(engine == ContainerEngine.Docker ? "docker0" : "podman0");
            yield return new("firewall", Level.Warning, $"ufw has no rule for the Connect= of containers: {advice}") { IsAdvice = true };
        }

        int[] ports = own.Ingress is { } ingress ? [ingress.HttpPort, ingress.HttpsPort] : [];
        if (Array.FindAll(ports, firewall.Ufw.Closes) is [_, ..] closed)
        {
            string text = $"ufw keeps visitors from the ingress: run '{HostFirewall.UfwCommandFor(closed)}'";
            yield return new("firewall", Level.Warning, text) { IsAdvice = true };
        }

        // The cause may also be an instance that has just failed, so this is only advice.
        if (own.Vitals.UnreachableEndpoints.Union(own.Ingress?.Report?.Unreachable ?? []).ToArray() is [_, ..] unreachable)
        {
            string text = $"this machine cannot reach the instances at {string.Join(", ", unreachable)}: see 'fleetctl status'";
            yield return new("firewall", Level.Warning, text) { IsAdvice = true };
        }
    }

    internal static async Task<CheckResult> TryPortsAsync(Host other, bool hasMember, CancellationToken cancel) =>
        CheckRules.OfPortsThere(other.Address, await HostProbe.FindClosedAsync(other, hasMember, cancel));

    private static IEnumerable<string> ListDirectories(string storeDirectory, FleetConfig fleet) =>
        ((string[])[storeDirectory, fleet.StateDirectory, fleet.FetchDirectory]).Select(Existing).Distinct();

    private static CheckResult OfSpace(string directory) => CheckRules.OfSpace(directory, new DriveInfo(directory).AvailableFreeSpace);

    /// <summary>Returns null unless the disk refuses a new file, as it does when it is read-only or has no inodes left.</summary>
    private static CheckResult? TryWrite(string directory)
    {
        try
        {
            File.Create(Path.Combine(directory, $".trial-{Guid.NewGuid():N}"), bufferSize: 0, FileOptions.DeleteOnClose).Dispose();
            return null;
        }
        catch (UnauthorizedAccessException)
        {
            // The directory may be a parent of the one that a node without root will use.
            return null;
        }
        catch (IOException refused)
        {
            return new("disk", Level.Critical, $"{directory} takes no new file ({refused.Reason()}): see 'dmesg' and 'df -i'");
        }
    }

    private static CheckResult OfMount(FleetConfig fleet) =>
        CheckRules.OfPrograms(WithoutLinks(new(fleet.FetchDirectory)), MountEntry.Parse(SmallFile.TryReadText(MountEntry.OwnTable) ?? ""));

    private static async Task<CheckResult[]> CheckIngressAsync(IngressState ingress, CancellationToken cancel) =>
    [
        CheckRules.OfIngress(ingress.Error),
        .. await HostTrials.AskFirewalldAsync(ingress.HttpPort, cancel),
        .. await HostTrials.AskFirewalldAsync(ingress.HttpsPort, cancel),
    ];

    private static string WithoutLinks(DirectoryInfo directory)
    {
        if (directory is { Exists: true, LinkTarget: not null })
        {
            return WithoutLinks(new(directory.ResolveLinkTarget(returnFinalTarget: true)!.FullName));
        }

        return directory.Parent is { } parent ? Path.Combine(WithoutLinks(parent), directory.Name) : directory.FullName;
    }

    private static string Existing(string directory) =>
        Directory.Exists(directory) ? directory : Existing(Path.GetDirectoryName(Path.GetFullPath(directory))!);

    private async Task<CheckResult> TryProgramAsync(CancellationToken cancel)
    {
        string remedy = SmallFile.TryReadText("/sys/fs/selinux/enforce") is "1"
            ? "for SELinux, give that directory the type bin_t, as 'man 8 setup' shows"
            : "see 'journalctl -e' for what forbids it";
        var mount = OfMount(fleet);
        bool isTried = mount.Level == Level.Ok && HasSystemd && fleet.UnitManager != UnitManagerKind.Embedded;
        return isTried && await HostTrials.WhyNoProgramRunsAsync(Existing(fleet.FetchDirectory), cancel) is { } reason
            ? new("noexec", Level.Warning, $"a trial program for {fleet.FetchDirectory} did not run ({reason}): {remedy}")
            : mount;
    }

    private async Task<CheckResult[]> AskAsync(MemberCalls calls, Host member, CancellationToken cancel)
    {
        var ports = await TryPortsAsync(member, hasMember: place.Files.Etcd is null, cancel);
        try
        {
            var sent = time.GetUtcNow();
            var view = await calls.ViewAsync(member, cancel);
            var clock = CheckRules.OfClock(view, sent, time.GetUtcNow());
            var protection = CheckRules.OfProtection(view, await place.ReadProtectionAsync(cancel), place.Files.JoinedCluster is not "");
            return [ports, CheckRules.OfPortsHere(view), clock, protection];
        }
        catch (JoinException failure)
        {
            string unknown = $"the way back and the clock are not checked ({failure.Message}): see the log of fleetd there";
            return [ports.Level == Level.Ok ? new("ports", Level.Warning, unknown) : ports];
        }
    }

    private async Task<CheckResult[]> CheckClusterAsync(ClusterStore store, CancellationToken cancel)
    {
        ClusterFacts facts;
        string? obstacle;
        try
        {
            facts = await ClusterFacts.ReadAsync(store, place.Applet, cancel);
            obstacle = await store.Releases.FindObstacleAsync(store.Own.Id, ProgramVersion.Current, cancel);
        }
        catch (Exception failure) when (failure is JoinException || ClusterStore.IsFailure(failure))
        {
            return [new("cluster", Level.Critical, failure is JoinException ? failure.Message : $"{failure.Message}: see the log of etcd")];
        }

        var running = facts.Registry.Machines;
        bool isRegistered = running.GetValueOrDefault(store.Own.Id) is { LeavesWith: null };
        if (obstacle is not null && !isRegistered)
        {
            return [new("cluster", Level.Critical, obstacle)];
        }

        var workers = facts.Roster.Hosts.Values.Where(host => host.IsWorker && !store.Own.IsWorker && running.ContainsKey(host.Id));
        var versions = running.Values.GroupBy(machine => machine.CoreutilVersion, machine => machine.PublicIp);
        return
        [
            OfStanding(facts, store.Own),
            .. OfRestic(facts.Registry),
            .. running.TryGetValue(store.Own.Id, out var own) ? OfFirewall(own, new()) : [],
            .. OfPaths(own?.LackingPaths ?? []),
            .. own?.Ingress is { } ingress ? await CheckIngressAsync(ingress, cancel) : [],
            .. PortRules.Check(facts, place.Applet),
            .. versions.Select(same => CheckRules.OfVersion(same.Count() == 1 ? same.First() : $"{same.Count()} machines", same.Key)),
            .. await Task.WhenAll(workers.Select(worker => TryPortsAsync(worker, hasMember: false, cancel))),
        ];
    }

    private CheckResult OfStanding(ClusterFacts facts, Host own)
    {
        if (facts.Roster.Hosts.GetValueOrDefault(own.Id) is { } entry && entry.ApiUrl != own.ApiUrl)
        {
            return new("cluster", Level.Critical, $"a move was interrupted: run 'coreutil {place.Applet} --address {entry.Address}'");
        }

        return facts.Registry.Machines.ContainsKey(own.Id)
            ? new("cluster", Level.Ok, "etcd has a quorum, and lists this machine")
            : new("cluster", Level.Critical, "the cluster does not list this machine: start fleetd, or see its log");
    }

    internal static async Task<CheckResult> CheckEngineAsync(MachineEngine choice, CancellationToken cancel)
    {
        if (choice.Find() is not { } engine)
        {
            return choice.Chosen is { } missing
                ? new("engine", Level.Warning, $"this machine uses {missing}, whose program is gone: install it, or set container_engine")
                : new("engine", Level.Ok, "this machine has no container engine, so it gets no .container units");
        }

        try
        {
            // Podman has no daemon to ask, and its other commands create its storage.
            await engine.RunAsync([engine.Engine == ContainerEngine.Podman ? "--version" : "version"], cancel);
            return new("engine", Level.Ok, $"{engine.Engine} answers");
        }
        catch (EngineException failure)
        {
            return new("engine", Level.Critical, $"{failure.Message}: start it, or set container_engine=none");
        }
    }

    private TimeSpan? ReadBackupAge()
    {
        string? text = SmallFile.TryReadText(Path.Combine(fleet.StateDirectory, "last-backup"));
        return uint.TryParse(text, CultureInfo.InvariantCulture, out uint seconds)
            ? time.GetUtcNow() - DateTimeOffset.FromUnixTimeSeconds(seconds)
            : null;
    }
}
