using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>Takes a machine with systemd the way that <see cref="EntryRule"/> has chosen, and gives it the certificates.</summary>
/// <param name="report">Receives a line for each step that changes the machine.</param>
internal sealed class ClusterEntry(
    ClusterDirectory cluster, ClusterMember member, MemberChoices choices, HostSettings settings, Action<string> report, TimeProvider time)
{
    private readonly EtcdConfig _store = settings.Store;
    private readonly FleetConfig _fleet = settings.Fleet;

    public SystemdHost Systemd { get; init; } = SystemdHost.Local;

    /// <exception cref="SetupException">The command is refused.</exception>
    public EntryWay Decide()
    {
        var decision = EntryRule.Decide(EntryFacts.Read(cluster, _store, member.Name, choices.Join, choices.IsForced));
        return decision.Refusal is { } refusal ? throw new SetupException(refusal) : decision.Way;
    }

    /// <param name="checkRole">Throws if the options do not fit what the machine will be. It is called before any change.</param>
    public async Task EnterAsync(EntryWay way, Action<Offer> checkRole, CancellationToken cancel)
    {
        await (way == EntryWay.Join ? JoinAsync(checkRole, cancel) : StayAsync(way, checkRole, cancel));
        ExternalEtcd.Save(choices.Etcd.Over(cluster.Etcd), cluster.EtcdDirectory);
        cluster.Prepare(member, member.Name, _fleet.EtcdKeyPrefix);
        cluster.Publish(member.Address);
    }

    private async Task StayAsync(EntryWay way, Action<Offer> checkRole, CancellationToken cancel)
    {
        checkRole(new(cluster.IsWorker, choices.Etcd.Over(cluster.Etcd)) { Grant = cluster.Roster?.Own.Grant });
        await ExternalStore.CheckAsync(cluster, choices.Etcd, EtcdServer.HasRunIn(_store), _fleet.EtcdKeyPrefix, cancel);
        if (way == EntryWay.Begin)
        {
            await CheckStoppedAsync(_fleet, [], cancel);
            EarlierData.ForgetFleet(_fleet.StateDirectory);
        }
        else if (!member.Address.Equals(cluster.Address))
        {
            await MoveAsync(cancel);
        }
    }

    private async Task JoinAsync(Action<Offer> checkRole, CancellationToken cancel)
    {
        if (!choices.IsForced)
        {
            await CheckStoppedAsync(_fleet, Systemd.OwnServices(), cancel);
        }

        var steps = new JoinSteps(cluster, member, member.Name, report, time)
        {
            DaemonsRun = (await Systemd.FindRunningServicesAsync(cancel)).Length > 0,
            CheckOfferAsync = async offer =>
            {
                checkRole(offer);
                if (choices.Etcd.Over(offer.Etcd) is { } etcd)
                {
                    await ExternalStore.TryAsync(etcd, _fleet.EtcdKeyPrefix, cancel);
                }
            },
            LeaveOldClusterAsync = async () =>
            {
                await (choices.IsForced ? LeaveOldClusterAsync(cancel) : Task.CompletedTask);
                EarlierData.ForgetFleet(_fleet.StateDirectory);
            },
        };
        await steps.RunAsync(choices.Join!, cancel);
    }

    private async Task LeaveOldClusterAsync(CancellationToken cancel)
    {
        // The daemons stop first, because fleetd would start its units again. The check reports a unit that has not stopped.
        var installed = Systemd.OwnServices().Where(name => Requirements.FindUnit(name, Systemd.Root) is not null);
        string[][] groups = [[.. installed], [.. UnitsOf(_fleet)]];
        foreach (string[] group in groups.Where(group => group.Length > 0))
        {
            await Systemd.StopAsync(group, cancel);
        }

        await CheckStoppedAsync(_fleet, Systemd.OwnServices(), cancel);
        report("stopped the services and units of the earlier cluster");
        bool isStoreOurs = Systemd.OwnServices().Contains(DaemonUnits.Etcd);
        string[] directories = isStoreOurs ? [_store.WalDirectory, Path.Combine(_store.DataDirectory, "member")] : [];
        foreach (string aside in directories.Select(EarlierData.MoveAside).OfType<string>())
        {
            report($"moved its data to {aside}");
        }
    }

    /// <summary>Leaves out the templates, because they have no state.</summary>
    private static IEnumerable<string> UnitsOf(FleetConfig fleet) =>
        (Directory.Exists(fleet.UnitsDirectory) ? Directory.GetFiles(fleet.UnitsDirectory) : [])
        .Select(path => Path.GetFileName(path))
        .Where(name => !name.Contains("@.", StringComparison.Ordinal));

    /// <summary>A proxy belongs to no cluster: fleetd starts it even without etcd, and the next fleetd takes it over.</summary>
    private static bool IsProxy(FleetConfig fleet, string unit) =>
        SmallFile.TryReadText(Path.Combine(fleet.UnitsDirectory, unit)) is { } text && ProxyUnit.Is(text);

    /// <summary>The machine gets a new address, or its first certificate.</summary>
    private async Task MoveAsync(CancellationToken cancel)
    {
        bool hasMember = cluster.JoinedCluster is not "";
        if (hasMember && cluster.OtherMembers.Length == 0 && await IsOnlyMemberAsync(cancel))
        {
            await CheckWorkersAsync(cancel);
            return;
        }

        if (cluster.Address is null)
        {
            throw new SetupException(
                "this etcd is a member of a cluster that was made without 'coreutil setup': "
                + "add machines with 'etcdctl member add', see etcdctl(1)");
        }

        await AddressMove.AskAsync(cluster, member, daemonsRun: true, tellsItself: !hasMember && !cluster.IsWorker, cancel);
    }

    private async Task<bool> IsOnlyMemberAsync(CancellationToken cancel)
    {
        try
        {
            using var http = new EtcdHttpClient(new() { Endpoints = [member.RootSocket], EndpointTimeout = ClusterStore.LocalTimeout });
            return (await new MembersApi(http).ListAsync(cancel)).Length <= 1;
        }
        catch (EtcdUnavailableException silent)
        {
            throw new SetupException("etcd has data, but does not answer: run 'systemctl start etcd', then run this command again", silent);
        }
    }

    /// <summary>Workers learn a new address from the members, so those of the only member need its old one once more.</summary>
    private async Task CheckWorkersAsync(CancellationToken cancel)
    {
        if (cluster.Roster is not { } known)
        {
            return;
        }

        using var store = new ClusterStore(cluster, member.RootSocket, time);
        var roster = await store.Roster.ReadAsync(cancel);
        await AddressRule.CheckAsync(known.Own with { Address = $"{member.Address}" }, IPAddress.Loopback, roster, store.Roster, cancel);
        if (roster.Hosts.Values.Any(host => host is { IsWorker: true, IsRemoved: false }))
        {
            report($"note: a worker follows only if it still reaches {cluster.Address}; let the others join again with --force");
        }
    }

    /// <summary>Units of an earlier cluster could run twice. Those that are starting or stopping count too.</summary>
    /// <param name="services">Further units that must not run.</param>
    private async Task CheckStoppedAsync(FleetConfig fleet, string[] services, CancellationToken cancel)
    {
        string[] units = [.. services, .. UnitsOf(fleet).Where(name => !IsProxy(fleet, name))];
        string[] states = units.Length == 0 ? [] : await Systemd.AskAsync(["is-active", "--", .. units], cancel);
        if (states.Length != units.Length)
        {
            string question = ShellWord.InSentence(ShellWord.Line("systemctl is-active", units));
            throw new SetupException($"systemd does not say whether units of an earlier cluster still run: see {question}");
        }

        if (states.Any(state => state is not ("inactive" or "failed")))
        {
            string other = services.Length > 0 ? ", or add --force" : "";
            string stop = ShellWord.InSentence(ShellWord.Line("systemctl stop", units));
            throw new SetupException($"units of an earlier cluster still run here: run {stop}, then run this command again{other}");
        }
    }
}
