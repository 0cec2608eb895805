using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Status;
using Coreutil.Http;
using Coreutil.Tests.Core.Net;

namespace Coreutil.Tests.Confd.Status;

public sealed class MetricsServerTests : IDisposable
{
    private readonly Workshop _workshop = new();
    private readonly SteppedTime _time = new();
    private readonly StatusBoard _status;

    public MetricsServerTests() => _status = new StatusBoard("env", null, _workshop, new EagerTime());

    public void Dispose() => _workshop.Dispose();

    [Fact]
    public async Task A_scraper_is_answered_repeatedly_even_after_a_silent_client()
    {
        var (server, port) = await ListenAsync();
        await using var listening = server;

        using (var silent = await ConnectAsync(port))
        {
            await _time.PassAsync(TimeSpan.FromSeconds(5));
            await _workshop.UntilLoggedAsync("metrics: ");
            await UntilClosedAsync(silent);
        }

        string metrics = await AskAsync(port, "GET /metrics");
        Assert.Contains("\r\nContent-Type: text/plain; version=0.0.4\r\n", metrics, StringComparison.Ordinal);
        Assert.EndsWith($"\r\n\r\n{_status.Metrics()}", metrics, StringComparison.Ordinal);
        string status = await AskAsync(port, "GET /status");
        Assert.Contains("\r\nContent-Type: application/json\r\n", status, StringComparison.Ordinal);
        Assert.EndsWith($"\r\n\r\n{Encoding.UTF8.GetString(_status.Json())}", status, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("GET /other")]
    [InlineData("GET /Metrics")]
    [InlineData("POST /metrics")]
    public async Task Another_request_is_told_the_two_paths(string request)
    {
        var (server, port) = await ListenAsync();
        await using var listening = server;

        string answer = await AskAsync(port, request);

        Assert.StartsWith("HTTP/1.1 404 Not Found\r\n", answer, StringComparison.Ordinal);
        Assert.EndsWith("\r\n\r\nGET /metrics or /status\n", answer, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silent_client_delays_neither_other_clients_nor_the_end()
    {
        var (server, port) = await ListenAsync();
        using var silent = await ConnectAsync(port);

        Assert.StartsWith("HTTP/1.1 200 OK\r\n", await AskAsync(port, "GET /metrics"), StringComparison.Ordinal);

        await server.DisposeAsync().AsTask().Soon();
        await UntilClosedAsync(silent);
    }

    [Theory]
    [InlineData(15 << 10, 15 << 10, "200")]
    [InlineData(16 << 10, 0, "414")]
    [InlineData(0, 16 << 10, "431")]
    public async Task The_request_line_and_the_headers_have_a_limit(int queryBytes, int headerBytes, string code)
    {
        var (server, port) = await ListenAsync();
        await using var listening = server;
        using var client = await ConnectAsync(port);
        using var answer = new StreamReader(client.GetStream());

        await SendAsync(client, $"GET /metrics?{new string('q', queryBytes)}", $"X: {new string('h', headerBytes)}\r\n");

        Assert.StartsWith($"HTTP/1.1 {code} ", await answer.ReadLineAsync().Soon(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_past_the_limit_is_refused()
    {
        var (server, port) = await ListenAsync();
        await using var listening = server;
        var clients = await Task.WhenAll(Enumerable.Range(0, 256).Select(_ => ConnectAsync(port)));
        await Eventually.IsTrueAsync(() => _time.Awaited.Length == clients.Length, "not all clients are accepted");

        using var refused = await ConnectAsync(port);

        await UntilClosedAsync(refused);
        Array.ForEach(clients, client => client.Dispose());
    }

    [Fact]
    public async Task An_address_in_use_prevents_the_start()
    {
        var (server, port) = await ListenAsync();
        await using var listening = server;

        var failure = await Assert.ThrowsAsync<ConfdException>(() => StartAsync($"localhost:{port}"));

        Assert.Equal($"metrics-address localhost:{port}: Address already in use", failure.Message);
    }

    [Theory]
    [InlineData("nonsense")]
    [InlineData("127.0.0.1")]
    [InlineData("127.0.0.1:x")]
    public async Task An_invalid_address_is_refused(string address) => Assert.Equal(
        $"metrics-address {address} is not of the form address:port",
        (await Assert.ThrowsAsync<ConfdException>(() => StartAsync(address))).Message);

    private Task<HttpServer> StartAsync(string address) =>
        MetricsServer.StartAsync(address, _status, _workshop, _time, CancellationToken.None);

    private Task<(HttpServer Server, int Port)> ListenAsync() => FreePort.StartAsync<HttpServer>(async port =>
    {
        try
        {
            return await StartAsync($"127.0.0.1:{port}");
        }
        catch (ConfdException)
        {
            return null;
        }
    });

    private static async Task<TcpClient> ConnectAsync(int port)
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port);
        return client;
    }

    /// <summary>Reads up to the end of the connection, which the server must close after one answer.</summary>
    private static async Task<string> AskAsync(int port, string request)
    {
        using var client = await ConnectAsync(port);
        await SendAsync(client, request);
        using var reader = new StreamReader(client.GetStream());
        return await reader.ReadToEndAsync().Soon();
    }

    private static async Task SendAsync(TcpClient client, string request, string headers = "") =>
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"{request} HTTP/1.1\r\nHost: h\r\n{headers}\r\n"));

    private static Task UntilClosedAsync(TcpClient client) => Eventually.IsTrueAsync(
        () => client.Client.Poll(TimeSpan.Zero, SelectMode.SelectRead) && client.Available == 0, "the connection is still open");
}
