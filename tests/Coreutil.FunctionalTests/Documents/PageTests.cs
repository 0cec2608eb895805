namespace Coreutil.FunctionalTests.Documents;

/// <summary>Rules for all pages, and for the comparison of their output.</summary>
public sealed class PageTests
{
    public static TheoryData<string> Pages { get; } =
    [
        "README.md",
        .. ((string[])["docs", "examples"]).SelectMany(directory => Directory.GetFiles(Path.Combine(Published.Root, directory), "*.md", SearchOption.AllDirectories))
            .Select(path => Path.GetRelativePath(Published.Root, path)),
    ];

    // StoryTests runs the script of "run", PackageTests runs "package", and "test" runs this test.
    [Theory]
    [MemberData(nameof(Pages))]
    public void A_test_runs_every_command_of_a_page(string path)
    {
        var lines = Page.CodeLines(Page.WithoutSavedFiles(Page.Read(path))).ToArray();
        string[] classes =
        [
            "Documents/GuideTests", "Documents/ExampleTests", "Documents/ShopTests", "Containers/FeedsTests", "Firewall/WireGuardTests",
            "Failover/FailoverSite", "Documents/VagrantTests", "Store/StoreSite",
        ];
        string tests = string.Concat(classes.Select(name => Page.Read($"tests/Coreutil.FunctionalTests/{name}.cs")));

        Assert.All(
            lines.Where(line => line.Language is not ("console" or "ini" or "yaml" or "haproxy" or "mermaid")),
            line => Assert.Matches(@"^\./build\.sh (run|test|package|package --arch arm64) +#", line.Text));
        bool isFollowed = tests.Contains($"\"{path}\"", StringComparison.Ordinal);
        Assert.True(isFollowed || Page.Steps(Page.Read(path)).IsEmpty, $"no test follows {path}");
    }

    [Fact]
    public void The_first_pages_reach_production_in_twelve_commands_without_a_login_on_a_server()
    {
        var pages = ((string[])["first-steps", "cluster", "production"]).Select(name => Page.Read($"docs/start/{name}.md"));
        Step[] steps = [.. pages.SelectMany(page => Page.Steps(Page.WithoutSavedFiles(page)))];

        Assert.All(steps, step => Assert.Equal("laptop", step.Host));
        Assert.InRange(steps.Count(step => step.Section != "Try a restore"), 1, 12);
    }

    [Fact]
    public void A_cluster_gets_a_site_with_database_and_address_in_six_commands_without_a_login_on_a_server()
    {
        const int SetVault = 1;
        var steps = Page.Steps(Page.WithoutSavedFiles(Page.Read("docs/guides/failover.md")));
        var needed = steps.TakeWhile(step => !step.Command.StartsWith("curl ", StringComparison.Ordinal));

        Assert.All(steps, step => Assert.Equal("laptop", step.Host));
        Assert.InRange(SetVault + needed.Count(), 2, 6);
    }

    [Fact]
    public void A_dump_becomes_a_whole_stack_in_ten_commands_without_a_login_on_a_server()
    {
        var steps = Page.Steps(Page.WithoutSavedFiles(Page.Read("docs/guides/move-in.md")));

        Assert.All(steps, step => Assert.Equal("laptop", step.Host));
        Assert.InRange(steps.Count(step => step.Section == "Rehearse"), 1, 10);
    }

    [Fact]
    public void The_figures_of_the_README_are_those_of_the_last_measurement()
    {
        string speed = Page.Read("README.md").Split("## Speed")[1].Split("\n## ")[0];
        string[][] measured = [.. Page.Read("docs/reference/performance.md").Split('\n').Select(CellsOf)];

        string[][] headlines = [.. speed.Split('\n').Select(CellsOf).Where(cells => cells is [_, _, not ("coreutil" or "---")])];

        // A measured row can have several peers before coreutil's figure.
        Assert.NotEmpty(headlines);
        Assert.All(headlines, row => Assert.Contains(measured, cells => cells.SkipWhile(cell => cell != row[1]).Skip(1).Contains(row[2])));

        static string[] CellsOf(string line) => line.Split('|', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
    }

    [Theory]
    [InlineData("a  b", "a\tb\n", true)]
    [InlineData("a", "a\nwarning\n", false)]
    [InlineData("", "warning\n", false)]
    [InlineData("a", "Still waiting for unit a\n  0123456789abcdef0123456789abcdef: a conflict\na\n", true)]
    [InlineData("a", "Still waiting for unit a\n  warning\na\n", false)]
    [InlineData("a", "Not healthy yet: a starts\nThe last lines of a:\n  one\na\n", true)]
    [InlineData("a.b", "axb\n", false)]
    [InlineData("a…d", "ab\ncd\n", false)]
    [InlineData("a\n…\nd", "a\nb\nc\nd\n", true)]
    [InlineData("Dec 24 10:00:00 id 0123456789ab", "Jan 01 11:11:11 id ffffffffffff\n", true)]
    [InlineData("id 0123456789ab", "id none\n", false)]
    [InlineData("Deployment 1: 7d36f96 (137 bytes), 4s ago", "Deployment 12: 1234567 (1.03K), 2min ago\n", true)]
    [InlineData("on 2e052bb4...", "on 38635412...\n", false)]
    [InlineData("3 healthy", "2 healthy\n", false)]
    public void Output_may_differ_only_in_what_changes_between_runs(string documented, string real, bool matches) =>
        Assert.Equal(matches, Assert.Single(Page.Steps($"```console\nn1# true\n{documented}\n```")).TryMatch(real) is not null);

    [Theory]
    [InlineData("curl -s https://shop.example.com/", false)]
    [InlineData("curl -s https://shop.example.com/    # may take a moment", true)]
    [InlineData("fleetctl list-units", true)]
    [InlineData("fleetctl deploy .", false)]
    public void A_change_or_a_visit_to_a_route_is_not_repeated(string command, bool isRepeated) =>
        Assert.Equal(isRepeated, Assert.Single(Page.Steps($"```console\nn1# {command}\n```")).IsQuestion);
}
