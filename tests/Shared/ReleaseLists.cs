namespace Coreutil.Tests.Shared;

/// <summary>The lists of what the last release offered to its users (tests/releases/README.md).</summary>
internal static class ReleaseLists
{
    /// <summary>Fails if one of its entries is missing. It writes today's list to out/interface, for <c>./build.sh record</c>.</summary>
    public static void AssertNothingIsLost(string root, string file, IEnumerable<string> entries)
    {
        var today = new SortedSet<string>(entries, StringComparer.Ordinal);
        string output = Directory.CreateDirectory(Path.Combine(root, "out", "interface")).FullName;
        File.WriteAllLines(Path.Combine(output, file), today);

        string list = Assert.Single(Directory.GetFiles(Path.Combine(root, "tests", "releases"), file, SearchOption.AllDirectories));
        string[] promised = [.. File.ReadLines(list).Where(line => !line.StartsWith('#'))];
        string[] lost = [.. promised.Except(today)];

        Assert.NotEmpty(promised);
        Assert.True(lost.Length == 0, $"{list} has these entries, and today's program does not:\n{string.Join('\n', lost)}");
    }
}
