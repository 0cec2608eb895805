using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Releases;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/guides/maintenance.md. IngressMaintenanceTests has what a visitor gets.
public sealed class MaintenanceTests : IDisposable
{
    private const string Close = "maintenance --app a on";
    private const string Open = "maintenance --app a off";
    private readonly ScriptedFleet _fleet = new();

    private int Runs => _fleet.RunsOf("a-tick").Length;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("Once=true")]
    [InlineData("Global=true")]
    public void A_timer_pauses_also_through_a_release_and_fires_again_afterwards(string demands)
    {
        _fleet.Release(Files("v1", demands));

        _fleet.Type(Close).Says("a is closed");
        int before = Runs;
        _fleet.Release(Files("v2", demands));
        _fleet.Pass(70);

        Assert.Equal((before, "a-web=v2"), (Runs, _fleet.Programs()));
        _fleet.Type("status --app a").Says("until 'fleetctl maintenance --app a off'");
        _fleet.Type("apps").Says("maintenance");
        _fleet.Why("a-tick.timer").Says("it pauses for maintenance");
        Assert.DoesNotContain(Survey.Of(_fleet.Registry).Units, unit => unit.IsWanted && unit.State != UnitRow.Running);

        _fleet.Type(Open).Says("a is open");
        _fleet.Pass(70);
        Assert.True(Runs > before);
        Assert.DoesNotContain("aintenance", _fleet.Type("status --app a"), StringComparison.Ordinal);
    }

    [Theory]
    [SlowTest]
    [InlineData("")]
    [InlineData("Once=true")]
    public void A_run_under_way_is_awaited_and_keeps_its_result(string demands)
    {
        _fleet.Release(Files("v1", demands, program: "long"));
        _fleet.Until(() => _fleet.Registry.Jobs["a-tick.timer"].Runs.Last is { Result: RunResult.Running });

        _fleet.Expect(1, Close).Says("a-tick.service still runs");
        _fleet.RestartFleetd(_fleet.MachineOf("a-tick"));
        _fleet.Pass(30);
        _fleet.Type(Close);

        Assert.Equal((1, RunResult.Succeeded), (Runs, _fleet.Registry.Jobs["a-tick.timer"].Runs.Last!.Result));
    }

    [Theory]
    [SlowTest]
    [InlineData("")]
    [InlineData("Once=true")]
    public void A_run_that_outlasts_the_maintenance_goes_on(string demands)
    {
        _fleet.Release(Files("v1", demands, program: "long"));
        _fleet.Until(() => _fleet.Registry.Jobs["a-tick.timer"].Runs.Last is { Result: RunResult.Running });
        _fleet.Expect(1, Close);

        _fleet.Type(Open);
        _fleet.Pass(5);

        Assert.Equal((1, RunResult.Running), (Runs, _fleet.Registry.Jobs["a-tick.timer"].Runs.Last!.Result));
    }

    [Fact]
    public void A_stopped_timer_stays_stopped_and_other_applications_go_on()
    {
        _fleet.Release(Files("v1"));
        _fleet.Type($"deploy --app b {_fleet.Folder(Files("v1"))}");
        _fleet.Type(Close);
        _fleet.Type("stop a-tick.timer");
        int before = Runs;
        int ofOther = _fleet.RunsOf("b-tick").Length;
        _fleet.Pass(65);
        Assert.True(_fleet.RunsOf("b-tick").Length > ofOther);

        _fleet.Type(Open);
        _fleet.Pass(65);

        Assert.Equal(before, Runs);
    }

    [Theory]
    [InlineData("start")]
    [InlineData("restart")]
    public void A_command_for_a_paused_timer_ends_with_the_reason(string verb)
    {
        _fleet.Release(Files("v1"));
        _fleet.Type(Close);

        _fleet.Expect(1, $"{verb} --app a tick.timer").Says("a-tick.timer pauses for maintenance");
    }

    [Fact]
    public void A_later_application_of_the_same_name_begins_open()
    {
        _fleet.Release(("web", Text("v1")));
        _fleet.Type(Close);
        _fleet.Type("destroy --app a");
        Assert.Empty(Survey.Of(_fleet.Registry).Maintenance);
        _fleet.Expect(1, Close).Says("there is no application 'a'");

        _fleet.Release(("web", Text("v1")));

        Assert.Null(_fleet.Registry.ClosedSince("a"));
    }

    [Fact]
    public void A_release_tells_that_its_route_is_closed()
    {
        _fleet.Release(("web", Text("v1", "Port=auto\nRoute=http://a.test")));
        _fleet.Type(Close);

        string text = _fleet.Release(("web", Text("v2", "Port=auto\nRoute=http://a.test")));

        text.Says("http://a.test: it is closed for maintenance");
        Assert.DoesNotContain("is served by", text, StringComparison.Ordinal);
        _fleet.Expect(1, Open).Says("a is open, but http://a.test does not work: no machine has an ingress");
    }

    [Fact]
    public void A_machine_of_the_previous_release_would_stay_open_so_nothing_closes()
    {
        _fleet.Release(("web", Text("v1")));
        _fleet.Machines[2].Release = PreviousRelease.Version;
        _fleet.RestartFleetd(_fleet.Machines[2]);
        _fleet.Pass(40);

        _fleet.Expect(1, Close).Says("upgrade it first");

        Assert.Null(_fleet.Registry.ClosedSince("a"));
    }

    private static (string, string)[] Files(string version, string demands = "", string program = "quick") =>
    [
        ("web", Text(version)),
        ("tick", Text(program, demands == "Global=true" ? demands : "", "Type=oneshot\n")),
        ("tick.timer", $"[Unit]\nDescription={version}\n[Timer]\nOnCalendar=minutely\n[X-Fleet]\n{demands}\n"),
    ];
}
