using System.Net;
using Coreutil.Etcd.Rpc;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary>The rules of docs/reference/etcd-v3-api.md, as clients of both APIs see them.</summary>
public sealed class MappingTests : MemberWithV3
{
    [Fact]
    public async Task Keys_from_before_the_switch_stay_and_all_survives_restarts()
    {
        await Member.StartAsync();
        await Member.SetAsync("/old/key", "1");
        Assert.Equal(HttpStatusCode.NotFound, (await SendAsync("POST", "/v3/kv/range", "{}")).Status);
        Assert.Contains("\"2.3.8\"", (await SendAsync("GET", "/version")).Body, StringComparison.Ordinal);

        await Member.Members.EnableV3Async(Cancel);
        long lease = (await Client.GrantAsync(600)).ID;
        long revision = await Client.PutAsync("/old/key", "2", lease);
        foreach (ulong snapshotCount in (ulong[])[10_000, 1, 10_000])
        {
            await Member.StartAsync(Member.Config with { SnapshotCount = snapshotCount, SnapshotsFollowStoreSize = false });
            using var client = Connect();
            await client.PutAsync("/other");
            var before = await client.RangeAsync(new() { Key = Bytes("/old/key"), Revision = revision - 1 });
            Assert.Equal(("1", lease), (before.Kvs[0].Value.ToStringUtf8(), (await client.GetAsync("/old/key"))!.Lease));
        }

        Assert.Equal("""{"etcdserver":"3.5.24","etcdcluster":"3.5.0"}""", (await SendAsync("GET", "/version")).Body);
    }

    [Fact]
    public async Task A_transaction_has_one_revision_and_an_index_for_each_change()
    {
        await StartAsync();
        ulong index = (await Member.Keys.GetAsync("/", new(), Cancel)).EtcdIndex;

        var answer = await Client.TransactAsync(new() { Success = { Put("/t/a", "1"), Put("/t//only-v3"), Put("/t/b", "2") } });

        Assert.Equal(2, answer.Header.Revision);
        Assert.Contains("\"/t/a\"", (await SendAsync("GET", $"/v2/keys/t?wait=true&recursive=true&waitIndex={index + 1}")).Body);
        Assert.Contains("\"/t/b\"", (await SendAsync("GET", $"/v2/keys/t?wait=true&recursive=true&waitIndex={index + 2}")).Body);
    }

    [Fact]
    public async Task The_removal_of_a_directory_is_one_revision_with_a_delete_for_each_key()
    {
        await StartAsync();
        await Member.SetAsync("/d/a");
        await Client.PutAsync("/d/");
        using var watch = await Client.WatchAsync(new() { Key = Bytes("/d/"), RangeEnd = EndOf("/d/") });
        await watch.ReadAsync();

        await Member.Keys.DeleteAsync("/d", new(IsRecursive: true), Cancel);

        Assert.Equal(
            ["Delete /d/ 4", "Delete /d/a 4"],
            (await watch.ReadAsync()).Events.Select(change => $"{change.Type} {change.Kv.Key.ToStringUtf8()} {change.Kv.ModRevision}"));
    }

    [Fact]
    public async Task A_directory_hides_the_key_of_its_name_from_v2_until_its_last_key_goes()
    {
        await StartAsync();
        await Client.PutAsync("/a", "hidden");

        await Client.PutAsync("/a/b/c");
        Assert.True((await Member.Keys.GetAsync("/a", new(), Cancel)).Node.IsDirectory);
        Assert.NotNull(await Client.GetAsync("/a"));

        await Client.DeleteAsync("/a/b/c");
        Assert.Equal("hidden", (await Member.Keys.GetAsync("/a", new(), Cancel)).Node.Value);
    }

    [Fact]
    public async Task A_key_without_a_slash_at_its_beginning_is_below_a_hidden_directory_of_v2()
    {
        await StartAsync();

        await Client.PutAsync("foo", "1");
        await Member.SetAsync("/_v3/traefik/rule", "2");

        Assert.Equal("1", (await Member.Keys.GetAsync("/_v3/foo", new(), Cancel)).Node.Value);
        Assert.Equal("2", (await Client.GetAsync("traefik/rule"))!.Value.ToStringUtf8());
        Assert.Empty((await Client.ListAsync("/")).Kvs);
    }

    [Fact]
    public async Task A_lease_is_a_TTL_for_v2_and_its_end_is_an_expiry()
    {
        await StartAsync();
        long lease = (await Client.GrantAsync(600)).ID;
        await Client.PutAsync("/detached", "v", lease);
        await Member.SetAsync("/detached");
        await Client.PutAsync("/leased", "v", lease);
        var node = (await Member.Keys.GetAsync("/leased", new(), Cancel)).Node;

        await Client.RevokeAsync(lease);

        Assert.InRange(node.TtlSeconds, 500, 600);
        Assert.Contains("\"expire\"", (await SendAsync("GET", $"/v2/keys/leased?wait=true&waitIndex={node.ModifiedIndex + 1}")).Body);
        Assert.Equal(["/detached"], (await Client.ListAsync("/")).Kvs.Select(entry => entry.Key.ToStringUtf8()));
    }

    [Fact]
    [SlowTest]
    public async Task Leases_and_TTLs_end_by_themselves()
    {
        await StartAsync();
        await Client.PutAsync("/leased", "v", (await Client.GrantAsync(2)).ID);
        await Member.Keys.SetAsync("/timed", "v", new(TimeSpan.FromSeconds(2)), Cancel);

        var refusal = await RefusalOfAsync(Client.PutAsync("/timed/below"));

        Assert.Equal(RpcCode.FailedPrecondition, refusal.Code);
        await UntilAsync(async () => (await Client.ListAsync("/")).Count == 0);
    }

    [Fact]
    public async Task Discovery_tokens_exist_only_for_v2()
    {
        await StartAsync();
        await Member.SetAsync("/_etcd/registry/token/_config/size", "3");
        await Member.SetAsync("/_hidden");

        Assert.Equal(["/_hidden"], (await Client.ListAsync("/")).Kvs.Select(entry => entry.Key.ToStringUtf8()));
        Assert.Equal(1, (await Client.DeleteAsync(new DeleteRangeRequest { Key = Bytes("/"), RangeEnd = EndOf("/") })).Deleted);
        Assert.Equal(RpcCode.PermissionDenied, (await RefusalOfAsync(Client.PutAsync("/_etcd/registry/token/x"))).Code);
        Assert.Equal("3", (await Member.Keys.GetAsync("/_etcd/registry/token/_config/size", new(), Cancel)).Node.Value);
    }
}
