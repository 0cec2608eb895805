using System.Collections.Immutable;
using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <param name="Address">The address where other members reach this machine.</param>
/// <param name="RunsConfd">False: confd is only installed, because it would replace files.</param>
public sealed record SetupResult(IPAddress Address, bool RunsConfd)
{
    public bool IsWorker { get; init; }

    /// <summary>False for a worker, and with an external etcd.</summary>
    public bool HasMember { get; init; }

    /// <summary>Names the units and the other things that the run has changed.</summary>
    public string[] Changes { get; init; } = [];
}

/// <summary>Sets up this machine. A second run continues where the first one failed, and applies new options and a new program.</summary>
/// <param name="executable">The path of the running binary.</param>
/// <param name="report">Receives a line for each step and each note.</param>
/// <param name="progress">Shows the running step on a terminal.</param>
public sealed class SetupSteps(string executable, Action<string> report, ProgressLine? progress, TimeProvider time)
{
    private const string MetricsVariable = "FLEET_METRICS_LISTEN";
    private const string EnvironmentFile = "/etc/environment";

    private static readonly ImmutableSortedDictionary<string, string> _noVariables = ImmutableSortedDictionary<string, string>.Empty;

    private readonly ClusterDirectory _cluster = new(InstalledServices.ClusterDirectory);

    private bool HasMember => _cluster.JoinedCluster is not "";

    /// <exception cref="SetupException">A step has failed.</exception>
    /// <exception cref="JoinException">The machine did not join.</exception>
    public async Task<SetupResult> RunAsync(MemberChoices choices, CancellationToken cancel)
    {
        using var turn = Requirements.Lock();
        return await RunAloneAsync(choices, beforeRestart: null, cancel);
    }

    /// <summary>For a caller that holds <see cref="Requirements.Lock"/>.</summary>
    /// <param name="beforeRestart">Called before the first change, if the run is going to restart etcd or fleet.</param>
    /// <inheritdoc cref="RunAsync"/>
    internal async Task<SetupResult> RunAloneAsync(MemberChoices choices, Func<Task>? beforeRestart, CancellationToken cancel)
    {
        await ClusterFileRepair.RunAsync(_cluster, SystemdHost.Local, report, cancel);
        choices = await JoinSteps.WaitForNetworkAsync(choices, _cluster, report, time, cancel);
        return await RunLockedAsync(choices, _cluster.Address, cancel, beforeRestart);
    }

