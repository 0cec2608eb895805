using System.Text.RegularExpressions;

namespace Coreutil.Tests.Architecture;

// A comment names the source of a rule as "etcd.md §1.2": a file below docs/internals/upstream, and a section in it.
public sealed partial class CitationTests
{
    [Theory]
    [InlineData("*.cs")]
    [InlineData("*.scenarios")]
    public void Each_cited_section_exists(string files)
    {
        string[] citations =
        [
            .. Repository.Sources("src", files).Concat(Repository.Sources("tests", files))
                .SelectMany(path => Citation().Matches(File.ReadAllText(path)))
                .SelectMany(citation => citation.Groups["section"].Captures.Select(section => $"{citation.Groups["document"].Value} {section.Value}")),
        ];

        Assert.NotEmpty(citations);
        Assert.Empty(citations.Except(Sections()));
    }

    [Fact]
    public void Each_file_named_in_the_architecture_exists()
    {
        string page = File.ReadAllText(Path.Combine(Repository.Root, "docs", "internals", "architecture.md"));
        string[] named = [.. SourceFile().Matches(page).Select(file => file.Groups[1].Value)];

        Assert.NotEmpty(named);
        Assert.Empty(named.Except(Repository.Sources("src").Concat(Repository.Sources("tests")).Select(path => Path.GetFileName(path))));
    }

    private static IEnumerable<string> Sections() =>
        Directory.EnumerateFiles(Path.Combine(Repository.Root, "docs", "internals", "upstream"), "*.md")
            .SelectMany(path => Heading().Matches(File.ReadAllText(path)).Select(heading => $"{Path.GetFileName(path)} §{heading.Groups[1].Value}"));

    [GeneratedRegex(@"(?<document>[a-z]+\.md)(?:,? ?(?:and |to )?(?<section>§[0-9]+(?:\.[0-9]+)?))+")]
    private static partial Regex Citation();

    [GeneratedRegex(@"`([A-Za-z.]+\.cs)`")]
    private static partial Regex SourceFile();

    [GeneratedRegex(@"^#+ ([0-9]+(?:\.[0-9]+)?)\.? ", RegexOptions.Multiline)]
    private static partial Regex Heading();
}
