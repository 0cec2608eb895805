using System.Text.RegularExpressions;

namespace Coreutil.Tests.Architecture;

// A comment names the source of a rule as "etcd.md §1.2": a file below docs/upstream, and a section in it.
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
        string[] named = [.. SourceFile().Matches(File.ReadAllText(Path.Combine(Repository.Root, "docs", "architecture.md"))).Select(file => file.Groups[1].Value)];

        Assert.NotEmpty(named);
        Assert.Empty(named.Except(Repository.Sources("src").Concat(Repository.Sources("tests")).Select(path => Path.GetFileName(path))));
    }

    private static IEnumerable<string> Sections() =>
        Directory.EnumerateFiles(Path.Combine(Repository.Root, "docs", "upstream"), "*.md")
            .SelectMany(path => Heading().Matches(File.ReadAllText(path)).Select(heading => $"{Path.GetFileName(path)} §{heading.Groups[1].Value}"));

    [GeneratedRegex(@"(?<document>[a-z]+\.md)(?:,? ?(?:and |to )?(?<section>§[0-9]+(?:\.[0-9]+)?))+")]
    private static partial Regex Citation();

    [GeneratedRegex(@"`([A-Za-z.]+\.cs)`")]
    private static partial Regex SourceFile();

    [GeneratedRegex(@"^#+ ([0-9]+(?:\.[0-9]+)?)\.? ", RegexOptions.Multiline)]
    private static partial Regex Heading();
}
