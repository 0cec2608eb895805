using Coreutil.Proxy.Backends;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Proxy.RawBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress-http.md, "Connections to the program"
public sealed class IngressReuseTests : IAsyncDisposable
{
    private const string OkOfNode = "HTTP/1.1 200 OK\r\nKeep-Alive: timeout=5\r\nContent-Length: 0\r\n\r\n";
    private readonly RawBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("GET", "")]
    [InlineData("PUT", "")]
    [InlineData("DELETE", "")]
    [InlineData("LOCK", "")]
    [InlineData("POST", "Expect: 100-continue\r\nContent-Length: 0\r\n")]
    public async Task A_request_that_ends_a_new_connection_runs_once(string method, string headers)
    {
        await _bench.StartAsync(_ => null);

        Assert.Equal("502", (await _bench.SendAsync(method, headers: headers)).Status);
        Assert.Single(_bench.Requests);
    }

    [Theory]
    [InlineData("GET", "", 2)]
    [InlineData("DELETE", "", 2)]
    [InlineData("PUT", "x", 1)]
    [InlineData("POST", "", 1)]
    [InlineData("PATCH", "", 1)]
    [InlineData("LOCK", "", 1)]
    public async Task A_request_that_ends_a_used_connection_is_repeated_only_if_idempotent(string method, string body, int runs)
    {
        await _bench.StartAsync(request => IsFirst(request) ? Ok : null);

        Assert.Equal("502", await SendOnUsedConnectionAsync(method, body));
        Assert.Equal(runs, _bench.Requests.Count);
    }

    [Theory]
    [InlineData("GET")]
    [InlineData("PUT")]
    [InlineData("PROPFIND")]
    public async Task An_idempotent_request_outlasts_each_closed_connection(string method)
    {
        await _bench.StartAsync(request => request.IsReused ? null : OkOfNode);

        Assert.Equal("200", await SendOnUsedConnectionAsync(method));
        Assert.Equal("200", await SendOnUsedConnectionAsync(method));
    }

    [Fact]
    public async Task A_request_whose_response_has_begun_is_not_repeated()
    {
        await _bench.StartScriptAsync(async request =>
        {
            await request.Connection.WriteAsync(IsFirst(request) ? Ok : "HTTP/1.1 2");
            return IsFirst(request);
        });

        Assert.Equal("502", await SendOnUsedConnectionAsync("GET"));
        Assert.Single(_bench.Requests);
    }

    [Theory]
    [SlowTest]
    [InlineData(Ok, 850)]
    [InlineData(OkOfNode, 0)]
    [InlineData("HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n", 0)]
    public async Task A_POST_avoids_a_connection_that_the_program_may_be_closing(string response, int idleMilliseconds)
    {
        await _bench.StartAsync(request => request.IsReused ? null : response);

        for (int round = 0; round < 3; round++)
        {
            await Task.Delay(idleMilliseconds);
            Assert.Equal("200", (await _bench.SendAsync("POST", body: "x")).Status);
        }

        Assert.Equal(3, _bench.Requests.Count);
    }

    [Fact]
    [SlowTest]
    public async Task Each_idle_connection_is_closed()
    {
        using var closed = new SemaphoreSlim(0);
        await _bench.StartScriptAsync(async request =>
        {
            await request.Connection.WriteAsync(Ok);
            await request.Connection.ReadAsync(1);
            closed.Release();
            return false;
        });

        for (int round = 0; round < 2; round++)
        {
            await _bench.SendAsync("GET");
            Assert.True(await closed.WaitAsync(RawSockets.Timeout));
        }
    }

    [Theory]
    [InlineData("HEAD", "", "200 OK\r\nContent-Length: 44")]
    [InlineData("HEAD", "", "200 OK")]
    [InlineData("GET", "", "204 No Content\r\nContent-Length: 44")]
    [InlineData("GET", "", "304 Not Modified\r\nTransfer-Encoding: chunked")]
    [InlineData("GET", "", "200 OK\r\nContent-Length: 0\r\nContent-Length: 44")]
    [InlineData("POST", "unread", "403 Forbidden\r\nContent-Length: 0")]
    [InlineData("GET", "unread", "200 OK\r\nContent-Length: 0")]
    public async Task Late_bytes_after_a_doubtful_response_do_not_answer_the_next_request(string method, string body, string head)
    {
        await _bench.StartAsync(request => request switch
        {
            { IsReused: true } => "HTTP/1.1 299 Leaked\r\nContent-Length: 0\r\n\r\n",
            _ => IsFirst(request) ? $"HTTP/1.1 {head}\r\n\r\n" : Ok,
        });

        for (int round = 0; round < 2; round++)
        {
            await _bench.SendAsync(method, "/first", body: body);
        }

        Assert.Equal("200", (await _bench.SendAsync("GET")).Status);
    }

    [Fact]
    public async Task An_upload_with_an_early_response_arrives_whole_and_ends_its_connection()
    {
        var answered = new TaskCompletionSource();
        var uploaded = new TaskCompletionSource<RawMessage>();
        await _bench.StartScriptAsync(async request =>
        {
            await request.Connection.WriteAsync(Ok);
            if (answered.TrySetResult())
            {
                uploaded.SetResult(await request.Connection.ReadBodyAsync(request.Head));
            }

            return true;
        });
        await _bench.Client.WriteAsync(RequestOf("POST", "/", "Content-Length: 500000\r\n"));
        await answered.Task;

        await _bench.Client.WriteAsync(new('x', 500_000));
        await _bench.Client.ReadResponseAsync();
        await _bench.SendAsync("GET");

        Assert.True((await uploaded.Task).IsComplete);
        Assert.DoesNotContain(_bench.Requests, request => request.IsReused);
    }

    [Fact]
    public async Task A_connection_that_is_too_young_for_one_sweep_is_closed_by_the_next()
    {
        var time = new SteppedTime();
        var idle = new IdleClients(time);
        using var response = new HttpResponseMessage();
        using var request = new HttpRequestMessage();
        using BackendClient old = new(null!, time), young = new(null!, time);
        idle.Return(old);
        time.Advance(BackendClient.IdleTimeout / 2);
        young.OnResponse(response);
        idle.Return(young);

        await time.PassRestAsync(BackendClient.IdleTimeout);
        await time.PassAsync(BackendClient.IdleTimeout);

        await Eventually.IsTrueAsync(IsClosed, "the younger client stays open");

        bool IsClosed() => Record.Exception(() => { _ = young.SendAsync(request, ProxyBench.Cancel); }) is ObjectDisposedException;
    }

    private static bool IsFirst(RawRequest request) => request.Head.FirstLine.Contains("/first", StringComparison.Ordinal);

    /// <summary>Returns the status. It tries again if a busy machine has let the connection expire.</summary>
    private async Task<string> SendOnUsedConnectionAsync(string method, string body = "")
    {
        for (int attempt = 0; ; attempt++)
        {
            Assert.True(attempt < 20, "no connection is used twice");
            await _bench.SendAsync("GET", "/first");
            _bench.Requests.Clear();
            var response = await _bench.SendAsync(method, body: body);
            if (_bench.Requests.First().IsReused)
            {
                return response.Status;
            }
        }
    }
}
