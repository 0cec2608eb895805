using System.Text;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Api.V3;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class RevisionLogTests
{
    [Theory]
    [InlineData(5)]
    [InlineData(2000)]
    public void The_index_of_a_long_history_finds_the_same_changes_and_past_keys_as_a_scan(int keys)
    {
        var random = new Random(keys);
        List<V3View> views = [new(0, KeyIndex.Empty, LeaseTable.Empty, RevisionLog.From(-1))];
        while (views.Count < 5000)
        {
            views.Add(Change(views[^1], NextKey(), isDelete: random.Next(3) == 0));
        }

        for (int round = 0; round < 200; round++)
        {
            // An old view shares its last chunk with newer ones.
            var view = views[random.Next(1, views.Count)];
            var history = view.History;
            int revision = (int)random.NextInt64(Math.Max(1, history.CompactedRevision), view.Revision + 1);
            KeyRange[] ranges = [KeyRange.All, KeyRange.Only(NextKey()), new(NextKey(), NextKey()), new(NextKey(), null)];
            var range = ranges[round % ranges.Length];
            int start = history.PlaceOf(revision);
            int end = random.Next(start, history.Count + 1);

            var scanned = Enumerable.Range(start, end - start).Where(place => range.Contains(history[place].Key));
            Assert.True(scanned.SequenceEqual(history.PlacesIn(range, start, end)), $"round {round}");
            Assert.True(views[revision].Keys.In(range).SequenceEqual(view.EntriesAt(revision, range)), $"round {round}");
            Assert.Equal(views[revision].Keys.CountIn(range), view.CountAt(revision, range));
        }

        byte[] NextKey() => Encoding.ASCII.GetBytes($"{random.Next(keys)}");
    }

    [Fact]
    public void A_batch_of_a_watch_ends_only_between_revisions()
    {
        var large = new KeyEntry([1], new byte[300_000], 1, 1, 1, 0);
        var history = RevisionLog.From(-1).Append([new(1, null, large), new(1, null, large with { Key = [2] })]);
        var view = Change(new(1, KeyIndex.Empty, LeaseTable.Empty, history), [3], isDelete: false);

        var batch = WatchBatch.Of(view, KeyRange.All, firstRevision: 1);

        Assert.Equal((2, 1), (batch.Count, batch.Revision));
    }

    [Theory]
    [InlineData(WatchCreateRequest.Types.FilterType.Noput, 1, "Delete")]
    [InlineData(WatchCreateRequest.Types.FilterType.Nodelete, 1, "Put")]
    [InlineData(WatchCreateRequest.Types.FilterType.Nodelete, 2, null)]
    public void A_filter_of_a_watch_leaves_the_other_events_and_no_empty_message(
        WatchCreateRequest.Types.FilterType filter, long firstRevision, string? left)
    {
        var created = Change(new(0, KeyIndex.Empty, LeaseTable.Empty, RevisionLog.From(-1)), [1], isDelete: false);
        var batch = WatchBatch.Of(Change(created, [1], isDelete: true), KeyRange.All, firstRevision);

        var messages = new WatchEvents(batch, new() { Filters = { filter } }).ToMessages(fragmentBytes: 1000);

        Assert.Equal(left, messages.Select(message => $"{message.Response.Events.Single().Type}").SingleOrDefault());
    }

    [Fact]
    public void A_full_chunk_has_no_changes_of_a_key_after_all_of_its_own()
    {
        var chunk = new ChangeChunk();
        Array.Fill(chunk.Changes, new(1, null, new([1], [], 1, 1, 1, 0)));

        Assert.Empty(chunk.Search(KeyRange.Only([2])).ToArray());
    }

    [Theory]
    [InlineData(4, 5)]
    [InlineData(5, 0)]
    public void A_watch_may_begin_at_the_compacted_revision_but_not_before(long firstRevision, long reported)
    {
        var view = new V3View(5, KeyIndex.Empty, LeaseTable.Empty, RevisionLog.From(5));

        Assert.Equal(reported, WatchBatch.Of(view, KeyRange.All, firstRevision).CompactedRevision);
    }

    private static V3View Change(V3View view, byte[] key, bool isDelete)
    {
        long revision = view.Revision + 1;
        var before = view.Keys.Find(key);
        var after = isDelete && before is not null ? null : new KeyEntry(key, [], revision, revision, 1, 0);
        var history = (revision % 900 == 0 ? view.History.Compact(revision / 3) : view.History).Append([new(revision, before, after)]);
        return new(revision, after is null ? view.Keys.Without(key) : view.Keys.With(after), view.Leases, history);
    }
}
