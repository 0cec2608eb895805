using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcdctl;

/// <summary>An error shows the reason that the server gave.</summary>
public sealed class ServerReasonTests
{
    private const string Answered = "client: etcd answered with an error\nerror #0: client: etcd member URL returns server error ";
    private const string Unavailable =
        "client: etcd cluster is unavailable or misconfigured\nerror #0: client: etcd member URL returns server error ";

    [Theory]
    [InlineData("set /k v", 500, """{"errorCode":300,"message":"Raft","cause":"too many"}""", "[Internal Server Error]: too many")]
    [InlineData("--etcd-api 3 get /k", 500, """{"error":"e","message":"no space","code":2}""", "[Internal Server Error]: no space")]
    [InlineData("user list", 500, """{"message":"the store is full"}""", "[Internal Server Error]: the store is full")]
    [InlineData("member list", 507, "first\u001b[2J\nsecond", "[Insufficient Storage]: first [2J\n")]
    public async Task A_member_that_names_its_error_is_not_called_unavailable(string command, int status, string body, string shown) =>
        Assert.Contains(Answered + shown, await ErrorOfAsync(command, status, body), StringComparison.Ordinal);

    [Theory]
    [InlineData("get /k", 503, """{"message":"proxy: zero endpoints"}""", Unavailable + "[Service Unavailable]: proxy: zero endpoints")]
    [InlineData("get /k", 502, "<html>\n<h1>Bad</h1>", Unavailable + "[Bad Gateway]\n")]
    [InlineData("set /k v", 413, "the body is too large\n", "]: the body is too large\n")]
    [InlineData("--etcd-api 3 get /k", 400, "plain HTTP at a TLS port\n", "]: plain HTTP at a TLS port\n")]
    [InlineData("member add n http://n:1", 400, """{"message":"bad URL"}""", "unexpected status code 400: bad URL")]
    public async Task Other_refusals_keep_their_reason(string command, int status, string body, string shown) =>
        Assert.Contains(shown, await ErrorOfAsync(command, status, body), StringComparison.Ordinal);

    [Fact]
    public async Task The_removal_of_the_last_member_is_refused_with_the_reason()
    {
        await using var member = new LoneMember();
        await member.StartAsync();
        string id = await member.Members.IdentifyAsync(TestContext.Current.CancellationToken);

        var run = await ProgramRun.OfAsync($"etcdctl --timeout 1m --total-timeout 1m --endpoint {member.Url} member remove {id}");

        Assert.Equal(1, run.Code);
        Assert.StartsWith("client: etcd answered with an error\n", run.Error, StringComparison.Ordinal);
        Assert.Contains($"cannot remove member {id}: it is the only member that votes; add", run.Error, StringComparison.Ordinal);
    }

    private static async Task<string> ErrorOfAsync(string command, int status, string body)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            // The first request asks which API the server has.
            bool isProbe = context.Request is { Method: "GET", Path.Value: "/v2/members" } && command != "member list";
            context.Response.StatusCode = isProbe ? StatusCodes.Status200OK : status;
            return context.Response.WriteAsync(body);
        });
        string url = server.Url.OriginalString;

        var run = await ProgramRun.OfAsync($"etcdctl --timeout 1m --total-timeout 1m --no-sync --endpoint {url} {command}");

        Assert.NotEqual(0, run.Code);
        return run.Error.Replace(url, "URL", StringComparison.Ordinal);
    }
}
