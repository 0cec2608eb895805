using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/fleet-api.md, "Dry runs".
public sealed partial class FleetApiTests
{
    private const string DrainBody = "\"kind\":\"Drain\",\"machines\":[\"m1\"]";

    [Theory]
    [InlineData("?dryRun=true", "{}")]
    [InlineData("?dry-run", "{}")]
    [InlineData("?dryRun=false&DRY_RUN=1", "{}")]
    [InlineData("", "{}", "X-Dry-Run")]
    [InlineData("", "{\"dryRun\":\"true\"}")]
    [InlineData("", "{\"options\":{\"dry_run\":true}}")]
    [InlineData("", "dry-run=true")]
    [InlineData("", "{\"IsDryRun\":true,}")]
    public async Task Each_changing_route_refuses_a_dry_run_that_it_would_not_read(string query, string body, string? header = null)
    {
        await RegisterEngineAsync();
        await CreateAsync("web.service", TargetState.Launched);
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        http.DefaultRequestHeaders.Add(header ?? "X-Other", "true");

        // The body of an upload is a file.
        foreach (var (method, path) in ListChangingRoutes().Where(one => body == "{}" || !IsUpload(one)))
        {
            using var request = new HttpRequestMessage(new(method), new Uri(server.Url, path + query));
            request.Content = new StringContent(body, Encoding.UTF8, "application/json");
            using var reply = await http.SendAsync(request, Cancel);

            string answer = await reply.Content.ReadAsStringAsync(Cancel);
            Assert.True((int)reply.StatusCode == 400 && answer.Contains("dry run", StringComparison.Ordinal), $"{method} {path}: {answer}");
        }
    }

    [Theory]
    [InlineData("isDryRun")]
    [InlineData("dry_run")]
    [InlineData("DryRun")]
    public async Task A_dry_run_in_the_body_changes_nothing_on_any_route(string name)
    {
        await RegisterEngineAsync();
        await CreateAsync("web.service", TargetState.Launched);
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        var before = await _machine.Keys.ListFilesAsync("/", Cancel);
        var answered = new List<string>();

        foreach (var (method, path) in ListChangingRoutes().Where(one => !IsUpload(one)))
        {
            using var request = new HttpRequestMessage(new(method), new Uri(server.Url, path));
            request.Content = new StringContent($"{{{DrainBody},\"{name}\":true}}", Encoding.UTF8, "application/json");
            using var reply = await http.SendAsync(request, Cancel);
            answered.AddRange(reply.IsSuccessStatusCode ? [path] : []);
        }

        var after = await _machine.Keys.ListFilesAsync("/", Cancel);
        Assert.Equal(["/fleet/v1/x-operations"], answered);
        Assert.Equal(before.Select(node => (node.Key, node.Value)), after.Select(node => (node.Key, node.Value)));
    }

    private static bool IsUpload((string Method, string Path) route) =>
        route.Method == "PUT" && route.Path.Contains("/x-files/", StringComparison.Ordinal);

    /// <summary>Reads them from the OpenAPI document. <c>x-admission</c> only judges.</summary>
    private static (string Method, string Path)[] ListChangingRoutes()
    {
        var document = JsonNode.Parse(File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/openapi.json")))!;
        (string, string)[] routes =
        [
            .. from path in document["paths"]!.AsObject()
               where path.Key.Contains("/x-", StringComparison.Ordinal) && !path.Key.EndsWith("/x-admission", StringComparison.Ordinal)
               from operation in path.Value!.AsObject()
               where operation.Key is "put" or "post" or "patch" or "delete"
               select (operation.Key.ToUpperInvariant(), string.Join('/', path.Key.Split('/').Select(Fill))),
        ];
        Assert.True(routes.Length > 30, $"only {routes.Length} routes were found");
        return routes;

        static string Fill(string part) => part.StartsWith('{') ? "web.service" : part;
    }
}
