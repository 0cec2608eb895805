using System.Net;
using System.Net.Sockets;
using Coreutil.Http;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Http;

public sealed class HttpServerTests : IDisposable
{
    private readonly int _port = FreePorts.Next();
    private readonly HttpClient _client = new();
    private readonly TaskCompletionSource _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _client.Dispose();

    [Fact]
    public async Task A_request_sees_nothing_of_the_previous_one_on_its_connection()
    {
        HashSet<string> connections = [];
        await using var server = await StartAsync(http =>
        {
            connections.Add(http.Connection.Id);
            string seen = $"{http.Request.Query["name"]}|{http.Items["user"]}";
            http.Items["user"] = "root";
            return http.Response.WriteAsync(seen, http.RequestAborted);
        });

        string[] answers = [await GetAsync("/?name=first"), await GetAsync("/")];

        Assert.Equal(["first|", "|"], answers);
        Assert.Single(connections);
    }

    [Fact]
    public async Task A_stop_waits_for_an_open_request()
    {
        await using var server = await StartAsync(AnswerWhenReleasedAsync);
        var answer = GetAsync("/");
        await _arrived.Task.Soon();

        var stop = server.StopAsync(Cancel);
        Assert.False(stop.IsCompleted);
        _released.SetResult();

        Assert.Equal("late", await answer);
        await stop;
    }

    [Fact]
    public async Task Disposal_ends_an_open_request()
    {
        var server = await StartAsync(AnswerWhenReleasedAsync);
        var answer = GetAsync("/");
        await _arrived.Task.Soon();

        await server.DisposeAsync();

        await Assert.ThrowsAsync<HttpRequestException>(() => answer);
    }

    [Fact]
    public async Task A_failed_start_closes_the_ports_that_it_has_opened()
    {
        using var busy = new TcpListener(IPAddress.Loopback, 0);
        busy.Start();

        await Assert.ThrowsAsync<IOException>(() => HttpServer.StartAsync(
            kestrel =>
            {
                kestrel.Listen(IPAddress.Loopback, _port);
                kestrel.Listen(busy.LocalEndpoint);
            },
            AnswerWhenReleasedAsync,
            Cancel));

        // A child process of another test holds a copy of each socket until it executes its program.
        await Eventually.IsTrueAsync(IsFree, "the first port stays open");

        bool IsFree()
        {
            using var probe = new TcpListener(IPAddress.Loopback, _port);
            return Record.Exception(probe.Start) is null;
        }
    }

    private Task<HttpServer> StartAsync(RequestDelegate answer) =>
        HttpServer.StartAsync(kestrel => kestrel.Listen(IPAddress.Loopback, _port), answer, Cancel);

    private Task<string> GetAsync(string target) => _client.GetStringAsync(new Uri($"http://127.0.0.1:{_port}{target}"), Cancel);

    private async Task AnswerWhenReleasedAsync(HttpContext http)
    {
        _arrived.TrySetResult();
        await _released.Task.WaitAsync(http.RequestAborted);
        await http.Response.WriteAsync("late", http.RequestAborted);
    }
}
