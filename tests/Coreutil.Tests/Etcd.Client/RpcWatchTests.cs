using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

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
        await using var member = await LoopbackServer.StartAsync(AnswerAsync, HttpProtocols.Http2);
        using var client = new RpcClient(new() { Endpoints = [member.Url] }, Eventually.Timeout, TimeProvider.System);

        await RpcWatch.RunAsync(client, ByteRange.All.ToWatch(start), _ => Task.FromResult(true), TestContext.Current.CancellationToken);

        Assert.Equal([start, next, next, next], starts);

        async Task AnswerAsync(HttpContext http)
        {
            using var body = new MemoryStream();
            await http.Request.Body.CopyToAsync(body, http.RequestAborted);
            http.Response.ContentType = GrpcFrame.ContentType;
            if (http.Request.Path != "/etcdserverpb.Watch/Watch")
            {
                Write(http, new StatusResponse { Leader = 1 });
                http.Response.AppendTrailer("grpc-status", "0");
                return;
            }

            starts.Add(WatchRequest.Parser.ParseFrom(body.ToArray().AsSpan(GrpcFrame.HeaderSize)).CreateRequest.StartRevision);
            foreach (string kind in streams.Dequeue().Split(' ', StringSplitOptions.RemoveEmptyEntries))
            {
                Write(http, MessageOf(kind));
            }
        }
    }

    private static void Write(HttpContext http, IMessage message) =>
        GrpcFrame.Write(http.Response.BodyWriter, message, message.CalculateSize());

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
