using System.Diagnostics;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

/// <summary>Which watchers receive an event (etcd.md §1.9). The double event for a deleted directory was recorded from etcd 2.3.8 and 3.4.</summary>
public sealed class WatcherHubTests
{
    private static readonly DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly KeyStore _store = new(StoreView.Empty);
    private readonly WatcherHub _hub = new(EventWindow.Of(1000), historyStartsAfter: 0, []);

    [Theory]
    [InlineData("/d", false, 2)] // the watched key itself gets two events: its removal, and the delete event
    [InlineData("/d", true, 2)]
    [InlineData("/", true, 1)]
    [InlineData("/", false, 0)]
    [InlineData("/d/k", false, 1)] // this key existed
    [InlineData("/d/other", false, 0)] // this key did not exist
    [InlineData("/dd", true, 0)]
    public void A_deleted_directory_notifies_the_watchers_of_its_keys(string watched, bool isRecursive, int times)
    {
        Do(new(StoreAction.Set, "/d/k", _now));
        var watcher = Watch(watched, isRecursive);

        Do(new(StoreAction.Delete, "/d", _now) { IsRecursive = true });

        Assert.Equal(times, watcher.Events.Count);
    }

    [Theory]
    [InlineData("/", false)]
    [InlineData("/d", false)]
    [InlineData("/d/_h", true)] // the watcher is inside the hidden directory
    [InlineData("/d/_h/k", true)]
    public void A_hidden_key_is_visible_only_to_watchers_inside_its_directory(string watched, bool isSeen)
    {
        var watcher = Watch(watched, isRecursive: true);

        Do(new(StoreAction.Set, "/d/_h/k", _now));

        Assert.Equal(isSeen ? 1 : 0, watcher.Events.Count);
    }

    // Users and members have an index in the same history, and keys of the same names may exist.
    [Fact]
    public void The_records_of_users_and_members_are_seen_by_no_watcher()
    {
        var watcher = Watch("/", isRecursive: true);

        Do(new(StoreAction.Set, "/2/users/u", _now) { Space = StoreSpace.Auth });
        Do(new(StoreAction.Set, "/k", _now));

        Assert.Equal(1, watcher.Events.Count);
    }

    [Fact]
    public void A_refresh_notifies_no_watcher_but_counts_for_its_index()
    {
        Do(new(StoreAction.Set, "/k", _now));
        var now = Watch("/k", isRecursive: false);
        var later = _hub.Register("/k", isRecursive: false, isStream: false, sinceIndex: 4, () => _store.View).Watcher!;

        Do(new(StoreAction.Update, "/k", _now) { IsRefresh = true, Deadline = _now.AddDays(1) });
        Assert.Equal((0, 0), (now.Events.Count, later.Events.Count));

        Do(new(StoreAction.Set, "/k", _now));
        Assert.Equal((1, 0), (now.Events.Count, later.Events.Count));

        Do(new(StoreAction.Set, "/k", _now));
        Assert.Equal((2, 1), (now.Events.Count, later.Events.Count));
    }

    [Fact]
    public void A_key_created_by_a_refresh_notifies_its_watcher()
    {
        var watcher = Watch("/k", isRecursive: false);

        Do(new(StoreAction.Create, "/k", _now) { IsRefresh = true });

        Assert.Equal(1, watcher.Events.Count);
    }

    [Theory]
    [InlineData(1000, false, false)]
    [InlineData(1001, false, true)]
    [InlineData(1, true, false)] // the watcher had already ended, so it was not too slow
    public void A_watcher_ends_when_a_thousand_events_wait_for_it(int events, bool isEnded, bool isOverrun)
    {
        var watcher = Watch("/k", isRecursive: false);
        if (isEnded)
        {
            _hub.EndAll();
        }

        for (int count = 0; count < events; count++)
        {
            Do(new(StoreAction.Set, "/k", _now));
        }

        Assert.Equal(isOverrun, watcher.IsOverrun);
    }

    [Fact]
    public async Task A_watcher_that_does_not_read_lets_go_of_its_large_events_and_ends()
    {
        var (stalled, reading) = (Watch("/k", isRecursive: false), Watch("/k", isRecursive: false));
        var command = new StoreCommand(StoreAction.Set, "/k", _now) { Value = new string('v', 5 << 20) };

        for (int count = 0; count < 40; count++)
        {
            Do(command);
            Assert.NotNull(reading.Take());
        }

        Assert.Equal((true, 0, false), (stalled.IsOverrun, stalled.Events.Count, reading.IsOverrun));
        Assert.False(await stalled.WaitAsync());
    }

