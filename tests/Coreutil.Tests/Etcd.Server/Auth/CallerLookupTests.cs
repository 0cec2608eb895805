using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Tests.Etcd.Server.Auth;

// sock_diag(7), with the real kernel. The clients have the user of the server, so a wrong answer would make them administrators.
public sealed class CallerLookupTests : IDisposable
{
    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly CallerLookup _lookup = new("/none");

    public CallerLookupTests() => _server.Start();

    private IPEndPoint Address => (IPEndPoint)_server.LocalEndpoint;

    public void Dispose() => _server.Dispose();

    [Fact]
    public void A_client_is_known_until_it_closes_its_socket()
    {
        using var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        client.Connect(Address);
        using var accepted = _server.AcceptSocket();
        var from = (IPEndPoint)accepted.RemoteEndPoint!;
        Assert.Equal(new(CallerKind.Administrator), _lookup.Identify(from, Address, isBridge: false));

        client.Close();

        // A process that another test is starting may hold the socket for a moment.
        Assert.Equal(0, accepted.Receive(new byte[1]));
        Assert.True(SpinWait.SpinUntil(() => _lookup.Identify(from, Address, false)?.Kind == CallerKind.Unknown, TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public void A_listener_on_the_port_of_a_client_is_not_that_client() =>
        Assert.Equal(new(CallerKind.Unknown), _lookup.Identify(client: Address, new(IPAddress.Loopback, 1), isBridge: false));

    [Fact]
    public void A_client_without_a_socket_here_is_a_container_only_at_a_bridge()
    {
        IPEndPoint client = IPEndPoint.Parse("192.0.2.2:5000"), server = IPEndPoint.Parse("192.0.2.1:4001");

        Assert.Equal(new(CallerKind.BridgedContainer), _lookup.Identify(client, server, isBridge: true));
        Assert.Null(_lookup.Identify(client, server, isBridge: false));
        Assert.Equal(new(CallerKind.Unknown), _lookup.Identify(new(server.Address, 5000), server, isBridge: false));
    }
}
