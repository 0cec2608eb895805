using System.Net;
using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>A second address of a server. It refuses connections until it is opened, so clients stay at another endpoint.</summary>
internal sealed class LateRelay(string serverUrl) : IAsyncDisposable
{
    private readonly Uri _server = new(serverUrl);
    private readonly TcpListener _listener = new(IPAddress.Loopback, FreePorts.Next());

    public string Url => $"http://{_listener.LocalEndpoint}";

    public void Open()
    {
        _listener.Start();
        _ = AcceptAsync();
    }

    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task AcceptAsync()
    {
        for (; ; )
        {
            _ = RelayAsync(await _listener.AcceptTcpClientAsync());
        }
    }

    private async Task RelayAsync(TcpClient accepted)
    {
        using var client = accepted;
        using var server = new TcpClient { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(_server.Host, _server.Port);
        await Task.WhenAny(client.GetStream().CopyToAsync(server.GetStream()), server.GetStream().CopyToAsync(client.GetStream()));
    }
}
