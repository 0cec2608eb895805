using System.Net.Sockets;
using System.Text;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Fleet.Agent;

public sealed class QuorumWitnessTests
{
    [Theory]
    [InlineData("leaderless leaderless silent", true)]
    [InlineData("leaderless down down", true)]
    [InlineData("leaderless silent", true)]
    [InlineData("down", true)]
    [InlineData("leaderless silent silent", false)]
    [InlineData("leaderless led led", false)]
    [InlineData("leaderless walled walled", false)]
    [InlineData("leaderless learner silent silent", false)]
    [InlineData("leaderless leaderless silent silent silent", false)]
    public async Task An_outage_is_certain_only_if_the_other_members_are_no_majority(string answers, bool isOutage)
    {
        string[] kinds = answers.Split(' ');
        var members = kinds.Select((_, number) => new Host($"m{number}", $"10.0.0.{number}", 2379, "", MemberId: $"{number}"));
        var roster = new Roster(members.Append(new("worker", "10.0.0.9", 2379, "", IsWorker: true)), isClosed: true);
        var witness = new QuorumWitness((server, path, _) => Task.FromResult(Answer(kinds[server.Host[^1] - '0'], server, path)));

        Assert.Equal(isOutage, await witness.LacksQuorumAsync(roster, TestContext.Current.CancellationToken));
    }

    private static EtcdReply Answer(string kind, Uri server, string path) => (kind, server.Port) switch
    {
        ("silent", _) => throw new TaskCanceledException(),
        ("down" or "walled", 2380) => throw new HttpRequestException("", new SocketException((int)SocketError.ConnectionRefused)),
        ("down", _) => new(503, [], 0, server),
        ("walled", _) => new(200, [], 0, server),
        ("learner", _) when path == "/readyz/non_learner" => new(503, [], 0, server),
        _ => new(200, Encoding.UTF8.GetBytes($$$"""{"leaderInfo":{"leader":"{{{(kind == "led" ? "a1" : "")}}}"}}"""), 0, server),
    };
}
