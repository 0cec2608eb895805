using System.Net;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Setup;

// setup(8): the machine "b" has the remains of an earlier cluster.
public sealed class ClusterEntryTests : PreparedMember
{
    private static readonly MemberChoices _noChoices = new(Join: null, Address: null, Metadata: null);
    private static readonly IPAddress _newAddress = IPAddress.Parse("127.0.0.2");

    private readonly FakeSystemd _systemd;
    private readonly ClusterMember _newcomer;

    public ClusterEntryTests()
    {
        (_systemd, _newcomer) = (new($"{Etcd.Root}/b"), MachineNamed("b"));
        _systemd.Write("/lib/systemd/system/etcd.service", FakeSystemd.OwnUnit);
        _systemd.Write("/lib/systemd/system/fleet.service", FakeSystemd.OwnUnit);
        string[] remains = ["/units/db.service", "/units/web@.service", "/state/registry", "/store/member/old", "/log/old"];
        Array.ForEach(remains, path => _systemd.Write(path));
    }

    [Theory]
    [InlineData("active", "still run here")]
    [InlineData("deactivating", "still run here")]
    [InlineData("", "systemd does not say")]
    public async Task A_cluster_begins_only_when_the_earlier_units_have_ended(string state, string reason)
    {
        _systemd.States["db.service"] = state;
        Assert.Matches(reason, await FailureOfAsync(BeginAsync()));
        Assert.True(_systemd.Has("/state/registry"));

        _systemd.States["db.service"] = "failed";
        await BeginAsync();

        Assert.False(_systemd.Has("/state/registry"));
        Assert.Equal((_newcomer.Address, "b"), (FilesOf("b").Address, FilesOf("b").Roster?.Own.Id));
    }

    [Fact]
    public void A_member_that_has_lost_its_data_begins_no_second_cluster()
    {
        Files.Begin(Member);
        Directory.Delete(_systemd.Host.Root, recursive: true);

        Assert.Matches("has no data", Assert.Throws<SetupException>(() => EntryOf(Files, Member, _noChoices).Decide()).Message);
    }

    [Fact]
    public async Task A_join_without_force_stops_nothing_and_moves_nothing()
    {
        await StartAsync();
        _systemd.States["fleet.service"] = "active";
        Assert.Matches("still run here.*add --force", await FailureOfAsync(JoinAsync(isForced: false)));

        _systemd.States.Clear();
        await JoinAsync(isForced: false);

        Assert.Empty(_systemd.Stopped);
        Assert.Equal((true, false), (_systemd.Has("/store/member/old"), _systemd.Has("/state/registry")));
    }

    [Fact]
    public async Task A_forced_join_stops_the_daemons_before_their_units_and_keeps_each_earlier_store()
    {
        await StartAsync();
        _systemd.States["fleet.service"] = _systemd.States["db.service"] = "active";
        _systemd.Write("/store/member.old-1/older");
        using var portsOfDaemons = new TrialPorts(_newcomer, daemonsRun: false);

        await JoinAsync(isForced: true);

        Assert.Equal(["fleet.service", "etcd.service", "db.service"], _systemd.Stopped);
        Assert.All(["/store/member.old-1/older", "/store/member.old-2/old", "/log.old-1/old"], path => Assert.True(_systemd.Has(path)));
        Assert.True(FilesOf("b").IsWorker);
    }

    [Fact]
    public async Task A_forced_join_leaves_a_foreign_etcd_and_its_data_alone()
    {
        await StartAsync();
        _systemd.Write("/lib/systemd/system/etcd.service", "ExecStart=/usr/bin/etcd");

        await JoinAsync(isForced: true);

        Assert.Equal(["fleet.service", "db.service"], _systemd.Stopped);
        Assert.True(_systemd.Has("/store/member/old"));
    }

    [Fact]
    public async Task A_forced_join_moves_no_data_while_a_unit_does_not_stop()
    {
        await StartAsync();
        _systemd.States["db.service"] = "deactivating";

        Assert.Matches("still run here", await FailureOfAsync(JoinAsync(isForced: true)));

        Assert.True(_systemd.Has("/store/member/old"));
    }

    [Fact]
    public async Task Options_that_do_not_fit_the_invitation_are_refused_before_any_change()
    {
        await StartAsync();

        await FailureOfAsync(JoinAsync(isForced: true, checkRole: _ => throw new SetupException("no worker")));

        Assert.Empty(_systemd.Stopped);
        Assert.Equal(["a"], (await ReadRosterAsync()).Hosts.Keys);
    }

    [Fact]
    public async Task The_only_member_moves_by_itself_and_warns_of_its_workers()
    {
        await StartAsync();
        await AddWorkerAsync();

        await MoveAsync(Files, Member);

        Assert.Equal(_newAddress, Files.Address);
        Assert.Matches("a worker follows only if", Assert.Single(Reports));
    }

    [Fact]
    public async Task One_of_several_members_keeps_its_address_until_another_one_has_answered()
    {
        await StartAsync();
        await Etcd.Members.AddAsync([_newcomer.PeerUrl], Cancel);
        Assert.Matches("made without 'coreutil setup'", await FailureOfAsync(MoveAsync(Files, Member)));
        Files.Publish(Member.Address);

        Assert.Matches("still knows this machine as", await RefusalOfAsync(MoveAsync(Files, Member)));

        Assert.Equal(Member.Address, Files.Address);
    }

    [Fact]
    public async Task A_worker_needs_a_member_only_for_a_new_address()
    {
        await StartAsync();
        var worker = ClusterMember.Of(await AddWorkerAsync(), Etcd.Url);

        await EntryOf(FilesOf("w"), worker, _noChoices).EnterAsync(EntryWay.Continue, _ => { }, Cancel);

        Assert.Matches("still knows this machine as", await RefusalOfAsync(MoveAsync(FilesOf("w"), worker)));
    }

    private static async Task<string> FailureOfAsync(Task work) => (await Assert.ThrowsAsync<SetupException>(() => work)).Message;

    private Task BeginAsync() => EntryOf(FilesOf("b"), _newcomer, _noChoices).EnterAsync(EntryWay.Begin, _ => { }, Cancel);

    private Task MoveAsync(ClusterDirectory files, ClusterMember machine) =>
        EntryOf(files, machine with { Address = _newAddress }, _noChoices).EnterAsync(EntryWay.Continue, _ => { }, Cancel);

    private async Task JoinAsync(bool isForced, Action<Offer>? checkRole = null)
    {
        using var portsOfMember = new TrialPorts(Member, daemonsRun: false);
        await using var port = new JoinPort(Member, Files, Admission, NullLogger.Instance, Time);
        var target = new JoinTarget("127.0.0.1", Member.JoinPort, await port.InviteAsync(new(IsWorker: true), Cancel));
        var entry = EntryOf(FilesOf("b"), _newcomer, _noChoices with { Join = target, IsForced = isForced });
        await entry.EnterAsync(EntryWay.Join, role => checkRole?.Invoke(role), Cancel);
    }

    private ClusterEntry EntryOf(ClusterDirectory files, ClusterMember machine, MemberChoices choices)
    {
        string root = _systemd.Host.Root;
        var settings = new HostSettings(
            $"ETCD_DATA_DIR={root}/store\nETCD_WAL_DIR={root}/log",
            $"FLEET_UNITS_DIRECTORY={root}/units\nFLEET_STATE_DIR={root}/state",
            FleetFile: "");
        return new(files, machine, choices, settings, Reports.Add, Time) { Systemd = _systemd.Host };
    }
}
