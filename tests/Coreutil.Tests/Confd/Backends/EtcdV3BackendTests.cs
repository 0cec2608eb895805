using System.Collections.Concurrent;
using System.Text.Json;
using System.Threading.Channels;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>Tests against a gateway that answers like etcd 3.4.</summary>
public sealed class EtcdV3BackendTests : IAsyncLifetime
{
    private readonly Gateway _gateway = new();
    private readonly SteppedTime _time = new();
    private LoopbackServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await LoopbackServer.StartAsync(_gateway.AnswerAsync);

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    // etcd refuses a transaction with more than 128 reads. Several transactions must still read the same revision.
    [Fact]
    public async Task Many_keys_are_read_at_one_revision()
    {
        using var backend = Open(user: null);

        var pairs = await backend.GetValuesAsync(new KeyRequest([.. Enumerable.Range(0, 100).Select(i => $"/k{i}")]), Cancel);

        Assert.Equal([(128, "0"), (72, "7")], _gateway.Transactions);
        Assert.Equal(200, pairs.Count);
        Assert.Equal("", _gateway.LastToken);
    }

    [Fact]
    public async Task A_token_is_used_until_the_server_refuses_it()
    {
        using var backend = Open("root");
        _gateway.ForgetToken();

        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);
        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);
        Assert.Equal("t1", _gateway.LastToken);
        _gateway.ForgetToken();
        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);

        Assert.Equal("t2", _gateway.LastToken);
    }

    // Any change of a role invalidates all JWT tokens. etcd then answers with status 400.
    [Theory]
    [InlineData("etcdserver: revision of auth store is old")]
    [InlineData("etcdserver: invalid auth token")]
    public async Task A_token_refused_with_another_message_is_renewed(string refusal)
    {
        using var backend = Open("root");
        _gateway.ForgetToken();
        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);

        _gateway.ForgetToken();
        _gateway.TokenRefusal = refusal;
        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);

        Assert.Equal("t2", _gateway.LastToken);
    }

    // The backend reads keys only after a change. Without changes the watch itself must request the new token.
    [Fact]
    public async Task A_watch_gets_a_new_token_after_a_restart_of_the_server()
    {
        using var backend = Open("root");
        await using var watch = new WatchReader(backend, "/a", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());

        _ = watch.Next;
        await _gateway.EndWatchAsync(isForgetful: true);
        await watch.FailsAsync(100);

        Assert.Equal(new BackendChange(null), await watch.NextAsync());
    }

    [Fact]
    public async Task A_watch_reports_each_changed_key()
    {
        using var backend = Open(user: null);
        await using var watch = new WatchReader(backend, "/a", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());

        _gateway.Tell("""{"result":{"events":[{"kv":{"key":"L2E=","mod_revision":"8"}},{"type":"DELETE","kv":{"key":"L2Ev","mod_revision":"9"}},{"kv":{"key":"L2EvX2I=","mod_revision":"10"}}]}}""");

        Assert.Equal(new BackendChange("/a"), await watch.NextAsync());
        Assert.Equal(new BackendChange("/a/"), await watch.NextAsync());

        // Templates also read names that the v2 API hides.
        Assert.Equal(new BackendChange("/a/_b"), await watch.NextAsync());
    }

    // etcd cancels a watch if its revision was compacted, or if its user lost the permission. The connection stays open.
    [Fact]
    public async Task A_watch_canceled_by_the_server_is_restarted()
    {
        using var backend = Open(user: null);
        await using var watch = new WatchReader(backend, "/a", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());

        _gateway.Tell("""{"result":{"canceled":true}}""");
        await watch.FailsAsync(100);

        Assert.Equal(new BackendChange(null), await watch.NextAsync());
    }

    [Fact]
    public async Task A_watch_is_retried_after_growing_pauses_until_it_reports_a_change()
    {
        using var backend = Open(user: null);
        await using var watch = new WatchReader(backend, "/a", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());
        for (int round = 0; round < 2; round++)
        {
            _ = watch.Next;
            await _gateway.EndWatchAsync(isRefusing: true);
            await watch.FailsAsync(100, 200, 400, 800, 1600, 3200, 5000);
            Assert.Contains("[Service Unavailable]", (await watch.NextAsync()).Failure, StringComparison.Ordinal);
            _gateway.IsRefusing = false;
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromSeconds(5));
            Assert.Equal(new BackendChange(null), await watch.NextAsync());

            // The gateway's revision is always 7. After a later event its next answer would look like a restored store.
            _gateway.Tell("""{"result":{"events":[{"kv":{"key":"L2E=","mod_revision":"7"}}]}}""");
            Assert.Equal(new BackendChange("/a"), await watch.NextAsync());
        }
    }

    [Fact]
    public async Task An_unreachable_server_is_a_temporary_error_and_a_refusal_has_the_servers_message()
    {
        using var backend = Open(user: null);
        _gateway.Refusal = """{"error":"etcdserver: user name is empty","code":3}""";
        var refused = await Assert.ThrowsAsync<ConfdException>(() => backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel));
        Assert.Equal(("etcdv3: etcdserver: user name is empty", false), (refused.Message, refused.MayPass));
        _gateway.Refusal = "404 page not found\n";
        Assert.Equal($"etcdv3: {_server.Url.OriginalString} has no v3 JSON gateway, which needs etcd 3.4 or later without --enable-grpc-gateway=false", (await Assert.ThrowsAsync<ConfdException>(() => backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel))).Message);

        _gateway.IsRefusing = true;
        Assert.True((await Assert.ThrowsAsync<ConfdException>(() => backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel))).MayPass);
    }

    private EtcdV3Backend Open(string? user) => new(new EtcdHttpClient(new EtcdClientOptions { Endpoints = [_server.Url], Username = user, Password = "secret" }), _time);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private sealed class Gateway
    {
        private Channel<string> _lines = Channel.CreateUnbounded<string>();
        private readonly SemaphoreSlim _opened = new(0);
        private int _tokens;
        private string _valid = "";

        /// <summary>The number of reads in each transaction, and its revision.</summary>
        public ConcurrentQueue<(int Reads, string Revision)> Transactions { get; } = new();

        public string LastToken { get; private set; } = "";

        public bool IsRefusing { get; set; }

        public string? Refusal { get; set; }

        /// <summary>The message of the refusal with status 400. If null, the gateway answers with status 401.</summary>
        public string? TokenRefusal { get; set; }

        public void ForgetToken() => _valid = "forgotten";

        public void Tell(string line) => _lines.Writer.TryWrite(line);

        /// <summary>Ends the next watch that is opened, or the open one.</summary>
        public async Task EndWatchAsync(bool isRefusing = false, bool isForgetful = false)
        {
            await _opened.WaitAsync(Cancel);
            IsRefusing = isRefusing;
            _valid = isForgetful ? "forgotten" : _valid;
            Interlocked.Exchange(ref _lines, Channel.CreateUnbounded<string>()).Writer.Complete();
        }

        public async Task AnswerAsync(HttpContext context)
        {
            LastToken = context.Request.Headers.Authorization.ToString();
            using var body = await JsonDocument.ParseAsync(context.Request.Body);
            context.Response.StatusCode = IsRefusing ? 503 : 200;
            switch (context.Request.Path.Value)
            {
                case var _ when IsRefusing:
                    break;
                case var _ when Refusal is { } refusal:
                    context.Response.StatusCode = refusal.StartsWith("404", StringComparison.Ordinal) ? 404 : 400;
                    await context.Response.WriteAsync(refusal);
                    break;
                case "/v3/auth/authenticate":
                    _valid = $"t{++_tokens}";
                    await context.Response.WriteAsync($"{{\"token\":\"{_valid}\"}}");
                    break;
                case "/v3/kv/txn" when LastToken != _valid && TokenRefusal is not null:
                    context.Response.StatusCode = 400;
                    await context.Response.WriteAsync($"{{\"error\":\"{TokenRefusal}\",\"code\":3}}");
                    break;
                case "/v3/kv/txn" when LastToken != _valid:
                    context.Response.StatusCode = 401;
                    await context.Response.WriteAsync("{\"error\":\"etcdserver: invalid auth token\",\"code\":16}");
                    break;
                case "/v3/kv/txn":
                    var operations = body.RootElement.GetProperty("success").EnumerateArray();
                    JsonElement[] reads = [.. operations.Select(read => read.GetProperty("request_range"))];
                    bool hasRevision = reads[0].TryGetProperty("revision", out var revision);
                    Transactions.Enqueue((reads.Length, hasRevision ? revision.GetString()! : "0"));
                    string kvs = string.Join(',', reads.Select(read => $"{{\"response_range\":{{\"kvs\":[{{\"key\":\"{read.GetProperty("key").GetString()}\"}}]}}}}"));
                    await context.Response.WriteAsync($"{{\"header\":{{\"revision\":\"7\"}},\"responses\":[{kvs}]}}");
                    break;
                case "/v3/watch":
                    await WatchAsync(context);
                    break;
            }
        }

        /// <summary>An unknown token causes no HTTP error here. Instead the watch ends.</summary>
        private async Task WatchAsync(HttpContext context)
        {
            var lines = _lines;
            await context.Response.WriteAsync(LastToken == _valid ? "{\"result\":{\"header\":{\"revision\":\"7\"},\"created\":true}}\n"
                : "{\"result\":{\"header\":{\"revision\":\"7\"},\"created\":true,\"canceled\":true,\"cancel_reason\":\"invalid auth token\"}}\n");
            await context.Response.Body.FlushAsync();
            _opened.Release();
            await foreach (string line in lines.Reader.ReadAllAsync(context.RequestAborted))
            {
                await context.Response.WriteAsync(line + "\n");
                await context.Response.Body.FlushAsync();
            }
        }
    }
}
