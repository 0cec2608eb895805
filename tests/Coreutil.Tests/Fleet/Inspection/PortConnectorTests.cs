using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Agent.Inspection;

namespace Coreutil.Tests.Fleet.Inspection;

// fleetctl(1), "FORWARDED PORTS".
public sealed class PortConnectorTests
{
    [Fact]
    public async Task A_refusal_names_the_address()
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var connector = new PortConnector(unit => new($"{closed.LocalEndPoint}", new(unit, null, 5432)), new SteppedTime());

        var refusal = await Assert.ThrowsAsync<IOException>(() => connector.ConnectAsync("db.service", CancellationToken.None));

        Assert.Matches($"does not answer on {closed.LocalEndPoint}", refusal.Message);
    }
}
