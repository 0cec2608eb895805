using System.Net;
using System.Net.Sockets;
using Coreutil.CloudInit;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>Checks and explains <c>--etcd-for-containers</c>, which sets <c>--listen-bridges</c> of etcd.</summary>
internal static class ContainerAccess
{
    public const string Variable = "ETCD_LISTEN_BRIDGES";
    private const string Option = "--etcd-for-containers";

    /// <param name="address">The address of this machine in the cluster.</param>
    /// <exception cref="SetupException">The value is invalid, or does not fit this machine.</exception>
    public static void Check(string? given, IPAddress address, bool hasExternalEtcd)
    {
        if (string.IsNullOrEmpty(given))
        {
            return;
        }

        string[] patterns = given.Split(',');
        if (!patterns.All(Bridge.IsPattern) || bool.TryParse(given, out _))
        {
            throw new SetupException($"{Option} takes {Bridge.FormOfNames}, or '' to switch it off");
        }

        if (hasExternalEtcd)
        {
            throw new SetupException($"{Option} is for the built-in etcd: leave it out, and give containers the URLs of your etcd");
        }

        if (Array.Find(Bridge.Find(patterns), bridge => bridge.Address.Equals(address)) is { } outer)
        {
            throw new SetupException(
                $"{Option}: {outer.Name} has the address of this machine, so its whole network could use etcd: "
                + "name only the bridges of containers, such as docker0");
        }
    }

    /// <summary>Tells what the setting of this or an earlier run has opened.</summary>
    /// <exception cref="SetupException">A bridge exists, and its port is closed.</exception>
    public static async Task ReportAsync(string variablesFile, Action<string> report, CancellationToken cancel)
    {
        if (VariableLines.Get(VariableLines.Read(variablesFile), Variable) is not { Length: > 0 } names)
        {
            return;
        }

        report($"note: containers on {names} can read all keys of etcd, and write all but those of fleet; {Option} '' ends that");
        var bridges = Bridge.Find(names.Split(','));
        if (bridges.Length == 0)
        {
            report($"note: no bridge {names} has an address yet; etcd opens port {Bridge.Port} there when it appears");
        }

        foreach (var bridge in bridges)
        {
            await ConnectAsync(bridge, cancel);
            report($"containers on {bridge.Name} reach etcd at {bridge.EndPoint}");
        }
    }

    private static async Task ConnectAsync(Bridge bridge, CancellationToken cancel)
    {
        try
        {
            using var client = new TcpClient(AddressFamily.InterNetwork);
            await client.ConnectAsync(bridge.EndPoint, cancel);
        }
        catch (SocketException closed)
        {
            throw new SetupException(
                $"etcd and fleet run, but {bridge.EndPoint} on {bridge.Name} is closed ({closed.Message}): see 'journalctl -u etcd'",
                closed);
        }
    }
}
