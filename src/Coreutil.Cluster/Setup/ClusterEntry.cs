using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>Decides whether this machine begins, joins or continues a cluster, and gives it the certificates. It refuses each way that could split a cluster.</summary>
internal static class ClusterEntry
{
    private const string ForceAdvice = "add --force, which stops its units and moves that data aside";

    /// <param name="report">Receives a line for each step that changes the machine.</param>
    public static async Task PrepareAsync(
        ClusterDirectory cluster, ClusterMember member, MemberChoices choices, Action<string> report, CancellationToken cancel)
    {
        var store = await ReadStoreAsync(cancel);
        var fleet = await ReadFleetAsync(cancel);
        bool hasData = EtcdServer.HasRunIn(store);
        bool hasNoMember = cluster.JoinedCluster is "";
        if (choices.Join is { } join && !(cluster.HasJoinedWith(join.Token) && (hasData || hasNoMember)))
        {
            if (choices.IsForced)
            {
                await LeaveOldClusterAsync(store, fleet, report, cancel);
            }
            else if (hasData)
            {
                throw new SetupException(
                    $"this machine already has the data of a cluster: to join anew, {ForceAdvice}; to keep the data, leave out --join");
            }

            await CheckStoppedAsync(fleet, OwnServices(), cancel);
            await JoinClient.JoinAsync(cluster, member, member.Name, join, cancel);
            EarlierData.ForgetFleet(fleet.StateDirectory);
        }
        else if (hasData || hasNoMember)
        {
            await CheckAddressAsync(cluster, member, cancel);
        }
        else if (cluster.JoinedCluster is not null)
        {
            throw new SetupException(
                $"this machine belongs to a cluster, but {store.DataDirectory} has no data: join again with --join, restore a backup, "
                + $"or move {InstalledServices.ClusterDirectory} away to begin a new cluster");
        }
        else
        {
            await CheckStoppedAsync(fleet, [], cancel);
            EarlierData.ForgetFleet(fleet.StateDirectory);
        }

        await ExternalStore.PrepareAsync(cluster, choices.Etcd, hasData, fleet.EtcdKeyPrefix, cancel);
        cluster.Prepare(member, member.Name, fleet.EtcdKeyPrefix);
        cluster.Publish(member.Address);
    }

    /// <summary>Reads the directories of etcd.</summary>
    public static async Task<EtcdConfig> ReadStoreAsync(CancellationToken cancel)
    {
        string settings = await ReadVariablesAsync(DaemonUnits.Etcd, InstalledServices.StoreVariables, cancel);
        string data = VariableLines.Get(settings, "ETCD_DATA_DIR") ?? InstalledServices.StoreDirectory;
        return new() { DataDirectory = data, WalDirectory = VariableLines.Get(settings, "ETCD_WAL_DIR") ?? "" };
    }

    /// <summary>An external etcd may run on this machine, under the same name as ours.</summary>
    public static string[] OwnServices() =>
        Requirements.FindUnit(DaemonUnits.Etcd) is { } path && !Requirements.IsOurs(path)
            ? [DaemonUnits.Fleet]
            : [DaemonUnits.Fleet, DaemonUnits.Etcd];

