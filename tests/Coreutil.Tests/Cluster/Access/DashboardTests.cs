using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Dashboard;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Cluster.Callers;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Access;

// docs/reference/security.md, "The dashboard and web pages", with real nodes and no option.
public sealed partial class DashboardTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();
    private readonly CancellationTokenSource _interrupt = new();
    private readonly HttpClient _browser = new();
    private Task<int> _command = Task.FromResult(ExitCode.Interrupted);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _interrupt.CancelAsync();
        int code = await _command.Soon();
        _interrupt.Dispose();
        _browser.Dispose();
        await _nodes.DisposeAsync();
        Assert.Equal(ExitCode.Interrupted, code);
    }

    [Fact]
    public async Task Only_the_first_browser_with_the_link_gets_in()
    {
        var link = await StartCommandAsync(await _nodes.StartAsync(_nodes.Request("a")));
        using var other = new HttpClient();
        Assert.Equal(403, await AskAsync(other, "GET", new(link, "/?token=0")));
        Assert.Equal(403, await AskAsync(other, "GET", link, header: ("Host", "other.example")));

        var page = await OpenAsync(link);

        var data = new Uri(page, "fleet/v1/x-runs");
        Assert.Equal(IPAddress.Loopback, IPAddress.Parse(link.Host));
        Assert.Equal(200, await AskAsync(_browser, "GET", data));
        Assert.Equal(403, await AskAsync(other, "GET", link));
        Assert.Equal(403, await AskAsync(other, "GET", data));
        Assert.Equal(403, await AskAsync(_browser, "GET", new(page, "/fleet/v1/x-runs")));
        Assert.Equal(403, await AskAsync(_browser, "GET", data, header: ("Origin", "http://127.0.0.1:1")));
    }

    [Fact]
    public async Task The_browser_reaches_only_the_routes_of_the_page()
    {
        var node = await _nodes.StartAsync(_nodes.Request("a"));
        await StartUnitAsync(node, "a.service");
        await _nodes.UntilActiveAsync(node, "a.service");
        var api = new Uri(await OpenAsync(await StartCommandAsync(node)), "fleet/v1/");
        const string Unit = """{"desiredState":"launched","options":[{"section":"Service","name":"ExecStart","value":"/b"}]}""";

        Assert.Equal(403, await AskAsync(_browser, "PUT", new(api, "units/b.service"), Unit));
        Assert.Equal(403, await AskAsync(_browser, "DELETE", new(api, "units/a.service")));
        Assert.Equal(403, await AskAsync(_browser, "POST", new(api, "x-units/a.service/exec")));
        Assert.Equal(403, await AskAsync(_browser, "GET", new(api, "x-secrets")));
        Assert.Equal(403, await AskAsync(_browser, "POST", new(api, "x-operations"), """{"kind":"Scale","units":["a@.service"]}"""));
        Assert.Equal(403, await AskAsync(_browser, "POST", new(api, "x-operations"), "{"));

        using var client = ApiOf(node);
        Assert.Equal(204, await AskAsync(_browser, "POST", new(api, "x-units/a.service/stop")));
        await UntilAsync(async () => (await client.FindUnitAsync("a.service", Cancel))?.DesiredState == "loaded");
        string drain = $$"""{"kind":"Drain","machines":["{{IdOf(node)}}"]}""";
        Assert.InRange(await AskAsync(_browser, "POST", new(api, "x-operations"), drain), 200, 299);
    }

    [Fact]
    public void Each_request_in_the_scripts_of_the_page_has_a_route()
    {
        string folder = Path.Combine(Repository.Root, "src/Coreutil.Fleet.Control/Dashboard/Page/x-page");
        var requests = Directory.GetFiles(folder).SelectMany(file => Request().Matches(File.ReadAllText(file))).ToList();

        Assert.InRange(requests.Count, 15, 100);
        foreach (var found in requests)
        {
            string method = found.Groups["method"].Success ? found.Groups["method"].Value : "GET";
            Assert.True(PageRoutes.Has(method, found.Groups["path"].Value.Split('/')), found.Value);
        }
    }

    [Fact]
    public async Task A_forwarded_socket_serves_no_page_and_no_local_port_answers_a_foreign_host()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        var socket = NodeRequest.FleetSocketIn(member.DataDirectory);

        var page = await new Caller("", socket) { Headers = [("Accept", "text/html")] }.AskAsync(new("fleet", "GET", "/"));
        var button = new Caller("", socket) { Headers = [("Origin", "http://localhost")] };

        Assert.Matches("^403 .*fleetctl dashboard", page.Answer);
        Assert.False((await button.AskAsync(new("fleet", "POST", "/fleet/v1/x-units/a.service/stop"))).IsAdmitted);
        foreach (var url in (Uri[])[socket, member.ClientListeners[0], worker.ClientListeners[0]])
        {
            string path = url == socket ? "/fleet/v1/units" : "/v2/keys";
            var rebound = new Caller("", url) { Headers = [("Host", "other.example"), ("User-Agent", "x")] };
            Assert.Matches("^403 .*does not belong to this machine", (await rebound.AskAsync(new("", "GET", path))).Answer);
            Assert.True((await new Caller("", url).AskAsync(new("", "GET", path))).IsAdmitted);
        }
    }

    private static async Task<int> AskAsync(
        HttpClient client, string method, Uri url, string? json = null, (string Name, string Value)? header = null)
    {
        using var request = new HttpRequestMessage(new(method), url);
        request.Content = json is null ? null : new StringContent(json, encoding: null, "application/json");
        if (header is var (name, value))
        {
            request.Headers.Add(name, value);
        }

        using var reply = await client.SendAsync(request, Cancel);
        return (int)reply.StatusCode;
    }

    [GeneratedRegex("""(send\('(?<method>\w+)', |read(Text)?\(|journal = )(path)?['`](?<path>[^'`?]+)""")]
    private static partial Regex Request();

    private async Task<Uri> StartCommandAsync(NodeRequest node)
    {
        using var api = ApiOf(node);
        await api.UntilServingAsync(machine => machine.Id == IdOf(node));
        var printed = new SharedText();
        string[] words = ["coreutil", "fleetctl", $"--endpoint={NodeRequest.FleetSocketIn(node.DataDirectory)}", "dashboard"];
        _command = Multicall.RunAsync(AppletTable.All, Context(printed, printed), [.. words], _interrupt.Token);
        await Eventually.IsTrueAsync(() => $"{printed}".Contains("token=", StringComparison.Ordinal), printed.ToString);
        return new($"{printed}".Split('\n')[1]);
    }

    /// <summary>Returns the address of the page.</summary>
    private async Task<Uri> OpenAsync(Uri link)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, link) { Headers = { { "Accept", "text/html" } } };
        using var reply = await _browser.SendAsync(request, Cancel);
        Assert.Contains("<title>fleet</title>", await reply.Content.ReadAsStringAsync(Cancel), StringComparison.Ordinal);
        return reply.RequestMessage!.RequestUri!;
    }
}
