using System.Net;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Health;

namespace Coreutil.Tests.Fleet.Health;

// docs/reference/ingress.md, "Checks".
public sealed class PortStateTests
{
    private static readonly TcpSocket _listener = new(IPAddress.Loopback, TcpSocketState.Listen, Unread: 0, IsAccepted: true);

    // The kernel counts the end of a connection as one byte.
    [Theory]
    [InlineData(TcpSocketState.CloseWait, 50u, true)]
    [InlineData(TcpSocketState.CloseWait, 1u, false)]
    [InlineData(TcpSocketState.Established, 50u, true)]
    [InlineData(TcpSocketState.Listen, 50u, false)]
    public void An_unread_request_shows_a_stall_also_after_its_client_has_left(TcpSocketState state, uint unread, bool isStalled)
    {
        var queued = _listener with { State = TcpSocketState.Established, IsAccepted = false };

        Assert.Equal(isStalled, new PortState([_listener, queued, _listener with { State = state, Unread = unread }]).IsStalled);
    }

    [Fact]
    public void A_second_listener_beside_loopback_is_enough() =>
        Assert.Null(new PortState([_listener, _listener with { Address = IPAddress.IPv6Any }]).OnlyLoopback);

    [Fact]
    public void A_connection_is_no_listener() =>
        Assert.Null(new PortState([_listener with { State = TcpSocketState.Established }]).OnlyLoopback);
}
