using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class ListingTests
{
    private static readonly DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_parts_of_a_listing_are_small_and_form_the_whole_answer(bool isRecursive)
    {
        var random = new Random(1);
        var store = new KeyStore(StoreView.Empty);
        for (int count = 0; count < 5000; count++)
        {
            string key = $"/{random.Next(1500)}" + string.Concat(random.GetItems(["/a", "/ü<", "/_hidden"], random.Next(4)));
            store.Apply(new(StoreAction.Set, key, _now) { Value = new string('"', random.Next(300)), IsDirectory = count % 7 == 0, Deadline = count % 5 == 0 ? _now.AddDays(1) : null });
        }

        var parts = new List<byte[]>();
        using var listing = new Listing("/", store.View.Keys, isRecursive, _now);
        while (!listing.IsComplete)
        {
            parts.Add(listing.NextPart().ToArray());
        }

        Assert.True(parts.Count > 2);
        Assert.All(parts, part => Assert.InRange(part.Length, 1, 64 << 10));
        Assert.Equal(EtcdJson.WriteEvent(new("get", Shown("/", store.View.Keys, isRecursive ? 9 : 1))), parts.SelectMany(part => part).ToArray());
    }

    // The pieces of a value end at arbitrary bytes, also inside characters and invalid sequences.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_long_value_in_parts_equals_the_value_in_one_piece(bool isUtf8)
    {
        var random = new Random(2);
        string[] texts = ["a", "\"", "<", "\n", "ü", "\u2028", "\ufffd", "😀"];
        byte[][] valid = [.. texts.Select(System.Text.Encoding.UTF8.GetBytes)];
        byte[][] characters = isUtf8 ? valid : [.. valid, [0x80], [0xBF, 0x80, 0x80], [0xF0, 0x9F], [0xED, 0xA0, 0x80], [0xFF]];
        var store = new KeyStore(StoreView.Empty);
        for (int round = 0; round < 20; round++)
        {
            var value = new ByteText([.. random.GetItems(characters, random.Next(1, 60_000)).SelectMany(bytes => bytes)]);
            var occurred = store.Apply(new(StoreAction.Set, $"/{round % 3}", _now) { Value = value, Deadline = _now.AddDays(1) }).Event!;

            AssertSame(occurred, new EventParts(occurred));
        }

        AssertSame(new("get", Shown("/", store.View.Keys, levels: 1)), new Listing("/", store.View.Keys, isRecursive: true, _now));
    }

    private static void AssertSame(KeyEvent expected, AnswerParts answer)
    {
        using var owned = answer;
        using var whole = new MemoryStream();
        while (!answer.IsComplete)
        {
            var part = answer.NextPart();
            Assert.InRange(part.Length, 1, 80 << 10);
            whole.Write(part.Span);
        }

        Assert.True(whole.ToArray().AsSpan().SequenceEqual(EtcdJson.WriteEvent(expected)));
    }

    private static KeyNode Shown(string key, StoreNode node, int levels) => StoreView.Describe(key, node, _now) with
    {
        Nodes = [.. (node.Children ?? ChildMap.Empty).Where(child => levels > 0 && child.Name[0] != '_').Select(child => Shown(KeyPath.Join(key, child.Name), child.Node, levels - 1))],
    };
}