    [Fact]
    public void Watchers_share_the_JSON_of_an_event()
    {
        var (first, second) = (Watch("/k", isRecursive: false), Watch("/", isRecursive: true));

        Do(new(StoreAction.Set, "/k", _now));

        Assert.Same(first.Take()!.ToJson(), second.Take()!.ToJson());
    }

    [Fact]
    public async Task A_slow_stream_ends_instead_of_skipping_an_event_that_has_left_the_history()
    {
        Do(new(StoreAction.Set, "/k", _now));
        Do(new(StoreAction.Set, "/k", _now));
        var watcher = _hub.Register("/k", isRecursive: false, isStream: true, sinceIndex: 1, () => _store.View).Watcher!;
        Assert.Equal(1ul, watcher.Take()!.Index);

        for (int count = 0; count < 1000; count++)
        {
            Do(new(StoreAction.Set, count == 0 ? "/k" : "/other", _now));
        }

        Assert.Null(watcher.Take());
        Assert.False(await watcher.WaitAsync());
        Assert.True(watcher.IsOverrun);
    }

    [Fact]
    public void An_accepted_long_poll_gets_its_event_even_if_it_leaves_the_history()
    {
        Do(new(StoreAction.Set, "/k", _now));
        var watcher = _hub.Register("/k", isRecursive: false, isStream: false, sinceIndex: 1, () => _store.View).Watcher!;

        for (int count = 0; count < 1000; count++)
        {
            Do(new(StoreAction.Set, "/other", _now));
        }

        Assert.Equal(1ul, watcher.Take()?.Index);
    }

    [Fact]
    public void A_replay_does_not_copy_a_large_value()
    {
        Do(new(StoreAction.Set, "/k", _now) { Value = new string('v', 1_000_000) });
        long before = GC.GetAllocatedBytesForCurrentThread();

        Assert.NotNull(_hub.Register("/k", isRecursive: false, isStream: false, sinceIndex: 1, () => _store.View).Watcher!.Take());

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 1, 500_000);
    }

    private Watcher Watch(string key, bool isRecursive) =>
        _hub.Register(key, isRecursive, isStream: true, sinceIndex: 0, () => _store.View).Watcher!;

    // A restart of a load balancer makes all watchers reconnect at once. Each has missed the newest event of its key, which is behind a long history of other
    // events.
    [Theory]
    [SlowTest]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Writes_continue_while_ten_thousand_watchers_return_with_an_old_index(bool isRecursive)
    {
        const int Watchers = 10_000;
        const int Others = 100_000;
        var hub = new WatcherHub(EventWindow.Of(1_000_000), historyStartsAfter: 0, []);
        for (int i = 1; i <= Others + Watchers; i++)
        {
            Publish(i, i <= Others ? $"/busy/{i}" : $"/app/{i - Others}/state");
        }

        var view = StoreView.Empty with { Keys = StoreNode.Root with { ChangedIndex = ulong.MaxValue } };
        var clock = Stopwatch.StartNew();
        var writing = Task.Run(() =>
        {
            for (int i = 1; i <= Watchers; i++)
            {
                Publish(Others + Watchers + i, "/busy/1");
            }
        });
        for (int i = 1; i <= Watchers; i++)
        {
            var (watcher, _) = hub.Register(isRecursive ? $"/app/{i}" : $"/app/{i}/state", isRecursive, isStream: false, sinceIndex: 2, () => view);
            Assert.Equal((ulong)(Others + i), watcher!.Take()!.Index);
        }

        await writing;
        // The test takes less than a second. A comparison with each event would take minutes.
        Assert.True(clock.Elapsed < TimeSpan.FromMinutes(1), $"it took {clock.Elapsed}");
        void Publish(int index, string key) => hub.Publish(new(StoreSpace.Keys, new("set", new() { Key = key, Value = "", ModifiedIndex = (ulong)index })));
    }

    private void Do(StoreCommand command)
    {
        foreach (var occurred in _store.Apply(command).Events)
        {
            _hub.Publish(occurred);
        }
    }
}
