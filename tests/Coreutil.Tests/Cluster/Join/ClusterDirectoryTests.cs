using System.Net;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;

namespace Coreutil.Tests.Cluster.Join;

// What a second command makes of the files of a join.
public sealed class ClusterDirectoryTests : PreparedMember
{
    private static readonly JoinToken _token = new("fingerprint", "secret");

    public ClusterDirectoryTests()
    {
        var inviter = new MemberView(Store.Own, default, "", Protection.None, []);
        Files.Join(new(Files.Authority, "a=url", Files.Roster!, inviter), Files.Key, Member.Address, _token);
    }

    private MemberChoices SameLine => new(new("127.0.0.1", Member.JoinPort, _token) { Patience = TimeSpan.FromMinutes(1) }, null, null);

    [Theory]
    [InlineData("a", Stage.Admitted, true)]
    [InlineData("copy", Stage.Admitted, false)]
    [InlineData("a", Stage.Removed, false)]
    [InlineData("a", Stage.Left, false)]
    public void A_repeated_join_keeps_the_machine_key_unless_it_is_revoked_or_copied(string machineId, Stage stage, bool keeps)
    {
        Files.Stage = stage;

        Assert.Equal(keeps, Files.KeyToJoin(_token, machineId).Public == Files.Key.Public);
    }

    [Fact]
    public void A_machine_that_has_left_stays_so_when_fleetd_notices_the_removal()
    {
        Files.Leave();

        Files.NoteRemoval();

        Assert.Equal(Stage.Left, Files.Stage);
    }

    [Fact]
    public void A_damaged_roster_does_not_prevent_the_join_that_replaces_it()
    {
        File.WriteAllText(Files.RosterPath, "{");

        Assert.False(Files.NeedsNewKey("a"));
        Assert.Equal(Member.Address, SameLine.FindPresentAddress(Files));
    }

    [Fact]
    public void A_damaged_protection_is_not_taken_for_none()
    {
        File.WriteAllText($"{Files.Location}/protection.json", "{");

        Assert.Matches("is damaged", Assert.Throws<IOException>(() => Files.Protection).Message);
    }

    [Fact]
    public async Task A_reboot_with_the_same_line_does_not_wait_for_the_closed_port_of_the_invitation()
    {
        await JoinSteps.WaitForNetworkAsync(SameLine, Files, Reports.Add, new EagerTime(), Cancel);

        Assert.Empty(Reports);
    }

    [Fact]
    public async Task The_wait_of_a_new_machine_ends_and_counts_for_the_whole_join()
    {
        var rest = await JoinSteps.WaitForNetworkAsync(SameLine, FilesOf("new"), Reports.Add, new EagerTime(), Cancel).Soon();

        Assert.Equal(TimeSpan.Zero, rest.Join!.Patience);
        Assert.Single(Reports);
    }

    [Fact]
    public void The_same_line_replaces_a_lost_address_only_with_force()
    {
        var lost = LoseAddress();

        Assert.Equal(lost, SameLine.FindAddress(Files));
        Assert.Equal(IPAddress.Loopback, (SameLine with { IsForced = true }).FindAddress(Files));
    }

    [Fact]
    public async Task A_member_without_its_address_invites_nobody()
    {
        LoseAddress();

        var check = InvitationCheck.JudgeAsync(Files, Store, new(), machines: 1, "setup", Cancel);

        Assert.Matches("no longer has the address", await RefusalOfAsync(check));
    }

    [Fact]
    public void A_machine_whose_daemons_run_may_be_a_copy_once_it_lacks_its_address()
    {
        Assert.False(AddressMove.MayBeCopy(Files.Roster!, daemonsRun: true));

        LoseAddress();

        Assert.True(AddressMove.MayBeCopy(Files.Roster!, daemonsRun: true));
    }

    [Fact]
    public void A_node_that_has_joined_founds_no_cluster_of_its_own()
    {
        var config = new DaemonSettings(Member, Files).Over(Etcd.Config);

        Assert.Equal((true, "a=url"), (config.JoinsExistingCluster, config.InitialCluster));
    }

    [Fact]
    public void A_node_that_has_always_been_alone_opens_no_port_for_others()
    {
        var settings = new DaemonSettings(Member, Files, isOpen: false);

        Assert.Empty(settings.Over(Etcd.Config).ListenPeerUrls);
        Assert.Equal([Etcd.Url], settings.ListenersOfFleet(Etcd.Url));
        Assert.Equal(["public_ip", "tls_key_file", "roster_file"], settings.OfFleet().Keys);
    }

    /// <summary>No machine has this address (RFC 5737), and nothing connects to it.</summary>
    private IPAddress LoseAddress()
    {
        var lost = IPAddress.Parse("198.51.100.7");
        Files.Publish(lost);
        File.WriteAllText(Files.RosterPath, (Files.Roster! with { Own = Store.Own with { Address = $"{lost}" } }).ToJson());
        return lost;
    }
}
