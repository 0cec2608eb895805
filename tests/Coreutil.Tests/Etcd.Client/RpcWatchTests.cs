using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Etcd.Client;

// A watch must neither lose nor repeat an event, wherever its stream breaks. The store is at revision 10, and a start of 0 means "now".
public sealed class RpcWatchTests
{
    [Theory]
    [InlineData(0, "created", 11)]
    [InlineData(5, "created", 5)]
    [InlineData(5, "created events", 8)]
    [InlineData(5, "created events progress", 11)]
    [InlineData(20, "created progress", 20)]
    public async Task A_broken_watch_continues_with_the_first_revision_that_it_has_not_seen(long start, string received, long next)
    {
        // The second stream breaks before its confirmation, and the third one right after it.
        var streams = new Queue<string>([received, "", "created", "canceled"]);
        var starts = new List<long>();
        await using var member = await ScriptedRpc.StartAsync(Answer);

        await WatchAsync(member, start);

        Assert.Equal([start, next, next, next], starts);

        IEnumerable<IMessage> Answer(string method, byte[] request)
        {
            starts.Add(WatchRequest.Parser.ParseFrom(request).CreateRequest.StartRevision);
            return streams.Dequeue().Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(MessageOf);
        }
    }

    [Theory]
    [InlineData(0, RpcCode.Unavailable)]
    [InlineData(1, RpcCode.PermissionDenied)]
    public async Task A_watch_that_never_begins_or_loses_its_right_fails(int confirmations, RpcCode code)
    {
        await using var member = await ScriptedRpc.StartAsync(
            (_, _) => confirmations-- > 0 ? [MessageOf("created")] : throw new RpcException(new(code, "no")));

        Assert.Equal(code, (await Assert.ThrowsAsync<RpcException>(() => WatchAsync(member))).Error.Code);
    }

    [Fact]
    public async Task A_refused_token_leads_to_one_new_login()
    {
        var calls = new List<string>();
        var refusal = new WatchResponse { Canceled = true, CancelReason = "etcdserver: invalid auth token" };
        await using var member = await ScriptedRpc.StartAsync((method, _) =>
        {
            calls.Add(method);
            return [method == "Watch" ? refusal : new AuthenticateResponse { Token = "token" }];
        });

        await Assert.ThrowsAsync<RpcException>(() => WatchAsync(member, user: "ann"));

        Assert.Equal(["Authenticate", "Watch", "Authenticate", "Watch"], calls);
    }

    [Fact]
    public async Task A_watch_outlasts_a_member_that_stops_and_ends_when_its_creation_is_refused()
    {
        int calls = 0;
        await using var member = await ScriptedRpc.StartAsync((_, _) => ++calls switch
        {
            1 => [MessageOf("created")],
            2 => throw new RpcException(new(RpcCode.Canceled, "stopping")),
            _ => [new WatchResponse { Created = true, Canceled = true }],
        });

        await WatchAsync(member);

        Assert.Equal(3, calls);
    }

    private static async Task WatchAsync(LoopbackServer member, long start = 0, string? user = null)
    {
        var time = new SteppedTime();
        using var client = member.Connect(time, user);
        var watch = RpcWatch.RunAsync(
            client, ByteRange.All.ToWatch(start), _ => Task.FromResult(true), TestContext.Current.CancellationToken);
        await time.PassUntilAsync(watch, TimeSpan.FromMilliseconds(200));
    }

    private static WatchResponse MessageOf(string kind)
    {
        var message = new WatchResponse { Header = new() { Revision = 10 }, Created = kind == "created", Canceled = kind == "canceled" };
        if (kind == "events")
        {
            message.Events.Add(new Event { Kv = new() { ModRevision = 6 } });
            message.Events.Add(new Event { Kv = new() { ModRevision = 7 } });
        }

        return message;
    }
}
