using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Etcd.Client.Health;

namespace Coreutil.Tests.Cluster.Setup;

// setup(8): the decisions that come before any change.
public sealed class SetupRulesTests
{
    [Theory]
    [InlineData("", "Begin")]
    [InlineData("force", "Begin")]
    [InlineData("data", "Continue")]
    [InlineData("belongs", "Refuse")]
    [InlineData("belongs force", "Refuse")]
    [InlineData("belongs worker", "Continue")]
    [InlineData("belongs Admitted", "Continue")]
    [InlineData("belongs worker Joining", "Refuse")]
    [InlineData("belongs worker Joining join used", "Join")]
    [InlineData("join", "Join")]
    [InlineData("data join", "Refuse")]
    [InlineData("data join force", "Join")]
    [InlineData("belongs data join used force", "Continue")]
    [InlineData("belongs join used", "Join")]
    [InlineData("belongs worker Left join", "Refuse")]
    [InlineData("belongs worker Left join force", "Join")]
    [InlineData("belongs worker Left force", "Refuse")]
    [InlineData("belongs data Left", "Refuse")]
    [InlineData("belongs worker join used", "Continue")]
    [InlineData("belongs worker join used revoked", "Continue")]
    [InlineData("belongs data join used revoked force", "Join")]
    [InlineData("belongs data Joining join", "Join")]
    public void Only_a_machine_of_no_cluster_begins_one(string facts, string way)
    {
        string[] words = facts.Split(' ');
        var decision = EntryRule.Decide(new("store", "root")
        {
            HasData = words.Contains("data"),
            Belongs = words.Contains("belongs"),
            NeedsNoData = words.Contains("worker"),
            AsksToJoin = words.Contains("join"),
            HasUsedToken = words.Contains("used"),
            NeedsNewKey = words.Contains("revoked"),
            IsForced = words.Contains("force"),
            Stage = Enum.GetValues<Stage>().FirstOrDefault(stage => words.Contains($"{stage}")),
        });

        Assert.Equal(way, $"{decision.Way}");
    }

    // The first sign is this member: healthy, ill or unknown.
    [Theory]
    [InlineData("+", null)]
    [InlineData("++", null)]
    [InlineData("+++", null)]
    [InlineData("++-", "10.0.0.3 is not healthy")]
    [InlineData("-++", null)]
    [InlineData("---", null)]
    [InlineData("++++-", null)]
    [InlineData("+++--", "10.0.0.4 is not healthy")]
    [InlineData("+--", null)]
    [InlineData("+++-", "10.0.0.4 is not healthy")]
    public void A_restart_must_not_cost_the_quorum(string health, string? refusal)
    {
        CheckedMember[] voters =
        [
            .. health.Select((sign, at) => new CheckedMember(
                new((ulong)at + 1, "n", [$"https://10.0.0.{at + 1}:2380"], []), new(sign == '+'))),
        ];

        Assert.Matches(refusal ?? "^$", QuorumGuard.Refuse(voters, voters[0].Member.IdText) ?? "");
    }

    [Theory]
    [InlineData("restart", "written enabled running current", null)]
    [InlineData("restart", "written enabled running", "restart")]
    [InlineData("restart", "enabled running current", "restart")]
    [InlineData("restart", "written running current", "")]
    [InlineData("start", "written enabled running", null)]
    [InlineData("start", "written enabled", "start")]
    [InlineData("start", "enabled running", "")]
    [InlineData("stop", "written enabled", null)]
    public void A_unit_gets_only_the_command_that_it_needs(string command, string state, string? needed)
    {
        Func<string, bool> has = state.Split(' ').Contains;

        var unit = ServiceChanges.Reduce(
            new() { Command = command, IsEnabled = true }, has("written"), has("enabled"), has("running"), has("current"));

        Assert.Equal(needed, unit?.Command);
    }

    [Fact]
    public void A_restore_adds_the_protection_and_names_all_other_settings_that_differ()
    {
        var saved = new HostSettings(
            "# ETCD_DEBUG=true\nETCD_PROTECTED_KEYS=\"/_coreos.com/fleet/, /config\"\r\nETCD_QUOTA_BACKEND_BYTES=1G\n",
            "FLEET_METADATA=disk=ssd\nFLEET_SOCKET_GROUP=\n",
            "fence = true\nagent_ttl = \"10s\"\nmemory=1G\n");
        var here = new HostSettings("", "FLEET_AGENT_TTL=10s\nFLEET_MEMORY=2G\n", "");

        Assert.Equal(
            ["ETCD_PROTECTED_KEYS=/_coreos.com/fleet,/config", "FLEET_FENCE_MARGIN=10s", "FLEET_FENCE=true"],
            here.VariablesFor(saved.Protection).Select(variable => $"{variable.Name}={variable.Value}"));
        Assert.Empty(saved.VariablesFor(saved.Protection));
        Assert.Equal(["ETCD_QUOTA_BACKEND_BYTES", "FLEET_MEMORY", "FLEET_METADATA"], saved.FindMissingIn(here));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Fleetd_falls_back_to_the_other_members_unless_etcd_is_external(bool isExternal)
    {
        await using var nodes = new TestNodes();
        var node = nodes.Request("a");
        await TestNodes.PrepareAsync(node);
        var files = new ClusterDirectory(node.DataDirectory);
        ExternalEtcd.Save(isExternal ? new($"http://127.0.0.1:{node.Member.Port}") : null, files.EtcdDirectory);

        var options = new DaemonSettings(node.Member, files).OfFleet();

        Assert.Equal(isExternal ? null : "true", options.GetValueOrDefault("etcd_peers"));
        Assert.Equal(isExternal ? null : files.Tls.KeyFile, options.GetValueOrDefault("etcd_keyfile"));
        Assert.Equal(files.Tls.TrustedCaFile, options["tls_client_ca_file"]);
    }

    [Theory]
    [InlineData(true, null, null)]
    [InlineData(false, true, null)]
    [InlineData(false, false, null)]
    [InlineData(false, null, "10.0.0.0/8")]
    public void Only_a_member_takes_an_ingress_or_a_choice_of_private_ports(bool hasIngress, bool? closesPorts, string? allowed)
    {
        var ports = new PortChoices(closesPorts, allowed);

        RoleRule.Check(new(IsWorker: false), enablesV3: false, hasIngress, ports);
        RoleRule.Check(new(IsWorker: false, new("unix:///none")), enablesV3: false, hasIngress, ports);
        Assert.Throws<JoinException>(() => RoleRule.Check(new(IsWorker: true), enablesV3: false, hasIngress, ports));
    }

    [Fact]
    public void Only_the_built_in_etcd_can_be_switched_to_v3()
    {
        Check(new());

        Assert.Throws<JoinException>(() => Check(new(IsWorker: false, new("unix:///none"))));

        static void Check(Offer role) => RoleRule.Check(role, enablesV3: true, hasIngress: false, ports: default);
    }

    [Fact]
    public void A_unit_that_is_not_to_be_enabled_needs_nothing_while_it_is_disabled() =>
        Assert.Null(ServiceChanges.Reduce(new(), isWritten: true, isEnabled: false, isRunning: false, isCurrent: false));
}
