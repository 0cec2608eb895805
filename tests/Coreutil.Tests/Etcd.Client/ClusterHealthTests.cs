using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client;

// docs/reference/states.md says how the members are asked. In the URLs of these tests, "@" stands for the test's server.
public sealed class ClusterHealthTests
{
    private const string Closed = "http://127.0.0.1:1";

    [Fact]
    public async Task The_answers_that_a_member_has_collected_need_no_client_URL() => Assert.Equal(
        ["healthy", "unhealthy: full"],
        await CheckAsync([Closed, Closed], """{"id":"1","health":"true"},{"id":"2","health":"false","reason":"full"}"""));

    [Fact]
    public async Task Without_a_member_that_collects_each_one_is_asked() => Assert.Equal(
        ["healthy", "unhealthy: ill", "unhealthy: dial tcp 127.0.0.1:1: connect: connection refused", "unknown"],
        await CheckAsync(["@/well", "@/ill", Closed, "@/forbidden"]));

    [Fact]
    public async Task The_answer_at_a_shared_URL_counts_for_no_member() =>
        Assert.Equal(["unknown", "unknown"], await CheckAsync(["@/well", "@/well"]));

    [Fact]
    public async Task Members_are_not_called_unhealthy_if_this_machine_reaches_none_of_their_URLs() =>
        Assert.Equal(["unknown", "unknown"], await CheckAsync([Closed, $"{Closed}/other"]));

    private static async Task<string[]> CheckAsync(string[] urls, string? relayed = null)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            var members = urls.Select((url, at) => $$"""{"id":"{{at + 1}}","clientURLs":["{{url}}"]}""");
            string list = string.Join(',', members).Replace("@", $"http://{context.Request.Host}", StringComparison.Ordinal);
            bool hasPassword = context.Request.Headers.Authorization.Count > 0;
            (context.Response.StatusCode, string body) = context.Request.Path.Value switch
            {
                "/v2/members" => (200, $$"""{"members":[{{list}}]}"""),
                "/v2/members/voters" when relayed is not null => (200, $$"""{"members":[{{list}}]}"""),
                "/v2/stats/health" when relayed is not null => (200, $$"""{"members":[{{relayed}}]}"""),
                "/well/health" when !hasPassword => (200, """{"health":"true","reason":""}"""),
                "/ill/health" => (503, """{"health":"false","reason":"ill"}"""),
                "/forbidden/health" => (403, "{}"),
                _ => (404, "404 page not found"),
            };
            return context.Response.WriteAsync(body);
        });
        using var http = new EtcdHttpClient(
            new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.FromMinutes(1), Username = "fleet" });
        var found = await new ClusterHealth(http).CheckAsync(TestContext.Current.CancellationToken);
        return
        [
            .. found.Select(member => member.Report switch
            {
                { Doubt: not null } => "unknown",
                { IsHealthy: true } => "healthy",
                var report => $"unhealthy: {report.Reason}",
            }),
        ];
    }
}
