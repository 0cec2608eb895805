using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>Tests when a snapshot is written, and which part of the log it covers. This part is deleted.</summary>
public sealed class SnapshotKeeperTests : IDisposable
{
    private readonly string _parent = Directory.CreateTempSubdirectory("etcd-keeper-").FullName;
    private readonly string _directory;
    private readonly SnapshotKeeper _keeper;
    private readonly SteppedTime _time = new();
    private long _storeBytes;
    private bool _isAwaited;

    public SnapshotKeeperTests()
    {
        _directory = Path.Combine(_parent, "snap");
        var policy = new SnapshotPolicy(Count: 10, SnapshotsKept: 2, SegmentsKept: 5);
        var heap = new HeapGauge(ProcessHeap.Instance, TimeProvider.System);
        _keeper = new(_directory, policy, 0, heap, new MemberMetrics(), _time, NullLogger.Instance);
    }

    public void Dispose() => Directory.Delete(_parent, recursive: true);

    [Fact]
    public async Task A_written_snapshot_covers_the_log_and_is_reported_once()
    {
        Directory.CreateDirectory(_directory);

        Assert.Equal([null, null, null, 10, null, null, 20], await CoveredAsync(1, 9, 10, 11, 12, 20, 21));
    }

    [Fact]
    public async Task An_awaited_snapshot_that_fails_is_repeated_after_a_pause_and_the_log_stays_meanwhile()
    {
        _isAwaited = true;
        _keeper.OnApplied(1 << 20);
        await CoveredAsync(1);
        Directory.CreateDirectory(_directory);
        Assert.Equal([null, null], await CoveredAsync(2, 3));
        Assert.False(_keeper.TakeTrim(storeBytes: 0));

        _time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal([null, 4], await CoveredAsync(4, 5));
        Assert.Single(Directory.GetFiles(_directory));
        Assert.Equal([false, true, false], ((long[])[long.MaxValue, 0, 0]).Select(_keeper.TakeTrim).ToArray());
    }

    [Fact]
    public async Task A_failed_snapshot_covers_nothing_and_the_next_one_follows_on_time()
    {
        Assert.Equal([null, null, null], await CoveredAsync(10, 11, 19));
        Directory.CreateDirectory(_directory);

        Assert.Equal([null, 20], await CoveredAsync(20, 21));
    }

    // Large values fill the memory before there are many entries.
    [Fact]
    public async Task A_snapshot_is_due_when_the_entries_are_larger_than_the_store()
    {
        Directory.CreateDirectory(_directory);
        _keeper.OnApplied(64 << 20);
        Assert.Equal([null, 1], await CoveredAsync(1, 2));

        _keeper.OnApplied((64 << 20) - 1);
        Assert.Equal([null, null], await CoveredAsync(3, 4));
        _storeBytes = 1L << 30;
        _keeper.OnApplied(1);
        Assert.Equal([null, null], await CoveredAsync(5, 6));
    }

    [Fact]
    public async Task Only_the_newest_snapshots_are_kept()
    {
        Directory.CreateDirectory(_directory);

        await CoveredAsync(10, 20, 30, 40);

        Assert.Equal([Name(40), Name(30)], SnapshotFile.Files(_directory).Select(Path.GetFileName));
    }

    [Fact]
    public async Task A_snapshot_from_the_leader_counts_like_one_of_the_member()
    {
        Directory.CreateDirectory(_directory);
        _keeper.OnApplied(64 << 20);
        _keeper.OnInstalled(new(1, 15));

        Assert.Equal([null, null, 25], await CoveredAsync(24, 25, 26));
    }

    [Theory]
    [InlineData(true, 8, true)]
    [InlineData(true, 9, false)]
    [InlineData(false, 900, true)] // --snapshot-count is exact
    public void A_large_store_gets_its_snapshots_less_often(bool followsStoreSize, long storeMegabytes, bool isDue) =>
        Assert.Equal(isDue, new SnapshotPolicy(10, 2, 5) { FollowsStoreSize = followsStoreSize }.IsDue(isCountReached: true, entryBytes: 1 << 20, storeMegabytes << 20));

    [Theory]
    [InlineData(99, false)]
    [InlineData(100, true)]
    public void Few_large_entries_may_take_a_quarter_of_the_memory_of_the_store(long entryMegabytes, bool isDue) =>
        Assert.Equal(isDue, new SnapshotPolicy(10, 2, 5).IsDue(isCountReached: false, entryMegabytes << 20, storeBytes: 400 << 20));

    private static string Name(ulong index) => SnapshotFile.NameOf(new(1, index));

    /// <summary>Returns the covered index after each number of applied entries. Each time it waits until the snapshot is written.</summary>
    private async Task<List<int?>> CoveredAsync(params ulong[] applied)
    {
        var covered = new List<int?>();
        foreach (ulong index in applied)
        {
            var metadata = new SnapshotMetadata(new(1, index), MemberSet.Of([new NodeId(1)]));
            var saved = _keeper.KeepUp(metadata, _storeBytes, _isAwaited, position => StoreSnapshot.Empty with { Position = position });
            covered.Add((int?)saved?.Index);
            await _keeper.StopAsync();
        }

        return covered;
    }
}
