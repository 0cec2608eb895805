using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>A member answers on each of its addresses. If one is unavailable, the start fails and names it.</summary>
public sealed class ListenersTests : IAsyncLifetime
{
    private static readonly TlsSettings _tls = new("/none/certificate", "/none/key", "", false);
    private readonly RecordedLog _log = new();
    private readonly SocketLoops _loops = new(count: 2);
    private readonly Listeners _listeners;
    private readonly HttpClient _http = new();

    public ListenersTests() =>
        _listeners = new Listeners(_log, TimeProvider.System, new(100, reserved: 0, NullLogger.Instance), PortKind.Client, _loops);

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _listeners.DisposeAsync();
        await _loops.DisposeAsync();
    }

    [Fact]
    public async Task Every_address_answers_until_the_listeners_stop()
    {
        ImmutableArray<Uri> urls = [.. ((string[])["127.0.0.1", "localhost", "0.0.0.0", "[::]"]).Select(host => new Uri($"http://{host}:{FreePorts.Next()}"))];
        await ListenAsync(TlsSettings.None, urls);

        Assert.All(urls, url => Assert.Contains($"etcdmain: listening for tests on {url.OriginalString}", _log.Lines));
        foreach (var url in urls)
        {
            Assert.Equal("here", await _http.GetStringAsync(Local(url), TestContext.Current.CancellationToken));
        }

        await _listeners.StopAsync(CancellationToken.None);
        foreach (var url in urls)
        {
            await Assert.ThrowsAsync<HttpRequestException>(() => _http.GetStringAsync(Local(url), TestContext.Current.CancellationToken));
        }
    }

    [Fact]
    public async Task An_address_in_use_is_reported_with_its_purpose()
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        await ListenAsync(TlsSettings.None, url);

        var refused = await Assert.ThrowsAsync<EtcdStartException>(() => ListenAsync(TlsSettings.None, url));

        Assert.StartsWith($"cannot listen on {url.OriginalString} for tests: ", refused.Message, StringComparison.Ordinal);
    }

    // A port that should be encrypted must never be opened without encryption.
    [Fact]
    public async Task An_address_with_TLS_needs_a_usable_certificate()
    {
        var url = new Uri($"https://127.0.0.1:{FreePorts.Next()}");

        var without = await Assert.ThrowsAsync<EtcdStartException>(() => ListenAsync(TlsSettings.None, url));
        var unusable = await Assert.ThrowsAsync<EtcdStartException>(() => ListenAsync(_tls, url));

        Assert.Equal($"TLS key/cert must be provided for {url.OriginalString}, which is for tests", without.Message);
        Assert.Contains("/none/certificate", unusable.Message, StringComparison.Ordinal);
        Assert.Empty(_log.Lines);
    }

    [Fact]
    public async Task A_certificate_for_an_address_without_TLS_is_reported_as_ignored()
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");

        await ListenAsync(_tls, url);

        Assert.Equal(1, _log.Count($"The scheme of url {url.OriginalString} is http while key/cert files are presented"));
        Assert.Equal("here", await _http.GetStringAsync(url, TestContext.Current.CancellationToken));
    }

    // The loop delivers the body. The handler of users hashes a password after it, and must not do so on the loop.
    [Fact]
    public async Task Long_work_stays_in_the_pool_after_a_late_body()
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        var (waiting, isInPool) = (new TaskCompletionSource(), new TaskCompletionSource<bool>());
        await _listeners.ListenAsync([url], [], TlsSettings.None, "tests", HandleAsync, TestContext.Current.CancellationToken);
        using var client = new TcpClient(url.Host, url.Port);

        client.Client.Send("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"u8);
        await waiting.Task.Soon();
        client.Client.Send("{}"u8);

        Assert.True(await isInPool.Task.Soon());

        async Task HandleAsync(HttpContext context)
        {
            await LongWork.BeginAsync();
            var reading = JsonBody.ReadAsync(context);
            _ = Task.Run(waiting.SetResult);
            await reading;
            isInPool.SetResult(Thread.CurrentThread.IsThreadPoolThread);
        }
    }

    // One client with expensive pipelined requests once delayed all other clients by more than a second.
    [Fact]
    public async Task A_loop_never_runs_two_pipelined_requests_in_a_row()
    {
        const int Requests = 40;
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        var places = new ConcurrentQueue<char>();
        await _listeners.ListenAsync([url], [], TlsSettings.None, "tests", Handle, TestContext.Current.CancellationToken);
        using var client = new TcpClient(url.Host, url.Port);

        // Kestrel begins each connection in the pool. It then waits for the loop.
        while (!places.Contains('L'))
        {
            client.Client.Send(Pipelined(1));
            await client.Client.ReceiveAsync(new byte[1000], TestContext.Current.CancellationToken).Soon();
        }

        places.Clear();
        client.Client.Send(Pipelined(Requests));
        await Eventually.IsTrueAsync(() => places.Count == Requests, "requests are missing");

        Assert.DoesNotContain("LL", string.Concat(places), StringComparison.Ordinal);

        Task Handle(HttpContext context)
        {
            places.Enqueue(Thread.CurrentThread.IsThreadPoolThread ? 'p' : 'L');
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task The_pipelined_requests_of_a_lost_client_are_dropped()
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        var (begun, ended, count) = (new TaskCompletionSource(), new TaskCompletionSource(), 0);
        await _listeners.ListenAsync([url], [], TlsSettings.None, "tests", HandleAsync, TestContext.Current.CancellationToken);
        using (var client = new TcpClient(url.Host, url.Port))
        {
            client.Client.Send(Pipelined(40));
            await begun.Task.Soon();
            client.Client.Close(timeout: 0);
        }

        await ended.Task.Soon();

        Assert.InRange(count, 1, 2);

        async Task HandleAsync(HttpContext context)
        {
            if (Interlocked.Increment(ref count) == 1)
            {
                context.Features.GetRequiredFeature<IConnectionCompleteFeature>().OnCompleted(_ => Task.FromResult(ended.TrySetResult()), ended);
                begun.SetResult();
                await Task.Delay(Timeout.Infinite, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    [Theory]
    [InlineData(999, "200")]
    [InlineData(1000, "431")]
    public async Task A_request_has_at_most_a_thousand_headers(int besideHost, string status)
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        await ListenAsync(TlsSettings.None, url);
        using var client = new TcpClient(url.Host, url.Port);
        using var answer = new StreamReader(client.GetStream());

        client.Client.Send(Encoding.ASCII.GetBytes($"GET / HTTP/1.1\r\nHost: a\r\n{string.Concat(Enumerable.Repeat("a:b\r\n", besideHost))}\r\n"));

        Assert.StartsWith($"HTTP/1.1 {status} ", await answer.ReadLineAsync(TestContext.Current.CancellationToken).Soon(), StringComparison.Ordinal);
    }

    private static byte[] Pipelined(int requests) => Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat("GET / HTTP/1.1\r\nHost: a\r\n\r\n", requests)));

    private static Uri Local(Uri url) => new($"http://127.0.0.1:{url.Port}");

    private Task ListenAsync(TlsSettings tls, params ImmutableArray<Uri> urls) =>
        _listeners.ListenAsync(urls, [], tls, "tests", request => request.Response.WriteAsync("here"), TestContext.Current.CancellationToken);
}
