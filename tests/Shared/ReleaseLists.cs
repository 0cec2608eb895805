namespace Coreutil.Tests.Shared;

/// <summary>The lists of what each release offered to its users (tests/releases/README.md).</summary>
internal static class ReleaseLists
{
    /// <summary>Fails if an entry of a release is missing. It writes today's list to out/interface, for <c>./build.sh record</c>.</summary>
    public static void AssertNothingIsLost(string root, string file, IEnumerable<string> entries)
    {
        var today = new SortedSet<string>(entries, StringComparer.Ordinal);
        string output = Directory.CreateDirectory(Path.Combine(root, "out", "interface")).FullName;
        File.WriteAllLines(Path.Combine(output, file), today);

        string[] releases = Directory.GetDirectories(Path.Combine(root, "tests", "releases"));
        Assert.NotEmpty(releases);
        var lost = new List<string>();
        foreach (string release in releases)
        {
            string[] promised = [.. File.ReadLines(Path.Combine(release, file)).Where(line => !line.StartsWith('#'))];
            Assert.NotEmpty(promised);
            lost.AddRange(promised.Where(entry => !today.Contains(entry)).Select(entry => $"{Path.GetFileName(release)}: {entry}"));
        }

        Assert.True(lost.Count == 0, $"a release had these entries, and today's program does not:\n{string.Join('\n', lost)}");
    }
}
