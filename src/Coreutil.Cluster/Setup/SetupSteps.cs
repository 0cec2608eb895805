using System.Collections.Immutable;
using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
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
}

/// <summary>Sets up this machine. A second run continues where the first one failed, and applies new options and a new program.</summary>
/// <param name="executable">The path of the running binary.</param>
/// <param name="report">Receives a line for each step and each warning.</param>
/// <param name="progress">Shows the running step on a terminal.</param>
public sealed class SetupSteps(string executable, Action<string> report, ProgressLine? progress, TimeProvider time)
{
    private const string MetricsVariable = "FLEET_METRICS_LISTEN";

    private static readonly ImmutableSortedDictionary<string, string> _noVariables = ImmutableSortedDictionary<string, string>.Empty;

    private readonly ClusterDirectory _cluster = new(InstalledServices.ClusterDirectory);

    /// <exception cref="SetupException">A step has failed.</exception>
    /// <exception cref="JoinException">The machine did not join.</exception>
    public async Task<SetupResult> RunAsync(MemberChoices choices, CancellationToken cancel)
    {
        using var turn = Requirements.Lock();
        return await RunLockedAsync(choices, cancel);
    }

    /// <summary>For a caller that holds <see cref="Requirements.Lock"/>.</summary>
    /// <inheritdoc cref="RunAsync"/>
    internal async Task<SetupResult> RunLockedAsync(MemberChoices choices, CancellationToken cancel)
    {
        // Only the answer to a join tells whether the cluster has an external etcd.
        CheckProgram(needsEtcd: choices is { Join: null, Etcd.Urls: null } && _cluster.Etcd is null);
        var member = InstalledServices.MemberAt(choices.FindAddress(_cluster), Requirements.MachineId());
        if (IPAddress.IsLoopback(member.Address) || !LocalAddress.All().Contains(member.Address))
        {
            report($"warning: other machines may not reach this one at {member.Address}; --address chooses another address");
        }

        if (choices.Metrics is { Length: > 0 } metrics)
        {
            string? present = VariableLines.Get(VariableLines.Read(InstalledServices.FleetVariables), MetricsVariable);
            Requirements.CheckMetrics(IPEndPoint.Parse(metrics), present);
        }

        ContainerAccess.Check(choices.Bridges, member.Address, hasExternalEtcd: choices.Etcd.Urls is not null);
        var addresses = AddressVariables(member.Address, _cluster.Address);
        await ClusterEntry.PrepareAsync(_cluster, member, choices, report, cancel);
        var external = _cluster.Etcd;
        ContainerAccess.Check(choices.Bridges, member.Address, hasExternalEtcd: external is not null);
        if (choices.EnablesV3 && (external is not null || _cluster.IsWorker))
        {
            throw new SetupException("--enable-v3 is for the built-in etcd, of which this machine is no member: leave it out here");
        }

        bool hasIngress = WillHaveIngress(choices);
        if (hasIngress && _cluster.IsWorker)
        {
            throw new SetupException(IngressConfig.NotOnWorker);
        }

        if (!hasIngress && IngressConfig.FindUnused(choices.Ingress) is { } unused)
        {
            report($"warning: {unused}");
        }

        bool isPackaged = CheckProgram(needsEtcd: external is null);
        if (!isPackaged)
        {
            await UnpackagedProgram.InstallAsync(executable, hasEtcd: external is null, cancel);
        }

        WriteSettings(choices, external);
        bool startsConfd = PrepareConfd();
        string? program = isPackaged ? null : UnpackagedProgram.Location;
        var units = InstalledServices.For(member, _cluster, program, startsConfd).AddRange(BackupTimer.For(_cluster.IsWorker, program));
        await ApplyAsync(units, addresses, cancel);
        if (_cluster.JoinedCluster is null)
        {
            // The cluster exists now. If this machine loses its data, its etcd must not begin a second cluster with the same ID.
            _cluster.Begin(member);
            await ApplyAsync(external is null ? [InstalledServices.Store(member, _cluster)] : [], _noVariables, cancel);
        }

        report("waiting until the cluster lists this machine");
        var services = new StartedServices(member, _cluster, time);
        await services.RegisterAsync(cancel);
        await services.WaitUntilListedAsync(cancel);
        if (hasIngress)
        {
            await services.WaitForIngressAsync(cancel);
        }

        if (choices.EnablesV3)
        {
            await services.EnableV3Async(cancel);
            report("the v3 API of etcd is on");
        }

        if (startsConfd)
        {
            await services.CheckConfdAsync(cancel);
        }

        if (external is null)
        {
            await ContainerAccess.ReportAsync(report, cancel);
        }

        return new(member.Address, startsConfd) { IsWorker = _cluster.IsWorker, HasMember = _cluster.JoinedCluster is not "" };
    }

    /// <summary>Returns true if a package has installed the program and its units.</summary>
    internal bool CheckProgram(bool needsEtcd)
    {
        bool isPackaged = Requirements.HasPackagedUnits(needsEtcd);
        if (isPackaged && executable != InstalledServices.PackagedProgram)
        {
            throw new SetupException(
                $"the services run {InstalledServices.PackagedProgram}, not {executable}: "
                + "install the new package, then run 'coreutil setup'");
        }

        return isPackaged;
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
        SetFleetVariable("FLEET_METADATA", choices.Metadata);
        SetFleetVariable(MetricsVariable, choices.Metrics);
        SetFleetVariable("FLEET_SOCKET_GROUP", choices.Group);
        foreach (var (option, value) in choices.Ingress)
        {
            SetFleetVariable(FleetConfigReader.VariableOf(option), value);
        }
    }

    private static bool WillHaveIngress(MemberChoices choices)
    {
        const string Name = "ingress";
        string? kept = VariableLines.Get(VariableLines.Read(InstalledServices.FleetVariables), FleetConfigReader.VariableOf(Name));
        var options = new Dictionary<string, string>(choices.Ingress);
        options.TryAdd(Name, kept ?? "false");
        return IngressConfig.Of(options).IsEnabled;
    }

    private static void SetFleetVariable(string name, string? value) => SetVariable(InstalledServices.FleetVariables, name, value);

    /// <summary>The variable outlasts this run, so a later one needs no options.</summary>
    private static void SetVariable(string file, string name, string? value)
    {
        if (value is null)
        {
            return;
        }

        string before = VariableLines.Read(file);
        string after = VariableLines.Set(before, _noVariables.Add(name, value));
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        AtomicFile.WriteAllText(file, after);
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
    /// they are stale.
    /// </summary>
    private static ImmutableSortedDictionary<string, string> AddressVariables(IPAddress address, IPAddress? previous)
    {
        string known = VariableLines.Read("/etc/environment");
        return new MachineAddresses(Find, [address, .. LocalAddress.All()]).Insert("$private_ipv4 $public_ipv4").Variables;

        string? Find(string name)
        {
            string? text = VariableLines.GetAsShell(known, name);
            bool isStale = text is not null && text == previous?.ToString();
            return isStale ? address.ToString() : text;
        }
    }
}
