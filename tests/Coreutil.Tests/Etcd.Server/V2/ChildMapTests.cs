using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class ChildMapTests
{
    [Fact]
    public void The_name_before_a_limit_is_found_on_every_page()
    {
        string[] names = [.. Enumerable.Range(0, 700).Select(number => $"{2 * number:D4}")];
        var map = names.Aggregate(ChildMap.Empty, (children, name) => children.With(name, StoreNode.Root));

        Assert.All(
            Enumerable.Range(0, 1402).Select(number => $"{number:D4}"),
            limit => Assert.Equal(names.LastOrDefault(name => string.CompareOrdinal(name, limit) < 0), map.LastNameBefore(limit)));
    }

    [Theory]
    [InlineData(30)]
    [InlineData(3000)]
    public void Each_version_keeps_its_children_while_the_directory_grows_and_shrinks(int names)
    {
        var random = new Random(names);
        var model = new SortedDictionary<string, StoreNode>(StringComparer.Ordinal);
        var versions = new List<(ChildMap Map, (string, StoreNode)[] Children)>();
        var map = ChildMap.Empty;
        foreach (int writesInHundred in (int[])[90, 2, 50, 0, 0, 0, 100])
        {
            for (int step = 0; step < 4 * names; step++)
            {
                string name = $"{random.Next(names)}";
                Assert.Same(model.GetValueOrDefault(name), map.Find(name));
                if (random.Next(100) < writesInHundred)
                {
                    map = map.With(name, model[name] = StoreNode.File(name, (ulong)step, deadline: null));
                }
                else if (model.Remove(name))
                {
                    map = map.Without(name);
                }

                Assert.Equal(model.Count, map.Count);
            }

            versions.Add((map, [.. model.Select(child => (child.Key, child.Value))]));
        }

        Assert.All(versions, version => Assert.True(version.Children.SequenceEqual(version.Map)));
    }

    // Each round leaves an inner page with a single leaf. The tree would gain a level in each round if this leaf took the place of its page.
    [Fact]
    public void A_change_copies_only_a_small_part_of_a_directory_after_bursts_of_a_queue()
    {
        var map = ChildMap.Empty;
        for (int round = 1, next = 0; round <= 200; round++)
        {
            for (; next < 25 + (276 * round); next++)
            {
                map = map.With($"{next:D9}", StoreNode.Root);
            }

            map = Enumerable.Range(next - 157, 144).Aggregate(map, (rest, number) => rest.Without($"{number:D9}"));
        }

        long before = GC.GetAllocatedBytesForCurrentThread();

        map.With("0", StoreNode.Root);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 1, 10_000);
    }
}
