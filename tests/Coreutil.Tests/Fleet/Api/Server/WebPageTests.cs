using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Dashboard;
using Coreutil.Fleet.Overview;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/fleet-api.md has the rights and the limits of the page.
public sealed class WebPageTests
{
    [Theory]
    [InlineData("localhost:8080", "http://localhost:8080", "x-units/a.service/stop", true)]
    [InlineData("[::1]:8080", "http://[::1]:8080", "x-units/a.service/start", true)]
    [InlineData("localhost:8080", "http://localhost:8081", "x-units/a.service/stop", false)]
    [InlineData("localhost:8080", "null", "x-units/a.service/stop", false)]
    [InlineData("evil.example", "http://evil.example", "x-units/a.service/stop", false)] // DNS rebinding
    [InlineData("localhost:8080", "http://localhost:8080", "units/a.service", false)]
    [InlineData("localhost:8080", "http://localhost:8080", "x-registry/adopt", false)]
    [InlineData("localhost:8080", "http://localhost:8080", "x-operations", true)]
    [InlineData("localhost:8080", "http://localhost:8081", "x-operations", false)]
    [InlineData("localhost:8080", "http://localhost:8080", "x-units/a.service/exec", false)]
    [InlineData("localhost:8080", "http://localhost:8080", "x-units/a.service/restart", false)] // asks no StopRule
    [InlineData("localhost:8080", "http://localhost:8080", "x-deployments", false)]
    [InlineData("localhost:8080", "http://localhost:8080", "x-secrets/password", false)]
    public void Only_the_own_page_changes_anything_and_it_submits_nothing(string host, string origin, string resource, bool isAllowed)
    {
        var http = new DefaultHttpContext { Request = { Method = "POST", Scheme = "http", Host = new(host), Path = $"/fleet/v1/{resource}", Headers = { Origin = origin } } };

        Assert.Equal(isAllowed, BrowserRequests.Refuse(http.Request) is null);
    }

    [Theory]
    [InlineData("cross-site", "document", true)]
    [InlineData("cross-site", "empty", false)]
    [InlineData("same-site", "iframe", false)]
    public void A_foreign_page_can_only_link_to_the_API(string site, string destination, bool isAllowed)
    {
        var http = new DefaultHttpContext { Request = { Method = "GET", Headers = { ["Sec-Fetch-Site"] = site, ["Sec-Fetch-Dest"] = destination } } };

        Assert.Equal(isAllowed, BrowserRequests.Refuse(http.Request) is null);
    }

    [Theory]
    [InlineData("text/html,*/*", true)]
    [InlineData("*/*", false)]
    public async Task Only_a_client_that_asks_for_HTML_gets_the_page(string accept, bool isPage)
    {
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = "/", Headers = { Accept = accept } } };

        Assert.Equal(isPage, await WebPage.TryAnswerAsync(http));
    }

    [Theory]
    [InlineData("/x-page.js", true)]
    [InlineData("/x-page/table.js", true)]
    [InlineData("/x-page/none.js", false)]
    [InlineData("/x-page/", false)]
    public async Task Only_the_modules_of_the_page_are_served(string path, bool isServed) =>
        Assert.Equal(isServed, await WebPage.TryAnswerAsync(new DefaultHttpContext { Request = { Method = "GET", Path = path } }));

    [Fact]
    public async Task Streams_are_limited_and_closed_ones_make_room()
    {
        await using var machine = new FakeMachine();
        var etcd = new EtcdSurvey(_ => Task.FromResult(EtcdHealth.Of([])), machine.Time);
        var handler = new OverviewHandler(machine.Registry, etcd, _ => Task.FromResult(true), machine.Time);
        for (int round = 0; round < 2; round++)
        {
            using var close = new CancellationTokenSource();
            var clients = Enumerable.Range(0, OverviewHandler.MostStreams + 1).Select(_ => new DefaultHttpContext { Request = { Method = "GET" }, RequestAborted = close.Token }).ToArray();
            var streams = Task.WhenAll(clients.Select(http => handler.AnswerAsync(http, isStream: true)));

            Assert.Equal(Enumerable.Repeat(200, OverviewHandler.MostStreams).Append(429), clients.Select(http => http.Response.StatusCode));
            await close.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(streams.Soon);
        }
    }
}
