using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

/// <summary>Each node keeps totals of all nodes below it. They must be correct after random changes.</summary>
public sealed class StoreNodeTests
{
    private static readonly string[] _keys = ["/a", "/a/b", "/a/b/c", "/a/bb", "/aa", "/d/e", "/d", "/d/e/f", "/g"];
    private static readonly DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly KeyStore _store = new(StoreView.Empty);
    private readonly EventHistory _history = new(EventWindow.Of(1000), startsAfter: 0);

    [Fact]
    public void A_node_knows_the_memory_use_of_its_tree()
    {
        ChangeAtRandom(seed: 1);

        Assert.Equal(Counted(_store.View.Keys).Bytes, _store.View.Keys.Bytes);
        Assert.True(_store.View.Keys.Bytes > StoreNode.Root.Bytes);
    }

    [Fact]
    public void Nothing_is_found_below_a_value()
    {
        _store.Apply(new StoreCommand(StoreAction.Set, "/a", _now) { Value = "v" });

        Assert.NotNull(_store.View.Keys.Find(["a"]));
        Assert.Null(_store.View.Keys.Find(["a", "b"]));
    }

    // etcd.md §1.4: the event of a removal says "dir" of a directory only.
    [Theory]
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public void A_key_that_goes_is_shown_as_what_it_was(bool isDirectory, bool isCompared)
    {
        _store.Apply(new StoreCommand(StoreAction.Set, "/a", _now) { IsDirectory = isDirectory });

        var outcome = _store.Apply(new StoreCommand(isCompared ? StoreAction.CompareAndDelete : StoreAction.Delete, "/a", _now) { IsDirectory = isDirectory });

        Assert.Equal(isDirectory, Assert.Single(outcome.Events).Event.Node.IsDirectory);
    }

    // If the tree shows that a key has not changed, the history is not searched. Both methods must give the same result.
    [Fact]
    public void A_watch_of_the_past_gets_the_same_events_from_the_tree_and_from_the_history()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            ChangeAtRandom(seed);
            foreach (string key in _keys.Append("/").Append("/nowhere"))
            {
                for (ulong since = _history.Oldest; since <= _store.View.Index + 1; since += 7)
                {
                    foreach (bool isRecursive in (bool[])[false, true])
                    {
                        var quick = _history.Since(since, key, isRecursive, int.MaxValue, _store.View.LastChangeOf(KeyPath.Parse(key)));
                        var whole = _history.Since(since, key, isRecursive, int.MaxValue);

                        Assert.True(quick.SequenceEqual(whole), $"seed {seed}: {key} since {since}, recursive {isRecursive}");
                    }
                }
            }
        }
    }

    private void ChangeAtRandom(int seed)
    {
        var random = new Random(seed);
        for (int change = 0; change < 200; change++)
        {
            var action = random.GetItems([StoreAction.Set, StoreAction.Set, StoreAction.Update, StoreAction.CompareAndSwap, StoreAction.Delete, StoreAction.Create], 1)[0];
            var outcome = _store.Apply(new StoreCommand(action, random.GetItems(_keys, 1)[0], _now)
            {
                Value = new string('v', random.Next(50)),
                IsDirectory = action == StoreAction.Create && random.Next(2) == 0,
                IsRecursive = true,
            });
            foreach (var occurred in outcome.Events)
            {
                _history.Add(occurred);
            }
        }
    }

    /// <summary>The same tree with all totals computed again.</summary>
    private static StoreNode Counted(StoreNode node) => node.Children is not { } children
        ? node
        : node.Holding(children.Aggregate(ChildMap.Empty, (map, child) => map.With(child.Name, Counted(child.Node))), index: 0);
}
