using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>
/// Tests against a server that follows https://developer.hashicorp.com/consul/api-docs/kv and .../api-docs/features/blocking.
/// Debian 12 has no package of Consul.
/// </summary>
public sealed class ConsulBackendTests
{
    private readonly SteppedTime _time = new();

    [Fact]
    public async Task Keys_are_read_and_a_blocking_query_reports_the_next_change()
    {
        var store = new DocumentedStore();
        await using var server = await LoopbackServer.StartAsync(store.AnswerAsync);
        using var backend = Open(TimeProvider.System, server.Url);
        store.Set("app/a", "1");

        await using var changes = backend.WatchAsync("/app", Cancel).GetAsyncEnumerator(Cancel);
        Assert.True(await changes.MoveNextAsync());
        Assert.Equal([new("/app/a", "1")], await backend.GetValuesAsync(new KeyRequest(["/app"]), Cancel));

        var next = changes.MoveNextAsync();
        store.Set("app/b", "2");
        Assert.True(await next);
        Assert.Equal([new("/app/a", "1"), new("/app/b", "2")], await backend.GetValuesAsync(new KeyRequest(["/app"]), Cancel));
        Assert.Empty(await backend.GetValuesAsync(new KeyRequest(["/none"]), Cancel));
        Assert.Equal("secret", store.Token);
    }

