using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Overview;

namespace Coreutil.Tests.Fleet.Overview;

// docs/reference/states.md describes the members of etcd in the overview.
public sealed class EtcdSurveyTests
{
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("healthy", "1 of 1 member healthy")]
    [InlineData("healthy unhealthy healthy", "2 of 3 members healthy")]
    [InlineData("healthy unhealthy unknown", "1 of 3 members healthy, 1 unknown")]
    [InlineData("unknown unknown", "health of 2 members unknown")]
    public void The_summary_never_counts_an_unknown_member_as_healthy(string states, string summary) =>
        Assert.Equal(summary, EtcdHealth.Of(states.Split(' ').Select(state => new MemberRow("1", "", "", "", state, ""))).Summary);

    [Fact]
    public async Task All_callers_share_one_check_until_its_result_is_old()
    {
        var answer = new TaskCompletionSource<EtcdHealth>();
        int checks = 0;
        var survey = new EtcdSurvey(
            _ =>
            {
                checks++;
                return answer.Task;
            },
            _time);

        var callers = Task.WhenAll(Enumerable.Range(0, 50).Select(_ => survey.ReadAsync(Cancel)));
        Assert.Null(survey.Peek());
        answer.SetResult(EtcdHealth.Unknown("first"));
        await callers.Soon();
        await survey.ReadAsync(Cancel).Soon();
        Assert.Equal(1, checks);

        answer = new();
        _time.Advance(EtcdSurvey.Lifetime);
        Assert.Equal(EtcdHealth.Unknown("first"), survey.Peek());
        answer.SetResult(EtcdHealth.Unknown("second"));
        Assert.Equal((EtcdHealth.Unknown("second"), 2), (await survey.ReadAsync(Cancel).Soon(), checks));
    }

    [Fact]
    public async Task A_check_that_hangs_ends_as_unknown()
    {
        var reading = new EtcdSurvey(cancel => new TaskCompletionSource<EtcdHealth>().Task.WaitAsync(cancel), _time).ReadAsync(Cancel);

        _time.Advance(EtcdSurvey.LongestCheck);

        Assert.Equal("health unknown: the members were not checked within 10 s", (await reading.Soon()).Summary);
    }

    [Fact]
    public async Task A_refusal_is_shown_as_the_cause()
    {
        var survey = new EtcdSurvey(_ => throw new EtcdApiException("permission denied", 403), _time);

        Assert.Equal("health unknown: the members cannot be checked: permission denied", (await survey.ReadAsync(Cancel)).Summary);
    }

    [Theory]
    [InlineData("m1", "10.0.0.2", "", 1ul)] // the name decides first
    [InlineData("m9", "10.0.0.2", "10.1.0.6", 2ul)] // and then the public address
    [InlineData("m9", "10.0.0.3", "", null)] // two members have this address
    [InlineData("m9", "127.0.0.1", "", null)]
    [InlineData("m9", "10.0.0.9", "10.1.0.9", null)]
    [InlineData("m9", "10.0.0.5", "", 5ul)]
    [InlineData("m9", "10.0.0.9", "10.1.0.5", 5ul)]
    [InlineData("m9", "10.0.0.9", "10.1.0.6", 6ul)]
    [InlineData("n7", "10.0.0.9", "", 7ul)] // only its own host resolves a name to loopback
    public async Task A_machine_finds_the_member_on_its_host_by_name_or_address(string id, string ip, string second, ulong? member)
    {
        Member[] members =
        [
            new(1, "m1", ["http://127.0.0.1:2380"], []), new(2, "b", ["https://10.0.0.2:2380"], []),
            new(3, "c", ["http://10.0.0.3:2380"], []), new(4, "d", ["http://10.0.0.3:2480"], []),
            new(5, "e", ["http://n5.example.test:2380"], []), new(6, "f", ["http://10.1.0.6:2380"], []),
            new(7, "g", ["http://n7.example.test:2380"], []),
        ];
        var machine = Fleets.Machine(id) with { PublicIp = ip, HostName = id };
        IPAddress[] local = second.Length > 0 ? [IPAddress.Parse(second)] : [];

        Assert.Equal(member, (await MemberHosts.FindMemberOnAsync(machine, local, [.. members], ResolveAsync))?.Id);
    }

    [Fact]
    public async Task A_name_that_is_unknown_fails_the_search_only_if_no_other_member_fits()
    {
        Member[] members = [new(1, "a", ["http://gone.example.test:2380"], []), new(5, "e", ["http://n5.example.test:2380"], [])];

        Assert.Equal(5ul, (await FindAsync("10.0.0.5"))?.Id);
        await Assert.ThrowsAsync<SocketException>(() => FindAsync("10.0.0.1"));

        Task<Member?> FindAsync(string ip) =>
            MemberHosts.FindMemberOnAsync(Fleets.Machine("m") with { PublicIp = ip }, local: [], [.. members], ResolveAsync);
    }

    private static Task<IPAddress[]> ResolveAsync(string host) => host switch
    {
        "gone.example.test" => Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
        "n5.example.test" => Task.FromResult<IPAddress[]>([IPAddress.Parse("10.0.0.5"), IPAddress.Parse("10.1.0.5")]),
        "n7.example.test" => Task.FromResult<IPAddress[]>([IPAddress.Parse("127.0.1.1")]),
        _ => Task.FromResult<IPAddress[]>([IPAddress.Parse(host)]),
    };
}
