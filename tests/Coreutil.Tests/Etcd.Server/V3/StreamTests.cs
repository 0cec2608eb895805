using System.Net;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary>Watches, locks and elections.</summary>
public sealed class StreamTests : MemberWithV3
{
    private const string Election = "v3electionpb.Election";

    [Fact]
    public async Task Progress_is_reported_only_after_all_past_events()
    {
        await StartAsync();
        for (int number = 0; number < 20; number++)
        {
            await Client.PutAsync("/a", new string('x', 100 << 10));
        }

        using var stream = await Client.WatchAsync(new() { Key = Bytes("/a"), StartRevision = 1 });
        stream.Send(new WatchRequest { ProgressRequest = new() });
        int events = 0;
        var response = await stream.ReadAsync();
        for (; response.WatchId != -1; response = await stream.ReadAsync())
        {
            events += response.Events.Count;
        }

        Assert.Equal((20, 21), (events, response.Header.Revision));
    }

    [Fact]
    public async Task A_stream_has_many_watches_outlasts_its_requests_and_ends_with_the_member()
    {
        await StartAsync();
        using var stream = await Client.WatchAsync(new() { Key = Bytes("/a") });
        stream.Send(new WatchRequest { CreateRequest = new() { Key = Bytes("/a"), WatchId = 7 } });
        stream.Send(new WatchRequest { CancelRequest = new() { WatchId = 0 } });
        stream.EndRequests();
        Assert.Equal(((0, false), (7, false), (0, true)), (await NextAsync(), await NextAsync(), await NextAsync()));

        await Client.PutAsync("/a");
        Assert.Equal((7, false), await NextAsync());

        var stopping = Member.StopAsync();
        Assert.Equal(V3Errors.Stopped, await RefusalOfAsync(stream.ReadAsync()));
        stream.Dispose();
        await stopping;

        async Task<(long Id, bool IsCanceled)> NextAsync() =>
            await stream.ReadAsync() is var next ? (next.WatchId, next.Canceled) : default;
    }

    [Fact]
    public async Task Each_delete_of_a_key_in_one_revision_shows_its_value_before_that_revision()
    {
        await StartAsync();
        await Client.PutAsync("/a", "old");
        using var stream = await Client.WatchAsync(new() { Key = Bytes("/a"), PrevKv = true });
        await stream.ReadAsync();
        var deleteAll = new RequestOp { RequestDeleteRange = new() { Key = Bytes("/"), RangeEnd = Bytes("\0") } };

        await Client.TransactAsync(new() { Success = { deleteAll, Put("/a", "new"), deleteAll } });

        Assert.Equal(["old", "", "old"], (await stream.ReadAsync()).Events.Select(change => change.PrevKv?.Value.ToStringUtf8() ?? ""));
    }

    [Fact]
    public async Task A_large_revision_comes_in_fragments_if_the_client_allows_it()
    {
        await Member.StartAsync(Config with { MaximumV3RequestBytes = 1000 });
        await Client.PutAsync("/f/a", new string('x', 900));
        await Client.PutAsync("/f/b", new string('x', 900));
        using var stream = await Client.WatchAsync(new() { Key = Bytes("/f/"), RangeEnd = EndOf("/f/"), PrevKv = true, Fragment = true });
        await stream.ReadAsync();

        await Member.Keys.DeleteAsync("/f", new(IsRecursive: true), Cancel);

        Assert.Equal((true, false), ((await stream.ReadAsync()).Fragment, (await stream.ReadAsync()).Fragment));
    }

    [Fact]
    public async Task A_lock_passes_over_a_waiter_that_has_left_and_one_whose_lease_has_ended()
    {
        await StartAsync();
        await Task.WhenAll(Enumerable.Range(1, 4).Select(id => Client.GrantAsync(600, id)));
        var held = await Client.LockAsync("/l", 1);
        using var leaver = Connect();
        var left = await QueueAsync(leaver, 2);
        var expired = await QueueAsync(Client, 3);
        var last = await QueueAsync(Client, 4);

        leaver.Dispose();
        await Client.RevokeAsync(3);
        Assert.Equal("mutex: session is expired", (await RefusalOfAsync(expired)).Message);
        await UntilAsync(async () => (await Client.ListAsync("/l/")).Count == 2);
        Assert.False(last.IsCompleted);

        await Client.CallAsync("v3lockpb.Lock/Unlock", new UnlockRequest { Key = held.Key });
        Assert.Equal("/l/4", (await last).Key.ToStringUtf8());
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);

        async Task<Task<LockResponse>> QueueAsync(Shared.V3Client client, long lease)
        {
            var waiting = client.LockAsync("/l", lease);
            await UntilAsync(async () => await Client.GetAsync($"/l/{lease}") is not null);
            return waiting;
        }
    }

    [Fact]
    public async Task An_observer_sees_each_leader_and_each_proclamation()
    {
        await StartAsync();
        var first = (await CampaignAsync("one")).Leader;
        using var observer = await Client.OpenAsync($"{Election}/Observe", new LeaderRequest { Name = Bytes("e") }, LeaderResponse.Parser);
        var second = CampaignAsync("two");
        var proclamation = new ProclaimRequest { Leader = first, Value = Bytes("again") };

        await Client.CallAsync($"{Election}/Proclaim", proclamation);
        await Client.CallAsync($"{Election}/Resign", new ResignRequest { Leader = first });
        await second;

        Assert.Equal(("one", "again", "two"), (await NextAsync(), await NextAsync(), await NextAsync()));
        Assert.Equal("election: not leader", (await RefusalOfAsync(Client.CallAsync($"{Election}/Proclaim", proclamation))).Message);

        async Task<string> NextAsync() => (await observer.ReadAsync()).Kv.Value.ToStringUtf8();

        Task<CampaignResponse> CampaignAsync(string value) =>
            Client.CallAsync(
                $"{Election}/Campaign", new CampaignRequest { Name = Bytes("e"), Value = Bytes(value) }, CampaignResponse.Parser);
    }

    [Theory]
    [InlineData("kv/range", """{"key":"L2E=","unknown":1,"keysOnly":true,"limit":5}""", 200, """{"key":"L2E=","create_revision":"2",""")]
    [InlineData("kv/txn", """{"compare":[{"key":"L2E=","target":"VERSION","version":"1"}]}""", 200, "\"succeeded\":true")]
    [InlineData("lease/keepalive", """{"ID":1} {"ID":2}""", 200, "\"ID\":\"1\"}}\n{\"result\":")]
    [InlineData("kv/put", "", 400, """{"error":"etcdserver: key is not provided","code":3,""")]
    [InlineData("kv/put", """{"key":"not base64"}""", 400, "key")]
    [InlineData("kv/put", """{"key":""", 400, "ends inside a value")]
    [InlineData("kv/txn", """{"compare":[{"key":"L2E=","target":"SIZE"}]}""", 400, "one of VERSION, CREATE")]
    [InlineData("kv/none", "{}", 501, "unknown method")]
    public async Task The_gateway_takes_JSON_as_clients_write_it(string path, string request, int status, string part)
    {
        await StartAsync();
        await Client.PutAsync("/a");

        var answer = await SendAsync("POST", $"/v3/{path}", request);

        Assert.Contains(part, answer.Body, StringComparison.Ordinal);
        Assert.Equal((HttpStatusCode)status, answer.Status);
    }
}
