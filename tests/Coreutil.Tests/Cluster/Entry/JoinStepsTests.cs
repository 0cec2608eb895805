using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Releases;
using Coreutil.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Entry;

// The machine "b" joins at "a".
public sealed class JoinStepsTests : PreparedMember
{
    private int _requests;

    private JoinTarget Target => new("127.0.0.1", Member.JoinPort, new(Store.Own.Fingerprint, "secret"));

    [Theory]
    [InlineData(403, 1, 0)]
    [InlineData(503, 3, 1)]
    public async Task Only_a_failure_that_may_pass_is_tried_again_and_it_is_told_once(int status, int requests, int reports)
    {
        await using var port = await ServeAsync(status, "not now");

        Assert.Matches("not now", await RefusalOfAsync(JoinAsync(Target with { Patience = TimeSpan.FromSeconds(2) })));
        Assert.Equal((requests, reports), (_requests, Reports.Count));
    }

    [Fact]
    public async Task The_refusal_of_one_member_does_not_end_the_wait_for_another_one()
    {
        var first = Target with { Port = Member.ApiPort, Next = Target, Patience = TimeSpan.FromSeconds(1) };
        await using var refusing = await StandInAsync(Files, first.Port, () => (403, "unknown token"));
        await using var busy = await ServeAsync(503, "not now");

        Assert.Matches("unknown token.*not now", await RefusalOfAsync(JoinAsync(first)));
        Assert.Equal(2, _requests);
    }

    [Fact]
    public async Task A_member_whose_release_is_not_adjacent_gets_only_the_trial()
    {
        await using var port = await ServeAsync(WithInviter("0.4.0"));

        Assert.Matches("beside 0.4.0 on 127.0.0.1", await RefusalOfAsync(JoinAsync(Target with { Patience = TimeSpan.FromSeconds(2) })));
        Assert.Equal((1, null), (_requests, FilesOf("b").JoinedCluster));
    }

    [Fact]
    public async Task An_answer_that_names_no_release_is_refused()
    {
        await using var port = await ServeAsync(200, """{"Authority":"","InitialCluster":"a=url"}""");

        Assert.Matches("not that of an adjacent release", await RefusalOfAsync(JoinAsync(Target)));
    }

    [Fact]
    public async Task Another_member_that_is_down_a_wrong_clock_and_another_version_are_warnings()
    {
        var down = MachineNamed("down").AsHost("down", MachineKey.Make());
        using var ports = new TrialPorts(Member, daemonsRun: false);
        await using var port = await ServeAsync(WithInviter() with { Roster = Files.Roster! with { Members = [down, Store.Own] } });

        await JoinAsync(Target);

        string warnings = $"^note: .*cannot connect.*\nnote: the clock.*\nnote: {PreviousRelease.Version} runs";
        Assert.Matches(warnings, string.Join('\n', Reports));
    }

    [Fact]
    public async Task A_join_waits_for_the_ports_of_its_inviter()
    {
        await using var port = await ServeAsync(WithInviter());

        Assert.Matches("cannot connect", await RefusalOfAsync(JoinAsync(Target with { Patience = TimeSpan.FromSeconds(1) })));

        Assert.Equal(2, _requests);
    }

    [Fact]
    public async Task With_an_external_etcd_the_inviter_needs_no_peer_port_and_the_options_are_judged_by_it()
    {
        var offers = new List<Offer>();
        using var api = new TcpListener(Member.Address, Member.ApiPort);
        api.Start();
        await using var port = await ServeAsync(WithInviter() with { Etcd = new($"{Etcd.Url}") });
        var steps = new JoinSteps(FilesOf("b"), MachineNamed("b"), "b", Reports.Add, Time) { CheckOfferAsync = NoteAsync };

        await steps.RunAsync(Target, Cancel).Soon();

        Assert.False(Assert.Single(offers).HasMember);

        Task NoteAsync(Offer offer)
        {
            offers.Add(offer);
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task A_machine_whose_peer_port_belongs_to_another_program_becomes_no_member()
    {
        await StartAsync();
        var machine = MachineNamed("b");
        using var other = new TcpListener(machine.Address, machine.PeerPort);
        other.Start();
        await using var port = new JoinPort(Member, Files, Admission, NullLogger.Instance, Time);
        var target = Target with { Token = await port.InviteAsync(new(), Cancel) };

        Assert.Matches("cannot listen on its port for members", await RefusalOfAsync(JoinAsync(target, machine)));
    }

    private JoinReply WithInviter(string version = PreviousRelease.Version) =>
        new(Files.Authority, "a=url", Files.Roster!, new(Store.Own, DateTimeOffset.UnixEpoch, version, Protection.None, []));

    private Task JoinAsync(JoinTarget target, ClusterMember? machine = null) =>
        new JoinSteps(FilesOf("b"), machine ?? MachineNamed("b"), "b", Reports.Add, new EagerTime()).RunAsync(target, Cancel).Soon();

    private Task<HttpServer> ServeAsync(JoinReply reply) => ServeAsync(200, JsonSerializer.Serialize(reply, JoinJson.Default.JoinReply));

    private Task<HttpServer> ServeAsync(int status, string body) => StandInAsync(Files, Member.JoinPort, () =>
    {
        _requests++;
        return (status, body);
    });
}
