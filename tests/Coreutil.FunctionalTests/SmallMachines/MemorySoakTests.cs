using Coreutil.Etcd.Rpc;

namespace Coreutil.FunctionalTests.SmallMachines;

/// <summary>
/// No accepted request ends a member or prevents its start (docs/reference/etcd-memory.md). The quota is the higher default.
/// </summary>
public sealed class MemorySoakTests
{
    public static MatrixTheoryData<string, int> Cases => new(Limits, [50, 3_000, 200_000]);

    private static string[] Limits =>
        Environment.GetEnvironmentVariable("COREUTIL_MEMORY_LIMIT") is { Length: > 0 } only ? [only] : ["cgroup", "machine"];

    [Fact]
    public async Task A_small_heap_survives_many_watchers_the_delete_of_a_full_store_and_its_replay()
    {
        await using var member = WithHalf(SmallMachine.Named("heap"));
        await member.StartAsync();
        using var store = new FullStore(member, valueBytes: 50);

        await store.FillAsync();
        await store.SendLargeValueAsync(watchersOfEachKind: 20);
        await store.ReadAtOnceAsync(readersOfEachKind: 1);
        await store.DeleteAsync();
        await store.CrashAsync();
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task A_full_member_survives_each_large_request(string machine, int valueBytes)
    {
        await using var member = WithHalf(ForSoak(machine));
        await member.StartAsync();
        using var store = new FullStore(member, valueBytes);

        await store.FillAsync();
        await store.SendLargeValueAsync(watchersOfEachKind: 500);
        await store.ReadAtOnceAsync(readersOfEachKind: 4);
        await store.OverwriteBesideStalledClientsAsync();
        await store.CrashAsync();
        await store.DeleteAsync();
        await store.CrashAsync();
        await store.FillAndRevokeAsync();
        await store.FillAsync();
        await store.RemoveWithV2Async(HttpMethod.Delete, "recursive=true");
        await store.FillAsync();
        await store.RemoveWithV2Async(HttpMethod.Put, "dir=true&prevExist=true&refresh=true&ttl=1");
        await store.FillAndLetExpireAsync();
        await store.CrashAsync();
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task A_quota_beyond_the_memory_ends_in_a_refusal_and_the_store_can_be_emptied(string machine, int valueBytes)
    {
        await using var member = new SmallMember(ForSoak(machine), quotaBytes: 8L << 30);
        await member.StartAsync();
        using var store = new FullStore(member, valueBytes);

        await store.FillAsync(refusal: "no memory left");
        await store.CrashAsync();
        await store.RemoveUnwatchedAsync();
        await store.CrashAsync();
        await store.FillAsync(refusal: "no memory left");
        Assert.NotEqual(0, store.Count);
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task A_full_member_that_has_missed_all_values_takes_a_snapshot(string machine, int valueBytes)
    {
        await using SmallMember first = WithHalf(ForSoak(machine)), second = WithHalf(ForSoak(machine)), late = WithHalf(ForSoak(machine));
        SmallMember[] all = [first, second, late];
        await Task.WhenAll(first.StartAsync(all), second.StartAsync(all));
        await late.StartAsync(all);
        using var store = new FullStore(first, valueBytes);
        await store.FillAsync();

        await late.KillAsync();
        await store.OverwriteAsync('a');
        await store.OverwriteAsync('b');
        await late.StartAsync(all);

        Assert.Contains("installed a snapshot", late.Log, StringComparison.Ordinal);
        Assert.Single((await Task.WhenAll(all.Select(HashAsync))).Distinct());
        await store.DeleteAsync();
        await store.FillAsync();
        Assert.Single((await Task.WhenAll(all.Select(HashAsync))).Distinct());
        TestContext.Current.TestOutputHelper?.WriteLine($"all members: peak {all.Max(member => member.ReadPeak())} MiB");
    }

    private static SmallMember WithHalf(SmallMachine machine) => new(machine, (machine.Megabytes << 20) / 2);

    private static SmallMachine ForSoak(string machine)
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_SOAK") is null, "./build.sh soak --target memory runs this test");
        return SmallMachine.Named(machine);
    }

    private static async Task<uint> HashAsync(SmallMember member)
    {
        using var client = new V3Client(member.Url);
        await client.GetAsync("/catch-up");
        return (await client.CallAsync("etcdserverpb.Maintenance/HashKV", new HashKVRequest(), HashKVResponse.Parser)).Hash;
    }
}