    /// <summary>For a caller that holds <see cref="Requirements.Lock"/>.</summary>
    /// <param name="previous">The address of the machine before the command.</param>
    /// <inheritdoc cref="RunAsync"/>
    internal async Task<SetupResult> RunLockedAsync(
        MemberChoices choices, IPAddress? previous, CancellationToken cancel, Func<Task>? beforeRestart = null)
    {
        var member = InstalledServices.MemberAt(choices.FindAddress(_cluster), Requirements.MachineId());
        await CheckOptionsAsync(choices, member, cancel);
        var settings = await HostSettings.ReadAsync(cancel);
        if (settings.ClosesV2 && _cluster is { JoinedCluster.Length: > 0, Etcd: null })
        {
            throw new SetupException(
                $"ETCD_ENABLE_V2 in {InstalledServices.StoreVariables} would close the API that fleet and confd use: remove that line");
        }

        var entry = new ClusterEntry(_cluster, member, choices, settings, report, time);
        var way = entry.Decide();
        CheckIdentity(way, member, choices);
        if (way != EntryWay.Join && await ReleaseGuard.FindObstacleAsync(_cluster, ProgramVersion.Current, time, cancel) is { } obstacle)
        {
            throw new SetupException(obstacle);
        }

        await CheckPortsAsync(way, choices.Ports, cancel);
        var changes = new ServiceChanges(_cluster, executable);
        bool restartsMember = way == EntryWay.Continue && await WillRestartMemberAsync(member, choices, settings, changes, cancel);
        if (restartsMember && !choices.IsForced)
        {
            await QuorumGuard.CheckAsync(member.RootSocket, report, time, cancel);
        }

        if (beforeRestart is not null && (restartsMember || await WillRestartFleetAsync(member, choices, changes, cancel)))
        {
            await beforeRestart();
        }

        Note(member, choices, settings);
        var addresses = AddressVariables(member.Address, previous);
        await entry.EnterAsync(way, role => CheckRole(role, member, choices), cancel);
        Requirements.CheckUnits(needsEtcd: _cluster.Etcd is null);
        var installation = Installation.Find();
        bool isCurrent = changes.IsProgram(installation.Program);
        await installation.InstallAsync(executable, isCurrent, hasEtcd: _cluster.Etcd is null, report, cancel);
        CheckResult.Note(MachineChecks.OfPaths(ProgramLinks.FindLackingPaths(installation.Program)), report);
        string? program = installation.ProgramOfOwnUnits;

        WriteSettings(choices, _cluster.Etcd);
        TakeProtection(settings);
        bool startsConfd = PrepareConfd();
        var wanted = InstalledServices.For(member, _cluster, program, startsConfd).AddRange(BackupTimer.For(_cluster.IsWorker, program));
        var units = await changes.ReduceAsync(wanted, cancel);
        await ApplyAsync(units, addresses, cancel);
        if (_cluster.JoinedCluster is null)
        {
            // The cluster exists now. If this machine loses its data, its etcd must not begin a second cluster with the same ID.
            _cluster.Begin(member);
            await ApplyAsync(_cluster.Etcd is null ? [InstalledServices.Store(member, _cluster)] : [], _noVariables, cancel);
        }

        List<string> changed = [.. units.Select(unit => unit.Name).Distinct(), .. addresses.IsEmpty ? [] : (string[])[EnvironmentFile]];
        var fleetSocket = new Uri($"unix://{InstalledServices.FleetSocket}");
        var services = new StartedServices(member, _cluster, fleetSocket, time) { Ports = choices.Ports };
        await WaitAsync(services, choices, changes, hasNewConfd: startsConfd && changed.Contains(InstalledServices.Confd), cancel);
        if (choices.EnablesV3)
        {
            changed.AddRange(await services.EnableV3Async(cancel) ? ["the v3 API"] : []);
            report("the v3 API of etcd is on");
        }

        var ports = new PortSwitch(LocalCluster.Find(), choices.Ports, report, time);
        if (await ports.NameNetworksAsync(cancel))
        {
            changed.Add("the public networks");
        }

        if (choices.Ports.IsGiven && await ports.ApplyAsync(cancel))
        {
            changed.Add("the private ports");
        }

        InstalledServices.Sync();
        return new(member.Address, startsConfd) { IsWorker = _cluster.IsWorker, HasMember = HasMember, Changes = [.. changed] };
    }

    /// <summary>Checks all that does not depend on the machine's role, which only the answer to a join tells.</summary>
    internal async Task CheckOptionsAsync(MemberChoices choices, ClusterMember member, CancellationToken cancel)
    {
        Requirements.CheckUnits(needsEtcd: false);
        await Installation.Find().RefuseIfSupersededAsync(executable, cancel);
        ContainerAccess.Check(choices.Bridges, member.Address, hasExternalEtcd: false);
        if (choices.Metrics is { Length: > 0 } metrics)
        {
            string? present = VariableLines.Get(VariableLines.Read(InstalledServices.FleetVariables), MetricsVariable);
            Requirements.CheckMetrics(IPEndPoint.Parse(metrics), present);
        }
    }

    private async Task CheckPortsAsync(EntryWay way, PortChoices ports, CancellationToken cancel)
    {
        await PortSwitch.CheckThisMachineAsync(ports, cancel);
        await FirstPorts.NoteObstacleAsync(way == EntryWay.Begin ? FirstPorts.OfSetup(ports) : null, report, cancel);
        if (ports.IsGiven && way == EntryWay.Continue && _cluster is { Address: not null, Roster: not null, IsWorker: false })
        {
            await new PortSwitch(LocalCluster.Find(), ports, report, time).CheckOthersAsync(cancel);
        }
    }

    private static void CheckRole(Offer role, ClusterMember member, MemberChoices choices)
    {
        Requirements.CheckUnits(needsEtcd: role.Etcd is null);
        ContainerAccess.Check(choices.Bridges, member.Address, hasExternalEtcd: role.Etcd is not null);
        RoleRule.CheckMetadata(role, choices.Metadata);
        RoleRule.Check(role, choices.EnablesV3, WillHaveIngress(choices), choices.Ports);
    }

