using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

/// <summary>A queue that was copied from another store can have higher numbers than the index.</summary>
public sealed class QueueOrderTests
{
    private static readonly StoreCommand _post = new(StoreAction.CreateInOrder, "/q", DateTimeOffset.UnixEpoch);
    private readonly KeyStore _store = new(StoreView.Empty);

    [Fact]
    public void New_entries_follow_the_copied_ones_while_the_index_passes_them()
    {
        string[] others = ["0000000000000000003x", "000005", "99999999999999999999", "last"];
        Set([.. others, QueueEntry.NameOf(20), QueueEntry.NameOf(30)]);
        ulong last = 30;

        for (int count = 0; count < 60; count++)
        {
            ulong next = Post();
            Assert.True(next > last, $"{next} follows {last}");
            last = next;
        }
    }

    // A worker that still holds the removed entry would otherwise delete the new one.
    [Fact]
    public void The_next_entry_does_not_repeat_the_name_of_a_removed_one()
    {
        Set(QueueEntry.NameOf(319));
        ulong removed = Post();
        _store.Apply(_post with { Action = StoreAction.Delete, Key = $"/q/{QueueEntry.NameOf(removed)}" });

        Assert.True(Post() > removed);
    }

    [Fact]
    public void Only_a_POST_to_a_queue_that_is_ahead_needs_the_new_format()
    {
        Assert.Equal([1UL, 2UL], [Post(), Post()]);
        Assert.Equal(3, Logged().Format);

        Set(QueueEntry.NameOf(4));

        Assert.Equal(4, Logged().Format);
    }

    [Fact]
    public void A_POST_in_the_log_of_an_earlier_release_keeps_its_result()
    {
        Set(QueueEntry.NameOf(319));

        Assert.Equal($"/q/{QueueEntry.NameOf(2)}", _store.Apply(_post).Event!.Node.Key);
    }

    private void Set(params string[] names) =>
        Array.ForEach(names, name => _store.Apply(_post with { Action = StoreAction.Set, Key = $"/q/{name}" }));

    private CommandEnvelope Logged() =>
        CommandEnvelope.Decode(CommandEnvelope.Encode(default, new(_post.Now, default), QueueOrder.Marked(_post, _store.View)));

    private ulong Post()
    {
        var outcome = _store.Apply(StoreCommandCodec.Read(Logged()));
        Assert.Null(outcome.Refusal);
        return QueueEntry.NumberOf(outcome.Event!.Node.Key)!.Value;
    }
}
