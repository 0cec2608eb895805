using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Architecture;

// CONTRIBUTING.md, "The manual".
public sealed partial class ManualTests
{
    private static readonly string _docs = Path.Combine(Repository.Root, "docs");

    [Fact]
    public void The_reference_has_every_setting_of_X_Fleet()
    {
        var page = new ReferencePage(Repository.Root, "unit-settings.md");

        ReferencePage.AssertSame(
            XFleetTable.Rows.Select(row => $"{row.Name}= repeats: {(row.Count == XFleetCount.All ? "yes" : "no")}"),
            page.Rows("setting").Select(row => $"{row.Name} repeats: {row.Cells[2]}"));
        ReferencePage.AssertSame(
            XFleetTable.Rows.SelectMany(row => row.OldNames.Select(old => $"{old}= `{row.Name}=`")),
            page.Rows("old name").Select(row => $"{row.Name} {row.Cells[1]}"));
    }

    [Fact]
    public void Every_link_leads_to_a_file_and_its_heading()
    {
        string[] pages =
        [
            .. Directory.GetFiles(Repository.Root, "*.md"),
            .. Repository.Sources("docs", "*.md"),
            Path.Combine(_docs, "reference", "openapi.json"),
            .. Repository.Sources("examples", "*.md"),
            .. Repository.Sources("src", "README.md"),
            .. Repository.Sources("tests", "README.md"),
        ];

        Assert.All(pages, page => Assert.All(LinksOf(page), link =>
        {
            Assert.True(Path.Exists(link.Target), $"{link.Target} is missing");
            Assert.True(link.Anchor == "" || AnchorsOf(link.Target).Contains(link.Anchor), $"{link.Target} lacks #{link.Anchor}");
        }));
    }

    [Fact]
    public void The_index_links_to_every_page()
    {
        string index = Path.Combine(_docs, "README.md");
        var linked = LinksOf(index).Select(link => link.Target).Append(index);

        Assert.Empty(Repository.Sources("docs", "*.md").Except(linked));
    }

    [Theory]
    [InlineData("src", "*.cs")]
    [InlineData("tests", "*.cs")]
    [InlineData("man", "*")]
    [InlineData("packaging", "*")]
    public void Every_mentioned_page_exists(string directory, string files)
    {
        var texts = Repository.Sources(directory, files).Select(File.ReadAllText);
        string[] pages = [.. texts.SelectMany(text => Mention().Matches(text)).Select(page => page.Value)];

        Assert.NotEmpty(pages);
        Assert.All(pages, page => Assert.True(File.Exists(Path.Combine(Repository.Root, page)), page));
    }

    [Fact]
    public void Each_version_in_the_changelog_has_its_headings_in_order()
    {
        string[] order = ["Action required", "New", "Fixed"];
        string[] versions = File.ReadAllText(Path.Combine(Repository.Root, "CHANGELOG.md")).Split("\n## ")[1..];

        Assert.NotEmpty(versions);
        Assert.All(versions, version => Assert.Equal(order.Intersect(HeadingsIn(version)), HeadingsIn(version)));
    }

    private static IEnumerable<(string Target, string Anchor)> LinksOf(string page)
    {
        foreach (Match link in Link().Matches(File.ReadAllText(page)))
        {
            string path = link.Groups["path"].Value;
            string target = path == "" ? page : Path.GetFullPath(Path.Combine(page, "..", path));
            yield return (target, link.Groups["anchor"].Value);
        }
    }

    private static IEnumerable<string> AnchorsOf(string page) =>
        HeadingsIn(File.ReadAllText(page)).Select(heading => Punctuation().Replace(heading, "").Replace(' ', '-').ToLowerInvariant());

    private static IEnumerable<string> HeadingsIn(string text) => Heading().Matches(text).Select(heading => heading.Groups[1].Value);

    [GeneratedRegex(@"\]\((?<path>[\w./@-]*)(#(?<anchor>[\w-]+))?\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"\bdocs/[\w/-]+\.md")]
    private static partial Regex Mention();

    [GeneratedRegex("^#+ (.+)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
