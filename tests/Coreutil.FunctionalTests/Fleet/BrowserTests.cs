using System.Net;
using System.Net.Sockets;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>The tests' browser, which shares the host with tests that add and remove networks.</summary>
public sealed class BrowserTests : IDisposable
{
    /// <summary>Chromium reacts to a new address within milliseconds, if it sees it.</summary>
    private static readonly TimeSpan _reactionTime = TimeSpan.FromSeconds(2);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_request_outlasts_a_new_network_of_the_host()
    {
        var cancel = TestContext.Current.CancellationToken;
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        using var server = new TcpListener(IPAddress.Loopback, FreePorts.Next());
        server.Start();

        // The server never answers the handshake, so the request waits until the server closes.
        var request = browser.EvaluateAsync($"fetch('https://{server.LocalEndpoint}').catch(() => 'failed')");
        using var connection = await server.AcceptSocketAsync(cancel).AsTask().WaitAsync(TimeSpan.FromMinutes(1), cancel);
        await using var network = await ClusterNetwork.CreateAsync(machines: 0);
        await Task.Delay(_reactionTime, cancel);
        Assert.False(request.IsCompleted, "Chromium has aborted its request");

        server.Stop();
        connection.Close();
        Assert.Equal("failed", await request);
    }
}
