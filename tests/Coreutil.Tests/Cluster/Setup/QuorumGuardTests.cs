using Coreutil.Cluster.Setup;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Cluster.Setup;

// Each sign is a healthy or an ill member, and the first one is about to restart.
public sealed class QuorumGuardTests
{
    private readonly List<string> _warnings = [];

    [Theory]
    [InlineData(3, "++-", "++-", true)]
    [InlineData(3, "++-", "+++", false)]
    [InlineData(3, "++-++", "++-++", true)]
    [InlineData(3, "+++-", "+++-", false)]
    [InlineData(2, "++", "++", false)]
    public async Task Only_a_voter_that_stays_ill_prevents_a_restart(int voters, string health, string laterHealth, bool isRefused)
    {
        var time = new EagerTime();
        await using var etcd = await LoopbackServer.StartAsync(
            http => AnswerAsync(http, voters, time.GetTimestamp() == 0 ? health : laterHealth));

        var failure = await Record.ExceptionAsync(() => CheckAsync(etcd.Url, time));

        Assert.Equal(isRefused ? typeof(SetupException) : null, failure?.GetType());
        Assert.Equal(voters == 2 ? 1 : 0, _warnings.Count);
    }

    [Fact]
    public async Task A_member_that_does_not_answer_may_restart() =>
        Assert.Null(await Record.ExceptionAsync(() => CheckAsync(new(DebianEtcd.FreeUrl()), new EagerTime())));

    private Task CheckAsync(Uri etcd, TimeProvider time) =>
        QuorumGuard.CheckAsync(etcd, _warnings.Add, time, TestContext.Current.CancellationToken).Soon();

    /// <summary>One form of answer serves as the list of the members, their health, and the own ID.</summary>
    private static Task AnswerAsync(HttpContext http, int voters, string health)
    {
        string listed = http.Request.Path == "/v2/members/voters" ? health[..voters] : health;
        var members = listed.Select((sign, place) =>
            $$"""{"id":"{{place + 1}}","peerURLs":["http://{{http.Request.Host}}"],"health":{{(sign == '+' ? "true" : "false")}}}""");
        return http.Response.WriteAsync($$"""{"id":"1","members":[{{string.Join(',', members)}}]}""", http.RequestAborted);
    }
}
