using Coreutil.Confd.Functions;
using Coreutil.Core.Go;

namespace Coreutil.Tests.Confd.Functions;

public sealed class KeySearchTests
{
    // The dash sorts before the slash and the zero directly behind it, so their keys surround those of a subdirectory.
    private static readonly string[] _names = ["a", "a-", "a0", "ab", "b", "\u00ff"];

    [Fact]
    public void A_search_finds_the_same_keys_as_a_look_at_each_key()
    {
        var random = new Random(1);
        string[] keys = [.. Enumerable.Range(0, 600).Select(_ => RandomPath(random, _names)).Distinct().Order(StringComparer.Ordinal)];
        var map = KeyMap.Create(keys.Select(key => KeyValuePair.Create(key, "")), "/");
        for (int round = 0; round < 300; round++)
        {
            string pattern = RandomPath(random, [.. _names, "*", "*", "*", "a*", "?", "a[^b]b", @"\a"]);
            Assert.Equal(keys.Where(key => GoPath.Match(pattern, key) == true), map.Match(pattern).Select(pair => pair.Key));

            string directory = RandomPath(random, _names);
            string[][] below = [.. keys.Where(key => key.StartsWith(directory + "/", StringComparison.Ordinal))
                .Select(key => key[(directory.Length + 1)..].Split('/'))];
            string[] itself = keys.Contains(directory) ? [GoPath.Base(directory)] : [];
            Assert.Equal(Sorted(below.Select(names => names[0]).Concat(itself)), map.List(directory));
            Assert.Equal(Sorted(below.Where(names => names.Length > 1).Select(names => names[0])), map.ListDirectories(directory));
        }
    }

    [Theory]
    [InlineData("/s/N/*")]
    [InlineData("/s/*/portN")]
    [InlineData("/s/*")]
    public void A_pattern_for_each_service_reads_each_key_only_a_few_times(string pattern)
    {
        var index = new PatternIndex(Services(500));
        var patterns = Enumerable.Range(0, 500).Select(number => pattern.Replace("N", $"{number}", StringComparison.Ordinal));

        Assert.InRange(patterns.Sum(each => index.Candidates(each).Count), 500, 2000);
    }

    [Fact]
    public void A_listing_skips_the_keys_of_a_subdirectory() => Assert.Equal(["/s/0/host"], Services(500).OneForEachChild("/"));

    private static SortedKeys Services(int count) =>
        new(Enumerable.Range(0, count).SelectMany(number => (string[])[$"/s/{number}/host", $"/s/{number}/port{number}"]));

    private static string RandomPath(Random random, string[] names) => "/" + string.Join('/', random.GetItems(names, random.Next(1, 5)));

    private static string[] Sorted(IEnumerable<string> names) => [.. names.Distinct().Order(StringComparer.Ordinal)];
}
