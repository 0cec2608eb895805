using System.Text.Json.Nodes;
using Coreutil.Core.Net;
using Coreutil.Tests.Fleet.Api.OpenApi;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Api.Server;

// The tables of routes in docs/reference/fleet-api.md, from which the paths of the OpenAPI document are generated.
public sealed partial class FleetApiTests
{
    private const string HowToDocument = "edit docs/reference/fleet-api.md, and then run './build.sh test OpenApiDocumentTests'";

    [Fact]
    public async Task The_reference_has_exactly_the_routes_that_the_router_serves()
    {
        using var handler = new SocketsHttpHandler();
        handler.ConnectCallback = (_, cancel) => UnixSocket.ConnectAsync($"{_directory}/fleet.sock", cancel);
        using var http = new HttpClient(handler);
        var routes = ApiRoute.All.Where(route => route.Path.StartsWith(ApiRoute.Prefix, StringComparison.Ordinal)).ToList();
        var documented = routes.Select(route => string.Join('/', route.Path.Split('/').Select(Fill)));

        var faults = new List<string>();
        foreach (string path in RouterSource.ListPaths().Union(documented))
        {
            // This route does not look at the method.
            bool takesAnyMethod = path.Contains("/x-given/", StringComparison.Ordinal);
            string[] methods = takesAnyMethod ? ["GET"] : ["GET", "PUT", "POST", "PATCH", "DELETE"];
            foreach (string method in methods)
            {
                bool isServed = await IsServedAsync(http, method, path);
                if (isServed != routes.Exists(route => route.Covers(method, path)))
                {
                    faults.Add($"{method} {path} is {(isServed ? "not documented" : "not served")}");
                }
            }
        }

        Assert.Contains($"{ApiRoute.Prefix}/x-units/{RouterSource.AnyValue}/stop", RouterSource.ListPaths());
        Assert.True(faults.Count == 0, $"{HowToDocument}:\n{string.Join('\n', faults)}");

        static string Fill(string part) => part.StartsWith('{') ? RouterSource.AnyValue : part;
    }

    [Fact]
    public void The_reference_has_each_query_parameter_that_a_handler_reads()
    {
        var documented = ApiRoute.All.SelectMany(route => ReferencePage.CodeIn(route.Request));

        string[] missing = [.. RouterSource.ListParameters().Select(name => $"?{name}").Except(documented)];

        Assert.Contains("machineID", RouterSource.ListParameters());
        Assert.True(missing.Length == 0, $"no route has {string.Join(", ", missing)}: {HowToDocument}");
    }

    /// <summary>The router refuses with 405, or with a 404 without a message.</summary>
    private static async Task<bool> IsServedAsync(HttpClient http, string method, string path)
    {
        using var request = new HttpRequestMessage(new(method), $"http://localhost{path}");
        using var reply = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancel);
        if ((int)reply.StatusCode != 404)
        {
            return (int)reply.StatusCode != 405;
        }

        var body = JsonNode.Parse(await reply.Content.ReadAsStringAsync(Cancel))!;
        return (string?)body["error"]!["message"] != "";
    }
}
