using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>
/// A copy of the files that a release has written, and of its answers about them. <c>scripts/record-data.sh</c> makes the archive.
/// </summary>
internal sealed class ReleasedData : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public static string Releases => Path.Combine(Published.Root, "tests", "releases");

    public required string Release { get; init; }

    public string this[string name] => _directory[name];

    /// <summary>The releases from this one on.</summary>
    public static TheoryData<string> Since(string first)
    {
        var releases = Directory.GetDirectories(Releases).Select(path => Path.GetFileName(path));
        return [.. releases.Where(release => Version.Parse(release) >= Version.Parse(first))];
    }

    public static async Task<ReleasedData> UnpackAsync(string release)
    {
        var data = new ReleasedData { Release = release };
        await Published.ShellAsync($"tar --no-same-owner -xzf '{Releases}/{release}/data.tar.gz' -C '{data._directory.Path}'");
        return data;
    }

    /// <summary>The lines of a file in <c>answers</c>.</summary>
    public JsonNode[] Answers(string program)
    {
        JsonNode[] answers = [.. File.ReadLines(this[$"answers/{program}.jsonl"]).Select(line => JsonNode.Parse(line)!)];
        Assert.NotEmpty(answers);
        return answers;
    }

    /// <summary>The recorded runs, without the machine and the next firing of each unit, which a new start decides again.</summary>
    public JsonArray Runs()
    {
        var units = JsonNode.Parse(File.ReadAllText(this["setup/answers/runs"]))!.AsArray();
        foreach (var unit in units.Cast<JsonObject>())
        {
            unit.Remove("machine");
            unit.Remove("next");
        }

        return units;
    }

    public void Dispose() => _directory.Dispose();
}