    /// <summary>The command would otherwise report that the daemons run on an address that is gone.</summary>
    private void CheckIdentity(EntryWay way, ClusterMember member, MemberChoices choices)
    {
        if (way != EntryWay.Continue || !member.Address.Equals(_cluster.Address) || _cluster.Roster is not { } known)
        {
            return;
        }

        if (!choices.IsForced && MachineChecks.OfAddress(known, "setup") is { Level: Level.Critical } lost)
        {
            throw new SetupException(lost.Text);
        }

        CheckResult.Note(MachineChecks.OfIdentity(known, member.Name, "setup"), report);
    }

    private void Note(ClusterMember member, MemberChoices choices, HostSettings settings)
    {
        if (IPAddress.IsLoopback(member.Address) || !LocalAddress.All().Contains(member.Address))
        {
            report($"note: other machines may not reach this one at {member.Address}; --address chooses another address");
        }

        if (!WillHaveIngress(choices) && IngressConfig.FindUnused(choices.Ingress) is { } unused)
        {
            report($"note: {unused}");
        }

        if (settings.FindIngressMistake(choices.Ingress) is { } refused)
        {
            report($"note: {refused}");
        }

        var fleet = settings.Fleet;
        var kept = fleet with
        {
            MetricsListen = choices.Metrics is null ? fleet.MetricsListen : null,
            SocketGroup = choices.Group is null ? fleet.SocketGroup : null,
        };
        var sideFeatures = MachineChecks.OfSideFeatures(kept);
        var directories = MachineChecks.OfDirectories(settings.Store.DataDirectory, fleet);
        CheckResult.Note([.. sideFeatures, .. directories], report);
    }

    /// <summary>Foresees the restart, because a refusal must come before the first change.</summary>
    private async Task<bool> WillRestartMemberAsync(
        ClusterMember member, MemberChoices choices, HostSettings settings, ServiceChanges changes, CancellationToken cancel)
    {
        if (!HasMember || _cluster.Address is null)
        {
            return false;
        }

        bool hasNewRoster = _cluster.Roster is not { } known
            || (known.Own.Id, known.Prefix) != (member.Name, settings.Fleet.EtcdKeyPrefix)
            || (!known.IsAddressLocal && LocalAddress.Has(member.Address));
        return hasNewRoster
            || Edit(InstalledServices.StoreVariables, ContainerAccess.Variable, choices.Bridges) is not null
            || await WillRestartAsync(DaemonUnits.Etcd, member, changes, cancel);
    }

    /// <inheritdoc cref="WillRestartMemberAsync"/>
    private async Task<bool> WillRestartFleetAsync(
        ClusterMember member, MemberChoices choices, ServiceChanges changes, CancellationToken cancel)
    {
        return choices.Etcd != EtcdChoices.None
            || !member.Address.Equals(_cluster.Address)
            || FleetVariablesOf(choices).Any(one => Edit(InstalledServices.FleetVariables, one.Name, one.Value) is not null)
            || await WillRestartAsync(DaemonUnits.Fleet, member, changes, cancel);
    }

    private async Task<bool> WillRestartAsync(string service, ClusterMember member, ServiceChanges changes, CancellationToken cancel)
    {
        Requirements.CheckUnits(needsEtcd: _cluster.Etcd is null);
        var installation = Installation.Find();
        var services = InstalledServices.For(member, _cluster, installation.ProgramOfOwnUnits, startsConfd: false);
        return installation.UncoversUnit(service)
            || await changes.ReduceAsync(services.Where(unit => unit.Name == service), cancel) is [{ Command: "restart" }];
    }

    private async Task WaitAsync(
        StartedServices services, MemberChoices choices, ServiceChanges changes, bool hasNewConfd, CancellationToken cancel)
    {
        report("waiting until the cluster lists this machine");
        await services.RegisterAsync(cancel);
        await changes.RecordAsync(DaemonUnits.Etcd, cancel);
        await services.WaitUntilListedAsync(cancel);
        await changes.RecordAsync(DaemonUnits.Fleet, cancel);
        if (hasNewConfd)
        {
            await services.CheckConfdAsync(cancel);
            await changes.RecordAsync(InstalledServices.Confd, cancel);
        }

        if (WillHaveIngress(choices))
        {
            await services.WaitForIngressAsync(cancel);
        }

        if (_cluster.Etcd is null)
        {
            await ContainerAccess.ReportAsync(InstalledServices.StoreVariables, report, cancel);
        }
    }

    /// <summary>Writes what a join or a restore has brought where the administrator has it on the other machines.</summary>
    private void TakeProtection(HostSettings settings)
    {
        var brought = HasMember ? _cluster.Protection : _cluster.Protection with { Keys = [] };
        foreach (var (file, name, value) in settings.VariablesFor(brought))
        {
            SetVariable(file, name, value);
            report($"set {name}={value} in {file}, as the cluster has it");
        }

        _cluster.Protection = Protection.None;
    }

