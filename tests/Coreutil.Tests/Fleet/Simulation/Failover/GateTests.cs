using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

// The rules of docs/reference/gate.md.
public sealed class GateTests
{
    private const string Service = "[Service]\nExecStart=/bin/web\n[X-Fleet]\n";

    private readonly SketchedCluster _cluster = new();

    // Each sign is a member on m1, m2 and so on: healthy, ill or unknown.
    [Theory]
    [InlineData("+", false, false)]
    [InlineData("++", false, false)]
    [InlineData("+++", false, false)]
    [InlineData("-++", false, false)]
    [InlineData("++-", false, true)]
    [InlineData("++?", false, true)]
    [InlineData("++-", true, true)]
    [InlineData("+++-", false, true)]
    [InlineData("+++-", true, false)]
    [InlineData("++++-", false, false)]
    [InlineData("+++--", true, true)]
    [InlineData("++L", false, true)]
    [InlineData("++L", true, true)]
    [InlineData("L++", false, false)]
    [InlineData("+L", false, false)] // the second vote would not help
    [InlineData("+++L", false, false)]
    [InlineData("++-L", false, true)]
    public void A_member_stays_if_the_others_would_have_no_quorum(string health, bool isRemoved, bool isNeeded)
    {
        var quorum = new Quorum(_cluster.Registry, Etcd(health));

        Assert.Equal(isNeeded, quorum.WhyNeeded("m1", isRemoved) is not null);
        Assert.Null(quorum.WhyNeeded("worker", isRemoved));
    }

    [Fact]
    public void A_member_without_a_vote_is_named_and_not_counted()
    {
        var refilling = _cluster.Registry with { Refills = _cluster.Registry.Refills.Add("m3", "it has no data") };

        Assert.Equal("2 of 2 members healthy, and 1 learner without a vote", Etcd("++L").Summary);
        Assert.Matches("no quorum, because .* has no vote yet", new Quorum(_cluster.Registry, Etcd("++L")).WhyLost(["m2"]));
        Assert.Matches("has no vote yet", new Quorum(refilling, Etcd("++")).WhyNeeded("m2"));
        Assert.Null(new Quorum(refilling, Etcd("+++")).WhyNeeded("m2"));
    }

    [Theory]
    [InlineData("+++", "m1", true)]
    [InlineData("+++", "m2", false)]
    [InlineData("+++++", "m1", false)]
    public void A_member_stays_if_the_others_do_not_reach_each_other(string health, string machine, bool isNeeded)
    {
        var members = Etcd(health).Members;
        var quorum = new Quorum(_cluster.Registry, EtcdHealth.Of(members.SetItem(1, members[1] with { Unheard = members[2].Id })));

        Assert.Equal(isNeeded, quorum.WhyNeeded(machine)?.EndsWith("do not reach each other", StringComparison.Ordinal) == true);
        Assert.Equal(isNeeded, quorum.WhyLost([machine]) is not null);
    }

    [Theory]
    [InlineData("+++", 0, "m1", false)]
    [InlineData("+++", 0, "m1 m2", true)]
    [InlineData("++-", 0, "m1", true)]
    [InlineData("???", 0, "m1", true)]
    [InlineData("++++-", 0, "m1", false)]
    [InlineData("+", 0, "m1", true)]
    [InlineData("++-", 1, "m2", true)]
    [InlineData("++-", 2, "m3", false)] // only the ill member can be there
    [InlineData("++++-", 1, "m1", false)]
    [InlineData("++-", 1, "m1", false)] // its own member is known
    public void An_unplaced_member_is_at_risk_while_one_more_loss_would_cost_the_quorum(
        string health, int placed, string machines, bool isAtRisk) =>
        Assert.Equal(isAtRisk, new Quorum(_cluster.Registry, Etcd(health, placed)).WhyAtRisk(machines.Split(' ')) is not null);

