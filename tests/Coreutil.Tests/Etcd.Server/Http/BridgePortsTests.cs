using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Coreutil.Cluster.Access;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Tests.Etcd.Server.Http;

// etcd(1), --listen-bridges. The port is fixed, so each bridge is a random address of the loopback interface.
public sealed class BridgePortsTests
{
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(10);

    private readonly RecordedLog _log = new();
    private readonly SteppedTime _time = new();
    private readonly EtcdConfig _config = new() { ListenBridges = ["docker0", "br-*"] };
    private readonly Bridge _docker = BridgeNamed("docker0");
    private volatile Bridge[] _present;

    public BridgePortsTests()
    {
        Assert.SkipUnless(IsFree(BridgeNamed("any")), "another program listens on port 4001 of all addresses");
        _present = [_docker];
    }

    [Theory]
    [InlineData("/_coreos.com/fleet", 1)]
    [InlineData("/_coreos.com", 1)]
    [InlineData("/_coreos.com/fleet/job", 0)]
    public async Task Containers_are_served_only_while_all_keys_of_fleet_are_protected(string key, int ports)
    {
        var config = MemberRules.Apply(_config, new("/_coreos.com/fleet/", new("a", "127.0.0.1", 1, ""), IsClosed: true, []), _time);

        await using var bridges = await StartAsync(config with { ProtectedKeys = ["/other", key] });

        Assert.Equal((ports, 1 - ports), (_log.Count("listening for"), _log.Count("is ignored")));
    }

    [Fact]
    public async Task One_client_port_with_TLS_rules_out_a_plain_port_on_a_bridge()
    {
        await using var bridges = await StartAsync(_config with { ListenClientUrls = [new("unix:///none"), new("https://127.0.0.1:0")] });

        Assert.Matches("must be provided for https:", Assert.Single(_log.Lines));
    }

    [Fact]
    public async Task A_busy_port_is_logged_and_opened_when_it_is_free()
    {
        using var other = new TcpListener(_docker.EndPoint);
        other.Start();
        await using var bridges = await StartAsync(_config);
        Assert.Equal(1, _log.Count("trying again"));

        other.Stop();

        await UntilAsync(() => _log.Count("listening for") == 1);
    }

    [Fact]
    public async Task The_ports_come_and_go_with_their_bridges_and_end_with_etcd()
    {
        var later = BridgeNamed("br-1");
        await using (await StartAsync(_config))
        {
            _present = [later];

            await UntilAsync(() => _log.Count("listening for containers of br-1") == 1 && IsFree(_docker));
        }

        await Eventually.IsTrueAsync(() => IsFree(later), "the port stays open");
    }

    // Two sockets can share an address only if each is bound to its own interface.
    [Fact]
    public async Task Each_bridge_serves_the_address_of_the_first_on_a_socket_of_its_own_interface()
    {
        _present = [_docker, BridgeNamed("br-1") with { Index = int.MaxValue }];

        await using var bridges = await StartAsync(_config);

        Assert.Equal((3, 1), (_log.Count("listening for"), _log.Count($"containers of br-1 on http://{_docker.EndPoint}")));
    }

    private static Bridge BridgeNamed(string name)
    {
        byte[] address = [127, (byte)Random.Shared.Next(100, 200), (byte)Random.Shared.Next(256), (byte)Random.Shared.Next(1, 255)];
        return new(name, NetworkInterface.LoopbackInterfaceIndex, new IPAddress(address));
    }

    private static bool IsFree(Bridge bridge)
    {
        using var listener = new TcpListener(bridge.EndPoint);
        return Record.Exception(() => listener.Start()) is null;
    }

    private Task UntilAsync(Func<bool> isReached) =>
        _time.PassUntilAsync(Eventually.IsTrueAsync(isReached, () => string.Join('\n', _log.Lines)), _retry);

    private async Task<BridgePorts> StartAsync(EtcdConfig config)
    {
        var bridges = new BridgePorts(config, new(maximum: 10, reserved: 1, _log), _log, _time) { FindBridges = _ => _present };
        await bridges.StartAsync(_ => Task.CompletedTask);
        return bridges;
    }
}
