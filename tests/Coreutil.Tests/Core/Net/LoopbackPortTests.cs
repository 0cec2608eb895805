using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;

namespace Coreutil.Tests.Core.Net;

public sealed class LoopbackPortTests
{
    [Fact]
    public async Task A_port_is_open_only_when_its_program_listens()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        int port = ((IPEndPoint)socket.LocalEndPoint!).Port;
        Assert.False(await LoopbackPort.IsOpenAsync(port, TestContext.Current.CancellationToken));

        socket.Listen();

        Assert.True(await LoopbackPort.IsOpenAsync(port, TestContext.Current.CancellationToken));
    }
}