    // Consul's documentation of blocking queries: if the index goes backwards, the client must start again at index 0.
    [Fact]
    public async Task A_blocking_query_continues_from_the_last_index_after_a_pause_and_restarts_if_the_index_goes_backwards()
    {
        var asked = new ConcurrentQueue<string>();
        var indexes = new Queue<string>(["10", "10", "12", "5", "5"]);
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            asked.Enqueue(context.Request.Query["index"].ToString());
            if (!indexes.TryDequeue(out string? index))
            {
                await Task.Delay(Timeout.Infinite, context.RequestAborted);
            }

            context.Response.StatusCode = 404;
            context.Response.Headers["X-Consul-Index"] = index;
        });
        using var backend = Open(server);
        await using var watch = new WatchReader(backend, "/app", _time);

        // Each answer is followed by a pause, also the second one, which reports no change.
        foreach (int pauses in (int[])[2, 1, 1, 1])
        {
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
            _ = watch.Next;
            for (int pause = 0; pause < pauses; pause++)
            {
                await _time.PassAsync(TimeSpan.FromMilliseconds(100));
            }
        }

        await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(6));
        Assert.Equal(["", "10", "10", "12", "", "5"], Until(asked, 6));
    }

    [Fact]
    public async Task A_watch_is_retried_after_growing_pauses_until_the_server_answers()
    {
        bool isAway = true;
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            // The pause is too long for a single request to wait, so only the watch tries again.
            (context.Response.StatusCode, context.Response.Headers.RetryAfter) = (isAway ? 500 : 404, "3600");
            context.Response.Headers["X-Consul-Index"] = "3";
            return Task.CompletedTask;
        });
        using var backend = Open(server);
        await using var watch = new WatchReader(backend, "/app", _time);
        for (int round = 0; round < 2; round++)
        {
            await watch.FailsAsync(100, 200, 400, 800, 1600, 3200, 5000);
            Assert.Equal("Unexpected response code: 500 ()", (await watch.NextAsync()).Failure);
            isAway = false;
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromSeconds(5));
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
            isAway = true;
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromMilliseconds(100));
        }
    }

    // A proxy removes the index, or the token may not list the common directory of a resource's keys.
    [Theory]
    [InlineData(200, """[{"Key":"app/a","Value":null}]""", "consul: the answer lacks the header X-Consul-Index")]
    [InlineData(403, "Permission denied", "consul: Unexpected response code: 403 (Permission denied)")]
    public async Task A_watch_that_cannot_block_polls_with_pauses(int status, string body, string reason)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            context.Response.StatusCode = status;
            return context.Response.WriteAsync(body, context.RequestAborted);
        });
        using var backend = Open(server);
        await using var watch = new WatchReader(backend, "/app", _time);

        string asker = status == 403 ? $" from {server.Url.OriginalString}, asked with the token of CONSUL_HTTP_TOKEN" : "";
        foreach (int milliseconds in (int[])[100, 200, 400, 800, 1600, 3200, 5000, 5000])
        {
            Assert.Equal(BackendChange.Polled(reason + asker), await watch.NextAsync());
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromMilliseconds(milliseconds));
        }
    }

    [Fact]
    public async Task Reads_and_watches_go_on_at_the_next_node_and_stay_there()
    {
        int asked = 0;
        await using var other = await LoopbackServer.StartAsync(context =>
        {
            Interlocked.Increment(ref asked);
            context.Response.StatusCode = 404;
            return Task.CompletedTask;
        });
        await using var server = await LoopbackServer.StartAsync(new FakeConsul("app/a").AnswerAsync);
        using var closed = new Socket(SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var away = new Uri($"http://127.0.0.1:{((IPEndPoint)closed.LocalEndPoint!).Port}");
        using var backend = Open(_time, away, other.Url, server.Url);
        await using var watch = new WatchReader(backend, "/app", _time);

        Assert.Equal(new BackendChange(null), await watch.NextAsync());
        Assert.Equal([new("/app/a", "1")], await backend.GetValuesAsync(new KeyRequest(["/app"]), Cancel));
        Assert.Equal(1, asked);
    }

    [Fact]
    public async Task A_request_to_a_silent_server_times_out_and_may_be_retried()
    {
        await using var server = await LoopbackServer.StartAsync(context => Task.Delay(Timeout.Infinite, context.RequestAborted));
        using var backend = Open(server);

        var reading = backend.GetValuesAsync(new KeyRequest(["/app"]), Cancel);
        await _time.PassAsync(TimeSpan.FromSeconds(10));

        Assert.True((await Assert.ThrowsAsync<ConfdException>(() => reading.Soon())).MayPass);
    }

    // A key may contain any character. The client must escape the characters with a meaning in URLs.
    [Fact]
    public async Task A_key_is_escaped_except_for_its_slashes()
    {
        string asked = "";
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            asked = context.Features.Get<IHttpRequestFeature>()!.RawTarget;
            return new FakeConsul("a b/c?d#e").AnswerAsync(context);
        });
        using var backend = Open(server);

        await backend.GetValuesAsync(new KeyRequest(["/a b/c?d#e"]), Cancel);

        Assert.Equal("/v1/kv/a%20b/c%3Fd%23e?recurse", asked);
    }

    private ConsulBackend Open(LoopbackServer server) => Open(_time, server.Url);

    private static ConsulBackend Open(TimeProvider time, params ImmutableArray<Uri> nodes)
    {
        var token = new ConsulToken(ImmutableDictionary<string, string>.Empty.Add("CONSUL_HTTP_TOKEN", "secret"));
        return new(new ConsulNodes(new EtcdClientOptions { Endpoints = nodes }, token, time), time, Assert.Fail);
    }

    private static string[] Until(ConcurrentQueue<string> asked, int count)
    {
        Assert.True(SpinWait.SpinUntil(() => asked.Count >= count, TimeSpan.FromSeconds(30)), $"only {asked.Count} requests");
        return [.. asked];
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private sealed class DocumentedStore
    {
        private readonly SortedDictionary<string, string> _values = new(StringComparer.Ordinal);
        private readonly Lock _gate = new();
        private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private long _index = 10;

        public string Token { get; private set; } = "";

        public void Set(string key, string value)
        {
            lock (_gate)
            {
                _values[key] = value;
                _index++;
                _changed.SetResult();
                _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }

        public async Task AnswerAsync(HttpContext context)
        {
            Token = context.Request.Headers["X-Consul-Token"].ToString();
            Task changed;
            lock (_gate)
            {
                changed = long.TryParse(context.Request.Query["index"], out long index) && index >= _index ? _changed.Task : Task.CompletedTask;
            }

            await changed.WaitAsync(context.RequestAborted);
            string prefix = context.Request.Path.Value!["/v1/kv/".Length..];
            string[] entries;
            lock (_gate)
            {
                context.Response.Headers["X-Consul-Index"] = _index.ToString(CultureInfo.InvariantCulture);
                entries =
                [
                    .. _values.Where(pair => pair.Key.StartsWith(prefix, StringComparison.Ordinal))
                        .Select(pair => $"{{\"Key\":\"{pair.Key}\",\"Value\":\"{Convert.ToBase64String(Encoding.UTF8.GetBytes(pair.Value))}\"}}"),
                ];
            }

            context.Response.StatusCode = entries.Length > 0 ? 200 : 404;
            if (entries.Length > 0)
            {
                await context.Response.WriteAsync($"[{string.Join(',', entries)}]");
            }
        }
    }
}
