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
    private static readonly string[] _fleetRecords = ["registry", "launched"];

    public static async Task PrepareAsync(ClusterDirectory cluster, ClusterMember member, JoinTarget? join, CancellationToken cancel)
    {
        string settings = await ReadVariablesAsync(DaemonUnits.Etcd, InstalledServices.StoreVariables, cancel);
        string data = VariableLines.Get(settings, "ETCD_DATA_DIR") ?? InstalledServices.StoreDirectory;
        if (EtcdServer.HasRunIn(new EtcdConfig { DataDirectory = data, WalDirectory = VariableLines.Get(settings, "ETCD_WAL_DIR") ?? "" }))
        {
            if (join is not null && !cluster.HasJoinedWith(join.Token))
            {
                throw new SetupException(
                    $"this machine already has the data of a cluster: to join anew, run 'systemctl stop fleet etcd' and move {data}/member away; to keep the data, leave out --join");
            }

            await CheckAddressAsync(cluster, member, cancel);
        }
        else if (join is not null)
        {
            var fleet = await ReadFleetAsync(cancel);
            await CheckStoppedAsync(fleet, [DaemonUnits.Fleet, DaemonUnits.Etcd], cancel);
            cluster.Join(await JoinClient.JoinAsync(member, join, cluster.Claim(), cancel), member.Address, join.Token);
            ForgetOldFleet(fleet);
        }
        else if (cluster.JoinedCluster is not null)
        {
            throw new SetupException(
                $"this machine belongs to a cluster, but {data} has no data: join again with --join, restore a backup, or move {InstalledServices.ClusterDirectory} away to begin a new cluster");
        }
        else
        {
            var fleet = await ReadFleetAsync(cancel);
            await CheckStoppedAsync(fleet, [], cancel);
            ForgetOldFleet(fleet);
        }

        cluster.Prepare(member.Address);
        cluster.Publish(member.Address);
    }

    /// <summary>Returns the variables of a service as lines. Those of its file come last, because they have priority.</summary>
    private static async Task<string> ReadVariablesAsync(string service, string file, CancellationToken cancel) =>
        string.Join('\n', [.. await HostPrograms.ReadWordsAsync("systemctl", ["show", "--property=Environment", "--value", service], cancel), VariableLines.Read(file)]);

    /// <summary>Reads the directories of fleetd.</summary>
    private static async Task<FleetConfig> ReadFleetAsync(CancellationToken cancel)
    {
        string variables = await ReadVariablesAsync(DaemonUnits.Fleet, InstalledServices.FleetVariables, cancel);
        return FleetConfigReader.Read(VariableLines.Read(FleetConfig.DefaultFile), FleetConfig.DefaultFile, Find, new Dictionary<string, string>());

        string? Find(string name) => name is "FLEET_UNITS_DIRECTORY" or "FLEET_STATE_DIR" ? VariableLines.Get(variables, name) : null;
    }

    /// <summary>Only a lone member can get a new address or its first certificate. Other members would no longer reach it.</summary>
    private static async Task CheckAddressAsync(ClusterDirectory cluster, ClusterMember member, CancellationToken cancel)
    {
        using var http = new EtcdHttpClient(new EtcdClientOptions { Endpoints = [member.RootSocket] });
        try
        {
            if (!member.Address.Equals(cluster.Address) && (await new MembersApi(http).ListAsync(cancel)).Length > 1)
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

    /// <summary>Units of an earlier cluster could run twice. Those that are starting or stopping count too.</summary>
    /// <param name="services">Further units that must not run.</param>
    private static async Task CheckStoppedAsync(FleetConfig fleet, string[] services, CancellationToken cancel)
    {
        string[] files = Directory.Exists(fleet.UnitsDirectory) ? Directory.GetFiles(fleet.UnitsDirectory) : [];
        // A template has no state.
        string[] units = [.. services, .. files.Select(path => Path.GetFileName(path)).Where(name => !name.Contains("@.", StringComparison.Ordinal))];
        string[] states = units.Length == 0 ? [] : await HostPrograms.ReadWordsAsync("systemctl", ["is-active", "--", .. units], cancel);
        if (states.Length != units.Length)
        {
            throw new SetupException($"systemd does not say whether units of an earlier cluster still run: see 'systemctl is-active {string.Join(' ', units)}'");
        }

        if (states.Any(state => state is not ("inactive" or "failed")))
        {
            throw new SetupException($"units of an earlier cluster still run here: run 'systemctl stop {string.Join(' ', units)}', then run this command again");
        }
    }

    /// <summary>fleetd would ignore the new cluster as long as it remembers the old one.</summary>
    private static void ForgetOldFleet(FleetConfig fleet)
    {
        foreach (string record in _fleetRecords.Select(name => Path.Combine(fleet.StateDirectory, name)).Where(File.Exists))
        {
            File.Delete(record);
        }
    }
}
