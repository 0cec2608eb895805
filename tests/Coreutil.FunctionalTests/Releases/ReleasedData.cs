using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>
/// A copy of the files that a release has written, and of its answers about them. <c>scripts/record-data.sh</c> makes the archive.
/// </summary>
internal sealed class ReleasedData : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public static string Releases => Path.Combine(Published.Root, "tests", "releases");

    public string this[string name] => _directory[name];

    public static async Task<ReleasedData> UnpackAsync(string release)
    {
        var data = new ReleasedData();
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

    public void Dispose() => _directory.Dispose();
}
