using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class EventHistoryTests
{
    // etcd.md §1.9: the history contains the last 1,000 events of the whole store.
    [Fact]
    public void The_upstream_history_contains_a_fixed_number_of_events()
    {
        var history = Filled(EventWindow.Of(1000), 3500, value: "v");

        Assert.Equal(2501ul, history.Oldest);
        Assert.Equal(1000, history.Since(2501, "/", isRecursive: true, int.MaxValue).Length);
    }

    [Fact]
    public void A_history_limited_by_memory_contains_more_small_events_than_large_ones()
    {
        Assert.Equal(1ul, Filled(new EventWindow(int.MaxValue, 10_000_000), 5000, value: "v").Oldest);
        Assert.Equal(50ul - 9, Filled(new EventWindow(int.MaxValue, 10_000_000), 50, value: new string('v', 998_000)).Oldest);
    }

    // An event holds the value before as well.
    [Fact]
    public void A_value_that_was_replaced_counts_as_much_as_the_new_one()
    {
        var history = new EventHistory(new EventWindow(int.MaxValue, 10_000), startsAfter: 0);
        for (ulong index = 1; index <= 20; index++)
        {
            history.Add(new(StoreSpace.Keys, new KeyEvent("delete", new KeyNode { Key = "/k", ModifiedIndex = index }, new KeyNode { Key = "/k", Value = new string('v', 4000) })));
        }

        Assert.Equal(19ul, history.Oldest);
    }

    [Theory]
    [InlineData(1, 3)] // older than the history, so the replay begins at its first event
    [InlineData(12, 2)]
    [InlineData(13, 1)]
    [InlineData(14, 0)] // a future index
    [InlineData(999, 0)]
    public void A_replay_begins_at_the_requested_index(ulong since, int events)
    {
        var history = new EventHistory(EventWindow.Of(3), startsAfter: 9);
        foreach (ulong index in (ulong[])[10, 11, 12, 13])
        {
            history.Add(Event(index, "v"));
        }

        Assert.Equal(events, history.Since(since, "/k", isRecursive: false, int.MaxValue).Length);
        Assert.Equal(Math.Min(events, 1), history.Since(since, "/k", isRecursive: false, limit: 1).Length);
    }

    // The search by hashes must find the same events as a comparison with each event, even after the ring has wrapped around.
    [Fact]
    public void A_replay_contains_exactly_the_matching_events()
    {
        var random = new Random(1);
        var history = new EventHistory(EventWindow.Of(100), startsAfter: 0);
        var all = new List<StoreEvent>();
        string[] names = ["a", "b", "ab"];
        for (ulong index = 1; index <= 2000; index++)
        {
            string key = Key(random.Next(1, 6));
            var occurred = new StoreEvent(
                random.Next(10) == 0 ? StoreSpace.Auth : StoreSpace.Keys, new KeyEvent("set", new KeyNode { Key = key, ModifiedIndex = index }),
                IsRefresh: random.Next(10) == 0, Removed: random.Next(30) == 0 ? StoreNode.Root : null);
            history.Add(occurred);
            all.Add(occurred);
            string watched = random.Next(20) == 0 ? "/" : Key(random.Next(1, 6));
            bool isRecursive = random.Next(2) == 0;
            ulong since = history.Oldest + (ulong)random.Next(60);

            var expected = all.Where(past => past.Index >= since && past is { Space: StoreSpace.Keys, IsRefresh: false } && Concerns(past, watched, isRecursive)).Select(past => past.Index);

            Assert.Equal(expected, history.Since(since, watched, isRecursive, int.MaxValue));
            Assert.Equal(expected.Take(1), history.Since(since, watched, isRecursive, limit: 1));
        }

        string Key(int depth) => string.Concat(Enumerable.Range(0, depth).Select(_ => "/" + names[random.Next(names.Length)]));
        static bool Concerns(StoreEvent past, string watched, bool isRecursive) => past.Event.Node.Key is var key
            && (key == watched || (isRecursive && (watched == "/" || key.StartsWith(watched + "/", StringComparison.Ordinal)))
                || (past.Removed is not null && watched.StartsWith(key, StringComparison.Ordinal)));
    }

    [Fact]
    public void The_newest_events_are_returned_in_order()
    {
        var newest = Filled(EventWindow.Of(1000), 1200, value: "v").Newest(EventWindow.Of(5));

        Assert.Equal([1196ul, 1197, 1198, 1199, 1200], newest.Select(encoded => EventCodec.Decode(encoded).Index));
    }

    [Theory]
    [InlineData(1000, 20_000, 14_000, 17_000)] // small events fill 16 MiB
    [InlineData(30_000, 1100, 1000, 1000)] // large ones are as many as in upstream etcd
    [InlineData(100_000, 700, 600, 671)] // a 64th of the memory is the limit
    public void The_default_history_has_a_thousand_events_and_more_if_they_are_small(int size, int written, int fewest, int most) =>
        Assert.InRange(Filled(EventWindow.For(events: null, memory: 4L << 30), written, new string('v', size)).Size.Events, fewest, most);

    [Fact]
    public void Events_stay_unchanged_while_the_memory_of_older_ones_is_used_again()
    {
        var random = new Random(1);
        var history = new EventHistory(EventWindow.Of(5), startsAfter: 0);
        var kept = new Queue<StoreEvent>();
        for (ulong index = 1; index <= 500; index++)
        {
            byte[] value = new byte[random.Next(1 << random.Next(12, 17))];
            random.NextBytes(value);
            var node = new KeyNode { Key = "/ü\uDCFF", Content = new ByteText(value), Expiration = DateTimeOffset.UnixEpoch, TtlSeconds = -1, ModifiedIndex = index };
            var occurred = new StoreEvent(StoreSpace.Keys, new("update", node, node with { Content = default(ByteText?), IsDirectory = true, CreatedIndex = 1 }));
            history.Add(occurred);
            kept.Enqueue(occurred);

            Assert.True(kept.Count <= 5 || history.Find(kept.Dequeue().Index) is null);
            Assert.Equal(kept, kept.Select(past => history.Find(past.Index)));
            Assert.Equal(kept, history.Newest(EventWindow.Of(5)).Select(EventCodec.Decode));
        }
    }

    private static EventHistory Filled(EventWindow window, int count, string value)
    {
        var history = new EventHistory(window, startsAfter: 0);
        for (int index = 1; index <= count; index++)
        {
            history.Add(Event((ulong)index, value));
        }

        return history;
    }

    private static StoreEvent Event(ulong index, string value) =>
        new(StoreSpace.Keys, new KeyEvent("set", new KeyNode { Key = "/k", Value = value, ModifiedIndex = index, CreatedIndex = index }));
}
