using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client;

// The order in which the client tries its endpoints, and the form of its requests (etcd.md §6).
public sealed class EtcdHttpClientTests
{
    private static readonly Uri _nobody = new("http://127.0.0.1:1");

    [Fact]
    public async Task A_dead_endpoint_is_skipped_and_the_one_that_answered_is_first_next_time()
    {
        await using var server = await LoopbackServer.StartAsync(request => request.Response.WriteAsync("yes"));
        var asked = new List<string>();
        using var client = Client([_nobody, server.Url], asked);

        var reply = await client.SendAsync(new(HttpMethod.Get, "/v2/keys/a"), CancellationToken.None);
        await client.SendAsync(new(HttpMethod.Get, "/v2/keys/b"), CancellationToken.None);

        Assert.Equal("yes", Encoding.UTF8.GetString(reply.Body));
        Assert.Equal([$"{_nobody}v2/keys/a", $"{server.Url}v2/keys/a", $"{server.Url}v2/keys/b"], asked);
    }

    // Otherwise the check of a watch would ask another endpoint than the one that has the watch.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_watch_that_skips_an_endpoint_takes_the_other_requests_with_it_before_its_first_event(bool isStream)
    {
        await using var server = await LoopbackServer.StartAsync(http => Task.Delay(Timeout.Infinite, http.RequestAborted));
        using var client = Client([_nobody, server.Url]);
        using var stop = new CancellationTokenSource();
        var first = client.Choice.Current;
        var request = new EtcdRequest(HttpMethod.Get, "/", IsLongPoll: true);

        Task watch = isStream ? client.OpenStreamAsync(request, stop.Token) : client.SendAsync(request, stop.Token);

        await first.Left.Soon();
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watch);
        Assert.Equal(1, client.Choice.Current.Number);
    }

    [Theory]
    [InlineData(1)] // upstream etcd
    [InlineData(3)]
    public async Task A_batching_watch_continues_after_the_last_event_of_an_answer(int count)
    {
        await using var server = await LoopbackServer.StartAsync(request => request.Response.WriteAsync(string.Concat(Enumerable.Range(5, count).Select(
            index => Encoding.UTF8.GetString(EtcdJson.WriteEvent(new("set", new() { Key = "/a", Value = "two\nlines", ModifiedIndex = (ulong)index })))))));
        var asked = new List<string>();
        using var client = Client([server.Url], asked);
        await using var watch = new KeysApi(client) { IsBatching = true }.WatchAsync("/a", isRecursive: true, 2, CancellationToken.None).GetAsyncEnumerator(CancellationToken.None);

        Assert.True(await watch.MoveNextAsync());
        Assert.Equal(Enumerable.Range(5, count), watch.Current.Events.Select(happened => (int)happened.Node.ModifiedIndex));
        Assert.True(await watch.MoveNextAsync());
        Assert.EndsWith($"waitIndex={5 + count}&x-batch=true", asked[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task If_no_endpoint_answers_the_error_has_a_line_for_each()
    {
        await using var leaderless = await LoopbackServer.StartAsync(request => Status(request, 503));
        await using var broken = await LoopbackServer.StartAsync(request => Status(request, 502));
        using var client = Client([_nobody, leaderless.Url, broken.Url, new("unix:///none/etcd.sock")]);

        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => client.SendAsync(new(HttpMethod.Get, "/"), CancellationToken.None));

        Assert.Equal(
            [
                "dial tcp 127.0.0.1:1: connect: connection refused",
                $"client: etcd member {EtcdHttpClient.Show(leaderless.Url)} returns server error [Service Unavailable]",
                $"client: etcd member {EtcdHttpClient.Show(broken.Url)} returns server error [Bad Gateway]",
                "dial unix /none/etcd.sock: connect: no such file or directory",
            ],
            failure.Errors);
    }

    // A list of 10,000 units has tens of megabytes. The time limit therefore applies only to silence.
    [Theory]
    [SlowTest]
    [InlineData(125, true)]
    [InlineData(60_000, false)]
    public async Task A_body_may_take_longer_than_the_time_limit_while_data_arrives(int pause, bool isRead)
    {
        await using var server = await LoopbackServer.StartAsync(async http =>
        {
            for (int part = 0; part < 25; part++)
            {
                await http.Response.WriteAsync("part ", http.RequestAborted);
                await http.Response.Body.FlushAsync(http.RequestAborted);
                await Task.Delay(pause, http.RequestAborted);
            }
        });
        using var client = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.FromSeconds(3) });

        var reply = client.SendAsync(new(HttpMethod.Get, "/"), CancellationToken.None);

        if (isRead)
        {
            Assert.Equal(125, (await reply).Body.Length);
        }
        else
        {
            await Assert.ThrowsAsync<EtcdUnavailableException>(() => reply);
        }
    }

    [Fact]
    public async Task A_large_request_gets_more_time()
    {
        await using var server = await LoopbackServer.StartAsync(async http =>
        {
            await http.Request.Body.CopyToAsync(Stream.Null, http.RequestAborted);
            await Task.Delay(200, http.RequestAborted);
        });
        using var client = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.FromMilliseconds(1) });

        var reply = await client.SendAsync(new(HttpMethod.Post, "/") { Json = new(' ', 8 << 20) }, CancellationToken.None);

        Assert.Equal(200, reply.Status);
    }

    [Fact]
    public async Task A_request_may_have_a_longer_time_limit_than_others()
    {
        await using var server = await LoopbackServer.StartAsync(async http =>
        {
            // A busy machine may notice the short limit late, so the first request never gets an answer.
            await Task.Delay(http.Request.Path == "/slow" ? 500 : Timeout.Infinite, http.RequestAborted);
            await http.Response.WriteAsync("yes", http.RequestAborted);
        });
        using var client = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.FromMilliseconds(50) });

        await Assert.ThrowsAsync<EtcdUnavailableException>(() => client.SendAsync(new(HttpMethod.Get, "/"), CancellationToken.None));
        var reply = await client.SendAsync(new(HttpMethod.Get, "/slow") { Patience = TimeSpan.FromMinutes(1) }, CancellationToken.None);
        Assert.Equal("yes", Encoding.UTF8.GetString(reply.Body));
    }

    // A member refuses writes to a protected key over the network. Another endpoint may be the socket for root, which accepts them.
    [Theory]
    [InlineData(200, true)]
    [InlineData(403, true)]
    [InlineData(503, false)]
    public async Task A_refused_write_is_tried_at_the_next_endpoint(int next, bool isAnswered)
    {
        await using var refusing = await LoopbackServer.StartAsync(request => Status(request, 403));
        await using var other = await LoopbackServer.StartAsync(request => Status(request, next));
        using var client = Client([refusing.Url, other.Url]);

        var reply = client.SendAsync(new(HttpMethod.Put, "/v2/keys/a"), CancellationToken.None);

        if (isAnswered)
        {
            Assert.Equal((next, other.Url), ((await reply).Status, (await reply).Endpoint));
            Assert.Equal(next == 200 ? 1 : 0, client.Choice.Current.Number);
        }
        else
        {
            var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => reply);
            Assert.Equal($"client: etcd member {EtcdHttpClient.Show(refusing.Url)} returns server error [Forbidden]", failure.Errors[0]);
        }
    }

    [Fact]
    public async Task A_broken_long_poll_reports_its_index_and_is_not_repeated_at_another_endpoint()
    {
        // The test writes the response itself. A real server that aborts may discard headers that the client has not read yet.
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var serving = BreakAfterHeadersAsync(listener);
        var asked = new List<string>();
        using var client = Client([new Uri($"http://{listener.LocalEndpoint}"), _nobody], asked);

        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => new KeysApi(client).WaitAsync("/a", true, 0, CancellationToken.None));

        await serving;
        Assert.Equal(41UL, failure.BegunIndex);
        Assert.Single(asked);
    }

    [Fact]
    public async Task A_long_poll_that_a_stopping_server_ends_without_data_counts_as_broken()
    {
        await using var stopping = await LoopbackServer.StartAsync(request =>
        {
            request.Response.Headers["X-Etcd-Index"] = "7";
            return request.Response.StartAsync();
        });
        using var client = Client([stopping.Url]);

        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => new KeysApi(client).WaitAsync("/a", true, 0, CancellationToken.None));

        Assert.Equal(7UL, failure.BegunIndex);
    }

    [Fact]
    public async Task Conditions_go_into_the_query_and_value_and_ttl_into_the_body()
    {
        string seen = "";
        await using var server = await LoopbackServer.StartAsync(async request =>
        {
            using var body = new StreamReader(request.Request.Body);
            seen = $"{request.Request.Method} {request.Request.Path}{request.Request.QueryString} {await body.ReadToEndAsync()} {request.Request.Headers.Authorization}";
            await request.Response.WriteAsync("""{"action":"set","node":{"key":"/a b","value":"v","modifiedIndex":5,"createdIndex":5}}""");
        });
        using var client = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.Zero, Username = "root", Password = "pw" });

        var set = await new KeysApi(client).SetAsync("/a b", "x y", new SetOptions(TimeSpan.FromSeconds(60), PrevExist: true, PrevValue: "w", PrevIndex: 3), CancellationToken.None);

        Assert.Equal("PUT /v2/keys/a%20b?prevExist=true&prevIndex=3&prevValue=w ttl=60&value=x+y Basic cm9vdDpwdw==", seen);
        Assert.Equal(5UL, set.Node.ModifiedIndex);
    }

    [Fact]
    public async Task A_refusal_of_the_store_has_a_code_a_cause_and_an_index()
    {
        await using var server = await LoopbackServer.StartAsync(async request =>
        {
            request.Response.StatusCode = 404;
            await request.Response.WriteAsync("""{"errorCode":100,"message":"Key not found","cause":"/a","index":7}""");
        });
        using var client = Client([server.Url]);

        var refused = await Assert.ThrowsAsync<EtcdException>(() => new KeysApi(client).GetAsync("/a", new(), CancellationToken.None));

        Assert.Equal(EtcdErrorCode.KeyNotFound, refused.Error.Code);
        Assert.Equal("100: Key not found (/a) [7]", refused.Message);
    }

    [Fact]
    public async Task An_HTML_page_of_a_proxy_is_a_protocol_error()
    {
        await using var proxy = await LoopbackServer.StartAsync(request => request.Response.WriteAsync("<html>"));
        using var client = Client([proxy.Url]);

        await Assert.ThrowsAsync<EtcdProtocolException>(() => new KeysApi(client).GetAsync("/a", new(), CancellationToken.None));
        await Assert.ThrowsAsync<EtcdProtocolException>(() => new MembersApi(client).ListAsync(CancellationToken.None));
    }

    [Fact]
    public async Task A_list_of_users_may_contain_objects_or_names_or_be_null()
    {
        string body = """{"users":null}""";
        await using var server = await LoopbackServer.StartAsync(request => request.Response.WriteAsync(body));
        using var client = Client([server.Url]);
        var auth = new AuthApi(client);

        Assert.Empty(await auth.UsersAsync(CancellationToken.None));
        body = """{"users":[{"user":"u","roles":[{"role":"r"}]},"v"]}""";
        Assert.Equal(["u", "v"], await auth.UsersAsync(CancellationToken.None));
    }

    private static async Task BreakAfterHeadersAsync(TcpListener listener)
    {
        using var connection = await listener.AcceptTcpClientAsync();
        using var request = new StreamReader(connection.GetStream(), leaveOpen: true);
        while (await request.ReadLineAsync() is { Length: > 0 })
        {
        }

        await connection.GetStream().WriteAsync("HTTP/1.1 200 OK\r\nX-Etcd-Index: 41\r\nTransfer-Encoding: chunked\r\n\r\n"u8.ToArray());
        connection.Client.Shutdown(SocketShutdown.Send);
    }

    private static Task Status(HttpContext request, int status)
    {
        request.Response.StatusCode = status;
        return Task.CompletedTask;
    }

    private static EtcdHttpClient Client(ImmutableArray<Uri> endpoints, List<string>? asked = null) =>
        new(new() { Endpoints = endpoints, EndpointTimeout = TimeSpan.Zero, OnRequest = (request, endpoint) => asked?.Add(EtcdHttpClient.Show(endpoint) + request.PathAndQuery) });
}
