using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Tests.Etcd.Client;

public sealed class RpcClientTests
{
    private readonly SteppedTime _time = new();
    private readonly List<string> _asked = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("learner", "voter", "voter")]
    [InlineData("leaderless", "voter", "voter")]
    [InlineData("down", "voter", "voter")]
    [InlineData("needs login", "voter", "needs login")]
    [InlineData("leaderless", "down", "leaderless")]
    public async Task A_call_goes_to_a_member_that_can_write_or_else_to_one_that_answers(string first, string second, string chosen)
    {
        await using LoopbackServer one = await StartAsync(first), two = await StartAsync(second);
        using var client = ClientOf(one, two);

        await PutAsync(client);

        Assert.Equal([chosen], _asked);
    }

    [Theory]
    [InlineData("failing")]
    [InlineData("resetting")]
    public async Task A_write_that_fails_is_not_repeated_and_the_next_one_goes_elsewhere(string first)
    {
        await using LoopbackServer one = await StartAsync(first), two = await StartAsync("voter");
        using var client = ClientOf(one, two);

        await Assert.ThrowsAsync<RpcException>(() => PutAsync(client));
        await PutAsync(client);

        Assert.Equal([first, "voter"], _asked);
    }

    [Theory]
    [InlineData("down", true)]
    [InlineData("learner", false)]
    public async Task A_client_is_shut_out_only_if_no_endpoint_answers(string second, bool isShutOut)
    {
        await using LoopbackServer one = await StartAsync("down"), two = await StartAsync(second);
        using var client = ClientOf(one, two);

        Assert.Equal(isShutOut, await client.IsShutOutAsync(Cancel).Soon());
    }

    [Fact]
    public async Task A_call_waits_for_a_member_that_starts()
    {
        await using var member = await StartAsync("starting");
        using var client = ClientOf(member);

        await _time.PassUntilAsync(PutAsync(client), TimeSpan.FromMilliseconds(200));

        Assert.Equal(["starting"], _asked);
    }

    [Theory]
    [InlineData("KV/Put", 0, "without an answer")]
    [InlineData("Watch/Watch", 1, "unexpected EOF")]
    public async Task A_call_without_its_message_or_its_status_is_no_success(string method, int messages, string reason)
    {
        await using var member = await ScriptedRpc.StartAsync((_, _) => Enumerable.Repeat(new EmptyResponse(), messages));
        using var client = ClientOf(member);

        var failure = await Assert.ThrowsAsync<RpcException>(() => client.CallAsync(method, new EmptyRequest(), Cancel).Soon());

        Assert.Matches(reason, failure.Message);
    }

    [Fact]
    public async Task A_watch_asks_to_end_with_the_leader_and_a_plain_web_server_is_named()
    {
        await using var server = await LoopbackServer.StartAsync(
            http => Task.Run(() => _asked.Add($"{http.Request.Headers["hasleader"]}"), http.RequestAborted), HttpProtocols.Http2);
        using var http = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = Eventually.Timeout });

        using var stream = await RpcStream.OpenAsync(http, server.Url, "Watch/Watch", new WatchRequest(), token: "", Cancel);

        Assert.Equal(["true"], _asked);
        Assert.Matches("no gRPC", (await Assert.ThrowsAsync<IOException>(() => stream.ReadAsync(WatchResponse.Parser, Cancel))).Message);
    }

    [Theory]
    [InlineData("61FF", "61FF", "62")]
    [InlineData("FF", "FF", "00")]
    [InlineData("", "00", "00")]
    public void A_prefix_covers_exactly_its_keys(string prefix, string start, string end)
    {
        var range = ByteRange.WithPrefix(ByteString.CopyFrom(Convert.FromHexString(prefix)));

        Assert.Equal((start, end), (Convert.ToHexString(range.Key.Span), Convert.ToHexString(range.End.Span)));
    }

    [Fact]
    public async Task A_frozen_member_is_passed_over()
    {
        await using var frozen = await LoopbackServer.StartAsync(FreezeAsync, HttpProtocols.Http2);
        await using var next = await StartAsync("voter");
        using var client = ClientOf(frozen, next);

        await PutAsync(client);

        Assert.Equal(["voter"], _asked);

        Task FreezeAsync(HttpContext http)
        {
            _time.Advance(Eventually.Timeout);
            return Task.Delay(Timeout.Infinite, http.RequestAborted);
        }
    }

    // etcd 3.4 knows neither method. With TLS, about one of its refusals in 10,000 is lost in a reset of the stream.
    [Theory]
    [InlineData("Describe")]
    [InlineData("AuthStatus")]
    public async Task An_unknown_method_is_recognised_although_a_reset_discards_its_first_refusal(string unknown)
    {
        await using var upstream = await ScriptedRpc.StartAsync(Answer);
        using var client = ClientOf(upstream);

        var store = await Store.OpenAsync(client, Cancel).Soon();

        Assert.Equal((false, false), (store.IsCoreutil, store.Accounts.IsOn));
        Assert.Equal(2, _asked.Count(method => method == unknown));

        IEnumerable<IMessage> Answer(string method, byte[] request)
        {
            bool isFirst = !_asked.Contains(method);
            _asked.Add(method);
            return method switch
            {
                _ when method == unknown && isFirst => throw new EndOfStreamException(),
                "Describe" or "AuthStatus" => throw new RpcException(new(RpcCode.Unimplemented, "unknown service")),
                "Authenticate" => throw new RpcException(new(RpcCode.FailedPrecondition, "etcdserver: authentication is not enabled")),
                _ => [method == "Range" ? new RangeResponse { Header = new() } : new EmptyResponse()],
            };
        }
    }

    [Theory]
    [InlineData("resetting", 5)]
    [InlineData("failing", 1)]
    public async Task A_probe_is_repeated_only_after_a_reset_and_not_for_ever(string kind, int attempts)
    {
        await using var member = await StartAsync(kind);
        using var client = ClientOf(member);

        await Assert.ThrowsAsync<RpcException>(() => client.ProbeAsync("Auth/AuthStatus", AuthStatusResponse.Parser, Cancel).Soon());

        Assert.Equal(attempts, _asked.Count);
    }

    private static Task<EmptyResponse> PutAsync(RpcClient client) => client.CallAsync("KV/Put", new PutRequest(), Cancel).Soon();

    private RpcClient ClientOf(params LoopbackServer[] members) => new(
        new() { Endpoints = [.. members.Select(member => member.Url)], EndpointTimeout = Eventually.Timeout }, Eventually.Timeout, _time);

    private Task<LoopbackServer> StartAsync(string kind)
    {
        var unavailable = new RpcException(new(RpcCode.Unavailable, "not now"));
        return ScriptedRpc.StartAsync(Answer, () => kind switch
        {
            "down" => throw unavailable,
            "starting" when _time.Now == TimeSpan.Zero => throw unavailable,
            "needs login" => throw new RpcException(new(RpcCode.InvalidArgument, "user name is empty")),
            "leaderless" => new StatusResponse(),
            _ => new StatusResponse { Leader = 1, IsLearner = kind == "learner" },
        });

        IEnumerable<IMessage> Answer(string method, byte[] request)
        {
            _asked.Add(kind);
            return kind switch
            {
                "failing" => throw unavailable,
                "resetting" => throw new EndOfStreamException(),
                _ => [new EmptyResponse()],
            };
        }
    }
}