    private static async Task LeaveOldClusterAsync(EtcdConfig store, FleetConfig fleet, Action<string> report, CancellationToken cancel)
    {
        // The daemons stop first, because fleetd would start its units again. The check reports a unit that has not stopped.
        string[][] groups = [[.. OwnServices().Where(name => Requirements.FindUnit(name) is not null)], [.. UnitsOf(fleet)]];
        foreach (string[] group in groups.Where(group => group.Length > 0))
        {
            await HostPrograms.RunAsync("systemctl", ["stop", "--", .. group], "", cancel);
        }

        await CheckStoppedAsync(fleet, OwnServices(), cancel);
        report("stopped the services and units of the earlier cluster");
        bool isStoreOurs = OwnServices().Contains(DaemonUnits.Etcd);
        string[] directories = isStoreOurs ? [store.WalDirectory, Path.Combine(store.DataDirectory, "member")] : [];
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

    /// <summary>Returns the variables of a service as lines. Those of its file come last, because they have priority.</summary>
    private static async Task<string> ReadVariablesAsync(string service, string file, CancellationToken cancel) =>
        string.Join('\n', [.. await HostPrograms.ReadWordsAsync("systemctl", ["show", "--property=Environment", "--value", service], cancel), VariableLines.Read(file)]);

    /// <summary>Reads the directories and the prefix of fleetd.</summary>
    public static async Task<FleetConfig> ReadFleetAsync(CancellationToken cancel)
    {
        string variables = await ReadVariablesAsync(DaemonUnits.Fleet, InstalledServices.FleetVariables, cancel);
        return FleetConfigReader.Read(VariableLines.Read(FleetConfig.DefaultFile), FleetConfig.DefaultFile, Find, new Dictionary<string, string>());

        string? Find(string name) =>
            name is "FLEET_UNITS_DIRECTORY" or "FLEET_STATE_DIR" or "FLEET_ETCD_KEY_PREFIX" or "FLEET_SECRET_KEY_FILE"
                ? VariableLines.Get(variables, name)
                : null;
    }

    /// <summary>Only a lone member can get a new address or its first certificate. Other machines would no longer reach it.</summary>
    private static async Task CheckAddressAsync(ClusterDirectory cluster, ClusterMember member, CancellationToken cancel)
    {
        if (member.Address.Equals(cluster.Address))
        {
            return;
        }

        try
        {
            if (!await IsAloneAsync(cluster, member, cancel))
            {
                throw new SetupException(cluster.Address is null
                    ? "this etcd is a member of a cluster that was made without 'coreutil setup': add machines with 'etcdctl member add', see etcdctl(1)"
                    : $"the other members know this machine as {cluster.Address}: to change its address, remove the machine and let it join again");
            }
        }
        catch (EtcdUnavailableException silent)
        {
            throw new SetupException("etcd has data, but does not answer: run 'systemctl start etcd', then run this command again", silent);
        }
    }

    private static async Task<bool> IsAloneAsync(ClusterDirectory cluster, ClusterMember member, CancellationToken cancel)
    {
        if (cluster.JoinedCluster is "")
        {
            // Such a member registers its new address in the external etcd. A worker may not change its entry.
            return !cluster.IsWorker;
        }

        using var http = new EtcdHttpClient(new EtcdClientOptions { Endpoints = [member.RootSocket] });
        using var store = cluster.Roster is null ? null : new ClusterStore(cluster, member.RootSocket, TimeProvider.System);
        return (await new MembersApi(http).ListAsync(cancel)).Length <= 1
            && (store is null || (await store.Roster.ReadAsync(cancel)).Hosts.Values.All(host => !host.IsWorker || host.IsRemoved));
    }

    /// <summary>Units of an earlier cluster could run twice. Those that are starting or stopping count too.</summary>
    /// <param name="services">Further units that must not run.</param>
    private static async Task CheckStoppedAsync(FleetConfig fleet, string[] services, CancellationToken cancel)
    {
        string[] units = [.. services, .. UnitsOf(fleet)];
        string[] states = units.Length == 0 ? [] : await HostPrograms.ReadWordsAsync("systemctl", ["is-active", "--", .. units], cancel);
        if (states.Length != units.Length)
        {
            throw new SetupException($"systemd does not say whether units of an earlier cluster still run: see 'systemctl is-active {string.Join(' ', units)}'");
        }

        if (states.Any(state => state is not ("inactive" or "failed")))
        {
            string other = services.Length > 0 ? ", or add --force" : "";
            throw new SetupException(
                $"units of an earlier cluster still run here: run 'systemctl stop {string.Join(' ', units)}', "
                + $"then run this command again{other}");
        }
    }
}
