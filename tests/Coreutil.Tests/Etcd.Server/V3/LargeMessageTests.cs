using System.Buffers;
using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary>A message that is sent in parts has the bytes of a whole one.</summary>
public sealed class LargeMessageTests : MemberWithV3
{
    private const int Keys = 600;

    [Theory]
    [InlineData(0)]
    [InlineData(MessageParts.StepBytes)]
    [InlineData(100_001)]
    public void Both_encodings_equal_those_of_the_whole_message_and_no_step_is_large(int valueBytes)
    {
        KeyValue[] keys = [new() { Key = Bytes("a"), Value = Bytes(new string('?', valueBytes)), Lease = -1 }, new()];
        var lists = new LazyLists();
        var (whole, lazy) = (Build(isLong: false), Build(isLong: true));
        var output = new ArrayBufferWriter<byte>();
        var parts = new ProtoParts(output);

        int[] ends = [0, .. parts.Write(lazy, lists).Select(_ => output.WrittenCount), output.WrittenCount];
        byte[] json = EtcdJson.Write(writer => Assert.NotEmpty(new JsonParts(writer).Write(lazy, lists).ToArray()));

        Assert.Equal(whole.ToByteArray(), output.WrittenSpan.ToArray());
        Assert.Equal(whole.CalculateSize(), parts.SizeOf(lazy, lists));
        Assert.All(ends.Zip(ends[1..]), step => Assert.InRange(step.Second - step.First, 0, MessageParts.StepBytes + 100));
        Assert.Equal(JsonOf(whole), Encoding.UTF8.GetString(json));

        TxnResponse Build(bool isLong)
        {
            var (range, empty) = (new RangeResponse { More = true, Count = 7 }, new DeleteRangeResponse());
            lists.Fill(range.Kvs, keys, isLong);
            lists.Fill(empty.PrevKvs, [], isLong);
            var nested = new TxnResponse { Header = new(), Responses = { new ResponseOp { ResponseRange = range } } };
            ResponseOp[] operations = [new() { ResponseTxn = nested }, new() { ResponseDeleteRange = empty }];
            return new() { Header = new() { ClusterId = ulong.MaxValue }, Responses = { operations } };
        }
    }

    [Fact]
    public void An_answer_beyond_the_size_of_a_message_is_refused_before_its_first_byte()
    {
        var (range, lists) = (new RangeResponse(), new LazyLists());
        lists.Fill(range.Kvs, Enumerable.Repeat(new KeyValue { Value = Bytes(new string('x', 1 << 20)) }, 2048), isLong: true);

        var refused = Assert.Throws<RpcException>(() => new ProtoParts(new ArrayBufferWriter<byte>()).SizeOf(range, lists));

        Assert.Contains("read in pages", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Long_ranges_deletes_and_events_arrive_whole_over_gRPC_and_the_gateway()
    {
        await StartAsync();
        long lease = (await Client.GrantAsync(1000)).ID;
        string[] names = [.. Enumerable.Range(0, Keys).Select(number => $"/d/{number:D4}")];
        foreach (string[] some in names.Chunk(100))
        {
            await Client.TransactAsync(new() { Success = { some.Select(name => Put(name, name.PadRight(200), lease)) } });
        }

        var all = await Client.ListAsync("/d/");
        Assert.Equal(names, all.Kvs.Select(key => key.Value.ToStringUtf8().TrimEnd()));
        Assert.Equal(JsonOf(all), (await SendAsync("POST", "/v3/kv/range", """{"key":"L2Qv","range_end":"L2Qw"}""")).Body);
        var ofLease = new LeaseTimeToLiveRequest { ID = lease, Keys = true };
        var described = await Client.CallAsync("etcdserverpb.Lease/LeaseTimeToLive", ofLease, LeaseTimeToLiveResponse.Parser);
        Assert.Equal(names.Select(Bytes), described.Keys);

        var deleted = await Client.DeleteAsync(new DeleteRangeRequest { Key = Bytes("/d/"), RangeEnd = EndOf("/d/"), PrevKv = true });
        Assert.Equal(all.Kvs, deleted.PrevKvs);

        var past = new RangeRequest { Key = Bytes("/d/"), RangeEnd = EndOf("/d/"), Revision = all.Header.Revision, Limit = 500 };
        past.SortOrder = RangeRequest.Types.SortOrder.Descend;
        var page = await Client.RangeAsync(past);
        Assert.Equal(all.Kvs.Reverse().Take(500), page.Kvs);
        Assert.True(page is { More: true, Count: Keys });

        var create = new WatchCreateRequest { Key = past.Key, RangeEnd = past.RangeEnd, StartRevision = past.Revision + 1, PrevKv = true };
        using var watch = await Client.WatchAsync(create);
        await watch.ReadAsync();
        var events = await watch.ReadAsync();
        Assert.Equal(all.Kvs, events.Events.Select(change => change.PrevKv));
        Assert.Equal($$"""{"result":{{JsonOf(events)}}}""", await WatchAtGatewayAsync(create));
    }

    private static string JsonOf(IMessage message) => Encoding.UTF8.GetString(EtcdJson.Write(json => ProtoJsonWriter.Write(json, message)));

    /// <summary>Returns the line after the confirmation.</summary>
    private async Task<string?> WatchAtGatewayAsync(WatchCreateRequest create)
    {
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(Member.Url, "/v3/watch"));
        request.Content = new StringContent(JsonOf(new WatchRequest { CreateRequest = create }));
        using var reply = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancel);
        using var lines = new StreamReader(await reply.Content.ReadAsStreamAsync(Cancel));
        await lines.ReadLineAsync(Cancel);
        return await lines.ReadLineAsync(Cancel).AsTask().Soon();
    }
}
