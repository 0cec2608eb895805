using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Agent.Inspection;

namespace Coreutil.Tests.Fleet.Inspection;

// fleetctl(1), "FORWARDED PORTS".
public sealed class PortConnectorTests
{
    [Fact]
    public async Task A_standby_loses_its_connections_and_gets_no_new_ones()
    {
        var (time, isStandby) = (new SteppedTime(), false);
        var connector = new PortConnector(unit => new("127.0.0.1:0", new(unit, null, 5432)), time) { IsStandby = _ => isStandby };
        var guard = connector.GuardAsync("db.service", CancellationToken.None);
        Assert.False(guard.IsCompleted);

        isStandby = true;
        time.Advance(TimeSpan.FromSeconds(1));

        await Assert.ThrowsAsync<IOException>(() => guard);
        var refusal = await Assert.ThrowsAsync<IOException>(() => connector.ConnectAsync("db.service", CancellationToken.None));
        Assert.Matches("is a standby", refusal.Message);
    }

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
