using Coreutil.Etcd.Server.V3;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class KeyIndexTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void It_behaves_like_a_sorted_dictionary_while_it_grows_and_shrinks(int seed)
    {
        const int Steps = 12_000;
        var random = new Random(seed);
        var (index, model) = (KeyIndex.Empty, new SortedDictionary<byte[], KeyEntry>(ByteKeys.Comparer));
        for (int step = 0; step < Steps; step++)
        {
            byte[] key = Key();
            if (random.Next(Steps) > step)
            {
                index = index.With(model[key] = new(key, new byte[random.Next(9)], step, step, 1, 0));
            }
            else if (model.Remove(key))
            {
                index = index.Without(key);
            }

            Assert.Same(model.GetValueOrDefault(key), index.Find(key));
            if (step % 100 == 0)
            {
                var range = new KeyRange(Key(), random.Next(4) == 0 ? null : Key());
                KeyEntry[] expected = [.. model.Values.Where(entry => range.Contains(entry.Key))];
                Assert.Equal(expected, index.In(range));
                Assert.Equal(expected, KeyIndex.Of(model.Values).In(range));
                Assert.Equal((expected.Length, model.Values.Sum(entry => entry.OwnBytes)), (index.CountIn(range), index.Bytes));
            }
        }

        Assert.Equal(0, model.Keys.Aggregate(index, (rest, key) => rest.Without(key)).Count);

        byte[] Key() => [(byte)random.Next(256), (byte)random.Next(8)];
    }

    [Fact]
    public void A_log_keeps_what_it_shows_while_newer_ones_grow_and_are_compacted()
    {
        var entry = new KeyEntry([1], [], 1, 1, 1, 0);
        var logs = new List<RevisionLog> { RevisionLog.From(-1) };
        for (long revision = 1; revision <= 5000; revision++)
        {
            var log = logs[^1].Append([new(revision, entry, entry)]);
            logs.Add(revision % 1500 == 0 ? log.Compact(revision - 100) : log);
        }

        foreach (var (revision, log) in logs.Index().Where(pair => pair.Index % 37 == 1))
        {
            int first = (int)Math.Max(1, log.CompactedRevision);
            Assert.Equal(
                Enumerable.Range(first, revision - first + 1), Enumerable.Range(0, log.Count).Select(place => (int)log[place].Revision));
            Assert.Equal(log.Count * log[0].Bytes, log.Bytes);
        }
    }
}