    private async Task ApplyAsync(
        ImmutableArray<ConfigUnit> units, ImmutableSortedDictionary<string, string> addresses, CancellationToken cancel)
    {
        // An ordinary restart of etcd would also restart each unit with Requires=etcd.service.
        ImmutableArray<string> manager = ["systemctl", "--quiet", "--job-mode=ignore-requirements"];
        var setup = new MachineSetup(new RootedPath("/"), HostPrograms.RunAsync, manager, report, progress);
        if (!await setup.ApplyAsync(new() { Units = units }, addresses, cancel))
        {
            throw new SetupException(
                "not all steps succeeded: see the lines above and 'journalctl -u etcd -u fleet -u confd', then run this command again");
        }
    }

    private void WriteSettings(MemberChoices choices, ExternalEtcd? external)
    {
        if (external is not null)
        {
            ExternalVariables.Write(_cluster, external);
        }
        else if (File.Exists(InstalledServices.ConfdDropIn))
        {
            File.Delete(InstalledServices.ConfdDropIn);
        }

        // With an external etcd, this file may belong to that program.
        SetVariable(InstalledServices.StoreVariables, ContainerAccess.Variable, external is null ? choices.Bridges : null);
        foreach (var (name, value) in FleetVariablesOf(choices))
        {
            SetVariable(InstalledServices.FleetVariables, name, value);
        }
    }

    private static (string Name, string? Value)[] FleetVariablesOf(MemberChoices choices) =>
    [
        ("FLEET_METADATA", choices.Metadata),
        (MetricsVariable, choices.Metrics),
        ("FLEET_SOCKET_GROUP", choices.Group),
        (HostSettings.Fence, choices.Fences switch { true => "true", false => "false", null => null }),
        .. choices.Ingress.Select(option => (FleetConfigReader.VariableOf(option.Key), (string?)option.Value)),
    ];

    private static bool WillHaveIngress(MemberChoices choices)
    {
        const string Name = "ingress";
        string? kept = VariableLines.Get(VariableLines.Read(InstalledServices.FleetVariables), FleetConfigReader.VariableOf(Name));
        var options = new Dictionary<string, string>(choices.Ingress);
        options.TryAdd(Name, kept ?? "false");
        return IngressConfig.Of(options).IsEnabled;
    }

    /// <summary>The variable outlasts this run, so a later one needs no options.</summary>
    private static void SetVariable(string file, string name, string? value)
    {
        if (Edit(file, name, value) is { } text)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            AtomicFile.WriteAllText(file, text);
        }
    }

    /// <summary>Returns the new text of the file, or null if it stays as it is.</summary>
    private static string? Edit(string file, string name, string? value)
    {
        string before = VariableLines.Read(file);
        string after = value is null ? before : VariableLines.Set(before, _noVariables.Add(name, value));
        return after == before ? null : after;
    }

    /// <summary>
    /// Creates confd's directories. Returns false if confd must not start, because resources of an earlier confd could replace their
    /// files while keys are missing.
    /// </summary>
    private static bool PrepareConfd()
    {
        Directory.CreateDirectory("/etc/confd/templates");
        bool hasResources = Directory.CreateDirectory("/etc/confd/conf.d").EnumerateFileSystemInfos().Any();
        bool isEnabled = File.Exists("/etc/systemd/system/multi-user.target.wants/confd.service");
        return !hasResources || isEnabled;
    }

    /// <summary>
    /// Returns the addresses for /etc/environment, where units of the CoreOS era read them. The administrator's addresses stay, unless
    /// they are stale. The result is empty if the file has them all.
    /// </summary>
    private static ImmutableSortedDictionary<string, string> AddressVariables(IPAddress address, IPAddress? previous)
    {
        string known = VariableLines.Read(EnvironmentFile);
        var wanted = new MachineAddresses(Find, [address, .. LocalAddress.All()]).Insert("$private_ipv4 $public_ipv4").Variables;
        return VariableLines.Set(known, wanted) == known ? _noVariables : wanted;

        string? Find(string name)
        {
            string? text = VariableLines.GetAsShell(known, name);
            bool isStale = text is not null && text == previous?.ToString();
            return isStale ? address.ToString() : text;
        }
    }
}
