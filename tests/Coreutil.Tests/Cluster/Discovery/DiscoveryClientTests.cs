using Coreutil.Cluster.Discovery;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Discovery;

// The discovery protocol of etcd 2.x (etcd.md §5): read the size, list the members, register, find the own record, wait for the other members.
public sealed class DiscoveryClientTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(1);
    private readonly ScriptedKeys _keys = new();
    private readonly EagerTime _time = new();

    [Fact]
    public async Task The_first_members_to_register_form_the_cluster()
    {
        _keys.Answer("get", "/T/_config/size", 1, "2").Answer(List())
            .Answer("create", "/T/me", 7).Answer("create", "/T/me", 7)
            .Answer("get", "/T/_config/size", 1, "2").Answer(List(("me", 7, "a=http://h:1")))
            .Answer("create", "/T/other", 9)
            .Answer("get", "/T/_config/size", 1, "2").Answer(List(("other", 9, "b=http://h:2"), ("me", 7, "a=http://h:1")));

        Assert.Equal("a=http://h:1,b=http://h:2", await JoinAsync());
        Assert.Equal(
            ["get /T/_config/size", "get /T", "set /T/me=a=http://h:1 prevExist=False", "wait /T/me 7", "get /T/_config/size", "get /T", "wait /T recursive 21", "get /T/_config/size", "get /T"],
            _keys.Asked);
    }

    [Fact]
    public async Task A_machine_does_not_register_with_a_complete_cluster()
    {
        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List(("other", 9, "b=http://h:2")));

        var refused = await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync());

        Assert.Equal((DiscoveryFailure.ClusterIsFull, "discovery: cluster is full"), (refused.Failure, refused.Message));
        Assert.DoesNotContain(_keys.Asked, asked => asked.StartsWith("set", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_foreign_record_under_the_own_id_is_a_duplicate()
    {
        _keys.Answer("get", "/T/_config/size", 1, "2").Answer(List()).Fail(new EtcdException(new EtcdError(EtcdErrorCode.NodeExist, "/T/me", 7)));

        var refused = await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync());

        Assert.Equal((DiscoveryFailure.DuplicateId, "discovery: found duplicate id"), (refused.Failure, refused.Message));
    }

    // The answer to the member's own registration was lost. The token must stay usable.
    [Fact]
    public async Task A_member_continues_with_its_own_record_after_a_lost_answer()
    {
        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List())
            .Fail(new EtcdUnavailableException(["unexpected EOF"]))
            .Fail(new EtcdException(new EtcdError(EtcdErrorCode.NodeExist, "/T/me", 7)))
            .Answer("get", "/T/me", 7, "a=http://h:1").Answer("create", "/T/me", 7)
            .Answer("get", "/T/_config/size", 1, "1").Answer(List(("me", 7, "a=http://h:1")));

        Assert.Equal("a=http://h:1", await JoinAsync());
    }

    [Theory]
    [InlineData("x", "a=http://h:2", "discovery: size key is bad")]
    [InlineData("2", "b=nonsense", "discovery: invalid URL")]
    [InlineData("2", "a=http://h:2", "discovery: found duplicate name")]
    public async Task An_unusable_cluster_is_refused_with_the_reason(string size, string other, string message)
    {
        _keys.Answer("get", "/T/_config/size", 1, size).Answer(List(("other", 3, other)))
            .Answer("create", "/T/me", 7).Answer("create", "/T/me", 7)
            .Answer("get", "/T/_config/size", 1, size).Answer(List(("other", 3, other), ("me", 7, "a=http://h:1")));

        Assert.Equal(message, (await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync())).Message);
    }

    [Fact]
    public async Task An_unreachable_service_is_retried_and_a_wrong_one_is_refused()
    {
        _keys.Fail(new EtcdUnavailableException(["connection refused"])).Fail(new EtcdProtocolException("<html>"));

        Assert.Equal("discovery: bad discovery endpoint", (await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync())).Message);
        Assert.Equal(2, _keys.Asked.Count);
    }

    [Fact]
    public async Task A_proxy_reads_the_cluster_without_joining_it()
    {
        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List(("other", 9, "b=http://h:2"), ("late", 11, "c=http://h:3")));

        Assert.Equal("b=http://h:2", await Client("").ReadAsync(CancellationToken.None));
    }

    private static KeyResponse List(params (string Name, ulong Created, string Value)[] members) => new(
        new KeyEvent("get", new KeyNode
        {
            Key = "/T",
            IsDirectory = true,
            Nodes = [new KeyNode { Key = "/T/_config", IsDirectory = true }, .. members.Select(member => new KeyNode
            {
                Key = $"/T/{member.Name}",
                Value = member.Value,
                CreatedIndex = member.Created,
            })],
        }),
        20);

    // Each answer resets the pause. Earlier failures do not prolong the wait for the next answer.
    [Fact]
    public async Task The_pause_grows_until_the_service_answers()
    {
        var away = new EtcdUnavailableException(["connection refused"]);
        _keys.Fail(away).Fail(away).Answer("get", "/T/_config/size", 1, "1").Fail(away).Answer(List(("me", 7, "a=http://h:1")));

        await Client().ReadAsync(CancellationToken.None).WaitAsync(_limit);

        Assert.Equal(2 + 4 + 2, _time.GetElapsedTime(0).TotalSeconds);
    }

    // Upstream etcd doubles the pause without a limit. It then sleeps for hours after the service has come back.
    [Fact]
    public async Task The_pause_grows_to_a_minute()
    {
        for (int failures = 0; failures < 8; failures++)
        {
            _keys.Fail(new EtcdUnavailableException(["connection refused"]));
        }

        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List(("me", 7, "a=http://h:1")));

        await Client().ReadAsync(CancellationToken.None).WaitAsync(_limit);

        Assert.Equal(2 + 4 + 8 + 16 + 32 + 60 + 60 + 60, _time.GetElapsedTime(0).TotalSeconds);
    }

    // The service registered the machine after the cluster was complete.
    [Fact]
    public async Task A_machine_that_registers_too_late_is_no_member()
    {
        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List())
            .Answer("create", "/T/me", 7).Answer("create", "/T/me", 7)
            .Answer("get", "/T/_config/size", 1, "1").Answer(List(("other", 6, "b=http://h:2"), ("me", 7, "a=http://h:1")));

        Assert.Equal(DiscoveryFailure.ClusterIsFull, (await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync())).Failure);
    }

    [Fact]
    public async Task A_foreign_record_is_a_duplicate_even_after_a_lost_answer()
    {
        _keys.Answer("get", "/T/_config/size", 1, "1").Answer(List())
            .Fail(new EtcdUnavailableException(["unexpected EOF"]))
            .Fail(new EtcdException(new EtcdError(EtcdErrorCode.NodeExist, "/T/me", 7)))
            .Answer("get", "/T/me", 7, "b=http://h:2");

        Assert.Equal(DiscoveryFailure.DuplicateId, (await Assert.ThrowsAsync<DiscoveryException>(() => JoinAsync())).Failure);
    }

    private Task<string> JoinAsync() => Client().JoinAsync("a=http://h:1", CancellationToken.None).WaitAsync(_limit);

    private DiscoveryClient Client(string self = "me") => new(_keys, new Uri("http://d/T"), self, NullLogger.Instance, _time);
}
