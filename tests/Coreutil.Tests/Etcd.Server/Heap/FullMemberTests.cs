using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Etcdctl3;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.Heap;

/// <summary>docs/reference/etcd-memory.md.</summary>
public sealed class FullMemberTests : Etcdctl3Bench
{
    private static readonly string _large = new('x', FakeHeap.Megabyte);
    private readonly FakeHeap _heap = new();

    [Fact]
    public async Task A_member_without_memory_names_the_reason_serves_reads_and_deletes_and_recovers()
    {
        await Member.StartAsync(Config with { Heap = _heap });
        _heap.Live = 90;
        await Client.PutAsync("/a", _large);

        Assert.Equal(V3Errors.NoMemory, await RefusalOfAsync(Client.PutAsync("/b", _large)));
        var ofV2 = await Assert.ThrowsAnyAsync<Exception>(() => Member.SetAsync("/b", _large));
        Assert.Contains(WriteBudget.NoRoom, ofV2.Message, StringComparison.Ordinal);
        Assert.Equal(1, Member.Log.Count("refused a write"));
        using var watch = await Client.WatchAsync(new() { Key = Bytes("/a") });
        Assert.EndsWith(MemberMemory.NoRoomForWatch, (await watch.ReadAsync()).CancelReason, StringComparison.Ordinal);
        Assert.Contains(MemberMemory.NoRoomForWatch, (await SendAsync("GET", "/v2/keys/a?wait=true")).Body, StringComparison.Ordinal);
        Assert.Equal(Bytes(_large), Assert.Single((await Client.ListAsync("/")).Kvs).Value);
        Assert.Equal(1, (await Client.DeleteAsync("/a")).Deleted);

        _heap.Live = 10;
        await Client.PutAsync("/b", _large);
    }

    [Fact]
    public async Task The_keys_of_a_large_delete_leave_the_history_with_the_next_write_when_memory_is_needed()
    {
        await Member.StartAsync(Config with { Heap = _heap });
        for (int number = 0; number < 8; number++)
        {
            await Client.PutAsync($"/d/{number}", _large);
        }

        _heap.Live = 90;
        await Client.DeleteAsync(new DeleteRangeRequest { Key = Bytes("/d/"), RangeEnd = EndOf("/d/") });
        await Client.PutAsync("/next");

        await UntilAsync(async () => (await Client.StatusAsync()).DbSize < FakeHeap.Megabyte);
    }

    [Fact]
    public async Task Only_a_cluster_that_was_founded_empty_has_the_lower_quota()
    {
        long memory = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        await StartAsync();
        await StartAsync();
        Assert.Equal(memory / 3, await ReadQuotaAsync());

        await Client.CallAsync("coreutil.Copy/Import", new ImportRequest { Revision = 5 });
        Assert.Equal(memory / 2, await ReadQuotaAsync());

        await StartAsync();
        Assert.Equal(memory / 2, await ReadQuotaAsync());
    }

    [Fact]
    public async Task A_new_cluster_that_loads_a_dump_gets_the_higher_quota()
    {
        await Member.StartAsync(Config with { ProtectedKeys = ["/fleet/"] });

        var run = await RunAsync(Own, "etcdctl load", """{"key":"/a","value":"1"}""" + "\n");

        Assert.Equal(0, run.Code);
        Assert.Equal(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2, await ReadQuotaAsync());
    }

    private async Task<double> ReadQuotaAsync()
    {
        var line = Regex.Match((await SendAsync("GET", "/metrics")).Body, @"(?m)^etcd_store_quota_bytes (\S+)");
        return double.Parse(line.Groups[1].Value, CultureInfo.InvariantCulture);
    }
}
