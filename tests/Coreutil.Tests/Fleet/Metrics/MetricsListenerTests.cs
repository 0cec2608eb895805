using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Metrics;

// The socket of metrics_listen (fleetd(8)).
public sealed class MetricsListenerTests : IAsyncLifetime
{
    private readonly FakeMachine _machine = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("fleet").FullName;
    private readonly HttpClient _http = new();
    private readonly IPEndPoint _address = new(IPAddress.Loopback, FreePorts.Next());
    private LoopbackServer? _store;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private FleetConfig Config => new()
    {
        EtcdServers = [_store!.Url],
        EtcdRequestTimeout = TimeSpan.FromSeconds(10),
        MachineId = FakeMachine.Id,
        PublicIp = "127.0.0.1",
        StateDirectory = _directory,
        Listen = [new($"unix://{_directory}/fleet.sock")],
        DockerEndpoint = new($"unix://{_directory}/docker.sock"),
        MetricsListen = _address,
    };

    public async ValueTask InitializeAsync() => _store = await FakeKeysServer.StartAsync(_machine.Keys);

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _store!.DisposeAsync();
        await _machine.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task The_address_serves_nothing_but_the_metrics()
    {
        await using var daemon = await StartAsync();

        foreach (string path in (string[])["/", "/page.js", "/fleet/v1/units", "/fleet/v1/x-overview", "/v2/keys", "/metrics/a"])
        {
            Assert.Equal(HttpStatusCode.NotFound, await AskAsync(HttpMethod.Get, _address, path));
        }

        Assert.Equal(HttpStatusCode.MethodNotAllowed, await AskAsync(HttpMethod.Post, _address));
        Assert.Equal(HttpStatusCode.OK, await AskAsync(HttpMethod.Head, _address));
    }

    [Fact]
    public async Task A_reload_moves_the_address_and_keeps_it_if_the_new_one_is_busy()
    {
        await using var daemon = await StartAsync();
        var moved = new IPEndPoint(IPAddress.Loopback, FreePorts.Next());

        Assert.False(await daemon.ReloadAsync(Config with { MetricsListen = new(IPAddress.Loopback, _store!.Url.Port) }, Cancel));
        Assert.Equal(HttpStatusCode.OK, await AskAsync(HttpMethod.Get, _address));

        Assert.True(await daemon.ReloadAsync(Config with { MetricsListen = moved }, Cancel));
        Assert.Equal(HttpStatusCode.OK, await AskAsync(HttpMethod.Get, moved));
        await Assert.ThrowsAsync<HttpRequestException>(() => AskAsync(HttpMethod.Get, _address));

        Assert.True(await daemon.ReloadAsync(Config with { MetricsListen = null }, Cancel));
        await Assert.ThrowsAsync<HttpRequestException>(() => AskAsync(HttpMethod.Get, moved));
    }

    [Fact]
    public async Task A_busy_address_does_not_prevent_the_start_and_is_tried_again()
    {
        using var other = new TcpListener(_address);
        other.Start();

        await using var daemon = await StartAsync();

        Assert.True(await daemon.ReloadAsync(Config, Cancel));
        other.Stop();
        await Cluster.TestNodes.UntilAsync(async () => await Record.ExceptionAsync(() => AskAsync(HttpMethod.Get, _address)) is null);
    }

    [Theory]
    [InlineData("10", 4000)]
    [InlineData("1.5", 750)]
    [InlineData("0", 4000)]
    [InlineData("NaN", 4000)]
    [InlineData("soon", 4000)]
    public async Task A_short_timeout_of_Prometheus_shortens_the_wait(string timeout, int milliseconds)
    {
        var waited = TimeSpan.Zero;
        await using var listener = await MetricsListener.StartAsync(_address, ReadAsync, Cancel);
        _http.DefaultRequestHeaders.Add("X-Prometheus-Scrape-Timeout-Seconds", timeout);

        await AskAsync(HttpMethod.Get, _address);

        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), waited);

        Task<string> ReadAsync(TimeSpan patience, CancellationToken cancel)
        {
            waited = patience;
            return Task.FromResult("");
        }
    }

    private Task<FleetDaemon> StartAsync() =>
        FleetDaemon.StartAsync(Config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);

    private async Task<HttpStatusCode> AskAsync(HttpMethod method, IPEndPoint address, string path = "/metrics")
    {
        using var request = new HttpRequestMessage(method, $"http://{address}{path}");
        using var reply = await _http.SendAsync(request, Cancel);
        return reply.StatusCode;
    }
}
