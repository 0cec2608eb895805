using System.Text.Json.Nodes;
using Coreutil.Tests.Etcd.Server.Http;

namespace Coreutil.Tests.Etcd.Server.Membership;

public sealed class MemberIdTests
{
    // A refill that a crash has interrupted does that. The member's clock stands still here.
    [Fact]
    public async Task A_member_that_is_added_again_within_a_second_gets_another_ID()
    {
        await using var port = await ClientPort.OpenAsync();

        string first = await AddAsync();
        Assert.Equal(204, (await port.SendAsync("DELETE", $"/v2/members/{first}")).Status);

        Assert.NotEqual(first, await AddAsync());

        async Task<string> AddAsync()
        {
            var answer = await port.SendAsync("POST", "/v2/members", """{"peerURLs":["http://m2:2380"]}""");
            Assert.Equal(201, answer.Status);
            return $"{JsonNode.Parse(answer.Body)!["id"]}";
        }
    }
}
