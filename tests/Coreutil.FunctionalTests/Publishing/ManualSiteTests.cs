using System.Net;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Publishing;

/// <summary>The site of <c>./build.sh docs</c>.</summary>
public sealed partial class ManualSiteTests : IDisposable
{
    private static readonly Lazy<Task<string>> _site = new(BuildAsync);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_search_finds_settings_options_and_manual_pages_and_leads_to_them()
    {
        await using var server = await FileServer.StartAsync(await _site.Value);
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        (string Query, string Page, string Title)[] searches =
        [
            ("DrainTimeoutSec=", "docs/reference/unit-settings.html", "Unit settings"),
            ("--private-ports", "docs/reference/private-ports.html", "Private ports"),
            ("list-units", "man/fleetctl.1.html", "fleetctl(1)"),
            ("roll back", "docs/guides/deployments.html", "roll back"),
        ];

        foreach (var (query, page, title) in searches)
        {
            await browser.OpenAsync($"{server.Url}/docs/start/first-steps.html");
            await browser.EvaluateAsync("document.querySelector('.md-search__input').focus()");
            await browser.UntilAsync(".md-search-result__meta", "Type to start searching");
            await browser.TypeAsync(query);
            string result = $".md-search-result__link[href*=\"{page}\"]";
            await browser.UntilAsync(result, title);
            await browser.PhotographAsync("site-search.png");
            await browser.OpenAsync(await browser.EvaluateAsync($"document.querySelector('{result}').href"));
            await browser.UntilAsync("article h1", title);
            await browser.PhotographAsync($"site-{Path.GetFileNameWithoutExtension(page)}.png");
        }
    }

    [Fact]
    public async Task Each_link_has_its_file_and_anchor_and_nothing_is_loaded_from_another_host()
    {
        string site = await _site.Value;
        var pages = Directory.GetFiles(site, "*.html", SearchOption.AllDirectories).ToDictionary(path => path, File.ReadAllText);
        pages.Remove(Path.Combine(site, "404.html"));

        var links = pages.SelectMany(page => Link().Matches(page.Value).Select(link => (From: page.Key, link.Groups)));
        Assert.All(links.Where(link => link.Groups["element"].Value != "a" || !link.Groups["path"].Value.Contains(':')), link =>
        {
            string path = Uri.UnescapeDataString(link.Groups["path"].Value);
            string target = path == "" ? link.From : Path.GetFullPath(Path.Combine(link.From, "..", path));
            string anchor = Uri.UnescapeDataString(link.Groups["anchor"].Value);
            Assert.True(Path.Exists(target), $"{link.From} needs {path}");
            Assert.True(anchor == "" || pages[target].Contains($"id=\"{anchor}\"", StringComparison.Ordinal), $"{target} lacks #{anchor}");
        });
    }

    /// <summary>MkDocs reads lists and indents in another way than GitHub, so a block could end up as a paragraph.</summary>
    [Fact]
    public async Task Each_page_of_the_manual_keeps_its_lists_tables_and_commands()
    {
        string site = await _site.Value;
        string[] sources = Directory.GetFiles(Path.Combine(Published.Root, "docs"), "*.md", SearchOption.AllDirectories);

        Assert.All(sources, source =>
        {
            string name = Path.GetRelativePath(Published.Root, source).Replace("README", "index", StringComparison.Ordinal);
            string html = File.ReadAllText(Path.Combine(site, Path.ChangeExtension(name, "html")));
            string article = html.Split("<article")[1].Split("</article")[0];
            string prose = WebUtility.HtmlDecode(Code().Replace(article, "code"));
            Assert.DoesNotMatch(@"(?m)```|\|---|\]\(|\*\*|^\s*(<p>)?(-|\d\.) ", prose);
        });
    }

    private static async Task<string> BuildAsync()
    {
        PeerFiles.Command("mkdocs");
        var outcome = await Published.RunAsync($"{Published.Root}/build.sh", ["docs"], TimeSpan.FromMinutes(5));
        outcome.Of("./build.sh docs");
        return Path.Combine(Published.Root, "out", "site");
    }

    [GeneratedRegex("<(?<element>\\w+) [^>]*?(href|src)=\"(?<path>[^\"#]*)#?(?<anchor>[^\"]*)\"")]
    private static partial Regex Link();

    [GeneratedRegex("<code.*?</code>", RegexOptions.Singleline)]
    private static partial Regex Code();
}
