using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Tests.Fleet.Scheduling;

public sealed class FenceRuleTests
{
    private readonly SketchedCluster _cluster = new();

    public FenceRuleTests() => _cluster.ChangeMachines("m1 m2 m3", machine => machine with { Fences = FenceScope.Deployed });

    private string Fenced
    {
        get
        {
            var state = _cluster.State;
            return string.Join(' ', new FenceRule(_cluster.Registry, state, new(state)).ListOn("m1") ?? []);
        }
    }

    [Theory]
    [InlineData("", true, true)]
    [InlineData("Sticky=false\n[Service]\nStateDirectory=a", true, true)]
    [InlineData("[Service]\nStateDirectory=a", false, false)]
    [InlineData("MachineMetadata=name=m1 name=m2", true, true)]
    [InlineData("Port=80\nSurge=false", true, true)]
    [InlineData("Port=80", false, true)]
    [InlineData("Surge=true", false, true)]
    [InlineData("Sticky=strict", false, false)]
    [InlineData("Sticky=true\nSurge=false", false, false)]
    [InlineData("Global=true", false, false)]
    [InlineData("MachineID=m1", false, false)]
    [InlineData("MachineMetadata=name=m1", false, false)]
    [InlineData("Once=true\n[Service]\nType=oneshot", false, false)]
    public void The_file_decides(string lines, bool isFenced, bool isFencedBySetting)
    {
        Deploy("a", lines);
        Assert.Equal(isFenced, Fenced == "a.service");

        _cluster.ChangeMachines("m1", machine => machine with { Fences = FenceScope.Movable });
        Assert.Equal(isFencedBySetting, Fenced == "a.service");
    }

    [Fact]
    public void Only_the_setting_fences_a_unit_of_start()
    {
        _cluster.Run("a", "[Service]\nExecStart=/a\n[X-Fleet]\nSurge=false\n");
        Assert.Equal("", Fenced);

        _cluster.ChangeMachines("m1", machine => machine with { Fences = FenceScope.Movable });
        Assert.Equal("a.service", Fenced);
    }

    [Fact]
    public void A_second_instance_ends_the_fence_unless_it_is_stopped()
    {
        Deploy("a@1");
        var second = Deploy("a@2", on: "m2");
        Assert.Equal("", Fenced);

        _cluster.Stop(second);
        Assert.Equal("a@1.service", Fenced);
    }

    [Theory]
    [InlineData("", "", "a.service a.timer")]
    [InlineData("Surge=true", "", "")]
    [InlineData("", "Surge=true", "")]
    [InlineData("", "MachineID=m1", "")]
    public void A_timer_and_its_service_share_the_answer(string ofService, string ofTimer, string fenced)
    {
        Deploy("a", ofService);
        _cluster.Run("a.timer", $"[Timer]\nOnCalendar=daily\n[X-Fleet]\n{ofTimer}\n", app: "shop");

        Assert.Equal(fenced, Fenced);
    }

    [Theory]
    [InlineData("", "", "a.service b.service")]
    [InlineData("", "Port=80", "")]
    [InlineData("Surge=false", "Port=80", "a.service")]
    public void A_unit_whose_stop_would_stop_a_site_runs_on(string ofNeeded, string ofDependent, string fenced)
    {
        Deploy("a", ofNeeded);
        Deploy("b", $"{ofDependent}\n[Unit]\nRequires=a.service");

        Assert.Equal(fenced, Fenced);
    }

    [Theory]
    [InlineData("Port=80", "b.service")]
    [InlineData("Sticky=strict", "")]
    [InlineData("MachineID=m1", "")]
    [InlineData("MachineMetadata=name=m1", "")]
    public void A_follower_moves_only_with_its_peer(string ofPeer, string fenced)
    {
        Deploy("a", ofPeer);
        Deploy("b", "MachineOf=a.service");

        Assert.Equal(fenced, Fenced);
    }

    [Theory]
    [InlineData(false, false, "")]
    [InlineData(true, false, "a.service")]
    [InlineData(true, true, "")]
    public void A_machine_that_is_alone_keeps_a_fence_only_while_another_may_return(bool wasFenced, bool isForgotten, string fenced)
    {
        var state = _cluster.Publish(Deploy("a"), "active", "running");
        _cluster.Set(state with { FenceWait = wasFenced ? TimeSpan.FromSeconds(15) : null });
        var registry = _cluster.Registry;

        _cluster.Registry = registry with
        {
            Machines = registry.Machines.RemoveRange(["m2", "m3"]),
            Absent = registry.Absent.Add("m2", new(IsGone: true, HasNotes: true)),
            Hosts = registry.Hosts.SetItem("m2", new("", "") { IsForgotten = isForgotten }),
        };

        Assert.Equal(fenced, Fenced);
    }

    [Fact]
    public void The_rule_waits_for_the_last_machine_and_setup_can_list_its_result_before()
    {
        Deploy("a");

        _cluster.ChangeMachines("m3", machine => machine with { Fences = FenceScope.None });

        Assert.Equal("", Fenced);
        Assert.Equal(["a.service"], FenceRule.ListFenced(_cluster.Registry));
    }

    private Job Deploy(string name, string lines = "", string on = "m1") =>
        _cluster.Run(name, $"[Service]\nExecStart=/a\n[X-Fleet]\n{lines}\n", on, app: "shop");
}
