using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tasks;

namespace Coreutil.Supervisor.Loading;

/// <summary>
/// Represents services and targets of the host that older unit files require. The host has no such units, but it may run the daemons: etcd on its port, Docker
/// on its socket. Targets count as reached as soon as the supervisor runs.
/// </summary>
public sealed class HostStandIns(IPEndPoint etcd, string dockerSocket = "/var/run/docker.sock")
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private static readonly FrozenSet<string> _targets = FrozenSet.ToFrozenSet(
    [
        "basic.target", "default.target", "local-fs.target", "multi-user.target", "network-online.target", "network.target", "paths.target",
        "remote-fs.target", "sockets.target", "sysinit.target", "timers.target",
    ]);

    public static IEnumerable<string> Targets => _targets;

    /// <summary>Daemons that a host may run itself, whatever its init system is.</summary>
    public static ImmutableArray<string> Daemons { get; } = ["etcd.service", "etcd2.service", "fleet.service", "docker.service"];

    /// <summary>Returns true if the name stands for something on the host, although it has no unit file.</summary>
    public bool Knows(string unit) =>
        unit is "etcd.service" or "etcd2.service" or "fleet.service" || _targets.Contains(unit) || (unit == "docker.service" && File.Exists(dockerSocket));

    /// <summary>Returns true if the daemon accepts connections now.</summary>
    public async Task<bool> ProbeAsync(string unit, CancellationToken cancel)
    {
        EndPoint? endpoint = unit switch
        {
            "etcd.service" or "etcd2.service" => etcd,
            "docker.service" => new UnixDomainSocketEndPoint(dockerSocket),
            _ => null,
        };
        if (endpoint is null)
        {
            return true;
        }

        using var limit = new Deadline(_patience, TimeProvider.System, cancel);
        using var socket = endpoint is IPEndPoint
            ? new Socket(SocketType.Stream, ProtocolType.Tcp)
            : new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(endpoint, limit.Token);
            return true;
        }
        catch (Exception silent) when (silent is SocketException || (silent is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            return false;
        }
    }
}