    [Theory]
    [InlineData("nothing", null)]
    [InlineData("a failure", "web.service is failed (failed)")]
    [InlineData("a crash loop", "web.service keeps ending")]
    [InlineData("no machine", "web.service has no machine")]
    [InlineData("no machine after a drain", null)]
    [InlineData("new metadata", "web.service does not fit m1 any more")]
    [InlineData("a move", null)]
    [InlineData("a stop", null)]
    [InlineData("an end", "web.service is inactive (dead)")]
    [InlineData("an end elsewhere", null)]
    [InlineData("a failure elsewhere", "other.service is failed (failed)")]
    [InlineData("a lost machine", "m3 is not back")]
    [InlineData("a removed machine", null)]
    [InlineData("a broken ingress", "the ingress of m1 does not serve: no port")]
    public void The_recovery_needs_all_that_was_healthy_and_is_still_wanted(string change, string? missing)
    {
        var web = _cluster.Run("web", $"{Service}MachineMetadata=name=m1\nMachineMetadata=name=m2");
        var other = _cluster.Run("other", Service, on: "m2");
        _cluster.Fail(_cluster.Run("broken", Service));
        _cluster.ChangeMachines("m1", machine => machine with { Ingress = new(80, 443, false, null) });
        var baseline = GateOf("+++").Measure("m1", DowntimeCause.Setup);

        Action apply = change switch
        {
            "a failure" => () => _cluster.Fail(web),
            "a crash loop" => () => _cluster.Set(_cluster.Publish(web, "active", "running") with { IsInCrashLoop = true }),
            "no machine" => () => _cluster.Set(web with { TargetMachine = null }),
            "no machine after a drain" => () => Drain(_cluster.Set(web with { TargetMachine = null })),
            "new metadata" => () => _cluster.ChangeMachines("m1", machine => machine with { Metadata = machine.Metadata.Clear() }),
            "a move" => () => _cluster.Publish(_cluster.Set(web with { TargetMachine = "m2" }), "active", "running"),
            "a stop" => () => _cluster.Stop(web),
            "an end" => () => End(web),
            "an end elsewhere" => () => End(other),
            "a failure elsewhere" => () => _cluster.Fail(other),
            "a lost machine" => () => Lose("m3", isForgotten: false),
            "a removed machine" => () => Lose("m2", isForgotten: true),
            "a broken ingress" => () => _cluster.ChangeMachines("m1", machine => machine with { Ingress = new(80, 443, false, "no port") }),
            _ => () => Assert.Equal("nothing", change),
        };
        apply();

        Assert.Equal(missing, GateOf("+++").FindMissing("m1", baseline));

        void End(Job job) => _cluster.Set(_cluster.Publish(job, "inactive", "dead") with { Start = StartResult.Done });

        void Drain(Job job) => _cluster.Registry = _cluster.Registry with
        {
            Drains = _cluster.Registry.Drains.Add(job.LaunchedOn!, new(StopLimits.Default)),
        };

        void Lose(string id, bool isForgotten)
        {
            _cluster.Lose(id);
            var hosts = _cluster.Registry.Hosts.Add(id, new("", "") { IsForgotten = isForgotten });
            _cluster.Registry = _cluster.Registry with { Hosts = hosts };
        }
    }

    [Theory]
    [InlineData("m1", null)]
    [InlineData("m1 m2", "all.service does not fit m1 any more")]
    public void New_metadata_may_take_a_global_unit_off_all_machines_but_the_last(string changed, string? missing)
    {
        var all = _cluster.Set(SketchedCluster.Unit("all", $"{Service}Global=true\nMachineMetadata=name=m1\nMachineMetadata=name=m2"));
        _cluster.Publish(all, "active", "running", on: "m1");
        _cluster.Publish(all, "active", "running", on: "m2");
        var baseline = GateOf("+++").Measure("m1", DowntimeCause.Setup);

        _cluster.ChangeMachines(changed, machine => machine with { Metadata = machine.Metadata.Clear() });

        Assert.Equal(missing, GateOf("+++").FindMissing("m1", baseline));
    }

    [Theory]
    [InlineData("+++", "-++", "^the member of etcd on h1 is not healthy")]
    [InlineData("+++", "", "^etcd does not list its members")]
    [InlineData("+++", "++", "^$")]
    [InlineData("++-", "++-", "^$")]
    public void The_recovery_needs_the_members_that_were_healthy(string before, string now, string missing) =>
        Assert.Matches(missing, GateOf(now).FindMissing("m1", GateOf(before).Measure("m1", DowntimeCause.Reboot)) ?? "");

    [Fact]
    public void A_command_waits_for_the_reboot_of_an_engine_that_takes_no_turn()
    {
        var reboot = new Operation("reboot-1", new(OperationKind.Reboot), OperationPhase.Running, [], [], DateTimeOffset.UnixEpoch);
        _cluster.Registry = _cluster.Registry with { Operations = _cluster.Registry.Operations.Add(reboot.Id, reboot) };

        Assert.StartsWith("a reboot", GateOf("+++").FindOtherHolder("10.0.0.1"), StringComparison.Ordinal);
        Assert.Null(GateOf("+++").FindOtherHolder(GateState.Reboot));
    }

    /// <param name="placed">How many of the first members have a known machine.</param>
    private static EtcdHealth Etcd(string health, int placed = int.MaxValue) => EtcdHealth.Of(health.Select((sign, at) =>
    {
        string state = sign switch { '+' or 'L' => MemberRow.Healthy, '-' => MemberRow.Unhealthy, _ => MemberRow.Unknown };
        return new MemberRow($"{at + 1}", "", $"h{at + 1}", at < placed ? $"m{at + 1}" : "", state, "") { IsLearner = sign == 'L' };
    }));

    private Gate GateOf(string health) => new(_cluster.Registry, Etcd(health), GateState.Empty);
}
