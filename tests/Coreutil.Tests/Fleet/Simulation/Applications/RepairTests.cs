using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/unit-settings.md, the settings CheckRestartSec= and MoveAfterRestarts=.
public sealed class RepairTests : IDisposable
{
    private const string Restarts = "Check=http://localhost:80/%i\nCheckRestartSec=10";
    private const string Moves = $"{Restarts}\nMoveAfterRestarts=2";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_first_restart_comes_after_the_time_of_the_unit_and_later_ones_back_off()
    {
        _fleet.Start(Text("v", Restarts), "web@1");
        var begun = _fleet.Now;

        MakeSick(0);
        _fleet.Pass(130);

        DateTimeOffset[] times = [begun, .. _fleet.Runs.Skip(1).Select(run => run.Time)];
        Assert.Collection(
            times.Zip(times[1..], (one, next) => (next - one).TotalSeconds),
            pause => Assert.InRange(pause, 10, 22),
            pause => Assert.InRange(pause, 20, 32),
            pause => Assert.InRange(pause, 40, 52));
    }

    [Fact]
    public void A_unit_that_recovers_in_time_is_not_restarted()
    {
        _fleet.Start(Text("v", Restarts), "web@1");

        MakeSick(0);
        _fleet.Pass(6);
        _fleet.Machines[0].Host.Sick = null;
        _fleet.Pass(40);

        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void A_unit_that_keeps_failing_on_one_machine_moves()
    {
        _fleet.Start(Text("v", Moves), "web@1", "web@2");

        MakeSick(0);
        _fleet.Pass(90);

        Assert.Equal(("web@1/m3/v web@2/m2/v", 1), (_fleet.Running, _fleet.FewestServing));
    }

    [Fact]
    public void The_restarts_of_the_unit_manager_count_too()
    {
        _fleet.Start(Text("v", "MoveAfterRestarts=2", "Restart=always\n"), "web@1");

        for (int crash = 0; crash < 3; crash++)
        {
            _fleet.Do(() => _fleet.Machines[0].Host.Crash("web@1.service"));
            _fleet.Pass(15);
        }

        Assert.Equal("web@1/m2/v", _fleet.Running);
    }

    [Fact]
    public void A_unit_that_fails_everywhere_does_not_move_in_circles()
    {
        _fleet.Start(Text("v", Moves), "web@1");

        MakeSick(0, 1, 2);
        _fleet.Pass(500);

        Assert.Equal("m1 m2 m3", string.Join(' ', _fleet.Runs.Select(run => run.Machine).Distinct()));
        Assert.Equal(_fleet.Runs.OrderBy(run => run.Machine, StringComparer.Ordinal), _fleet.Runs);
        _fleet.Why("web@1").Says("no machine fits where it has not failed already");
    }

    [Fact]
    public void Instances_that_fail_together_stay()
    {
        _fleet.Start(Text("v", Moves), "web@1", "web@2");

        MakeSick(0, 1);
        _fleet.Pass(150);

        Assert.Equal("web@1/m1/v web@2/m2/v", _fleet.Running);
        _fleet.Why("web@1").Says("the instances on the other machines fail too");
    }

    [Fact]
    public void A_sticky_unit_is_only_restarted()
    {
        _fleet.Start(Text("v", $"{Moves}\nSticky=true"), "web@1");

        MakeSick(0);
        _fleet.Pass(90);

        Assert.All(_fleet.Runs, run => Assert.Equal("m1", run.Machine));
        _fleet.Why("web@1").Says("stays because web@1.service has Sticky=true");
    }

    private void MakeSick(params int[] machines) => Array.ForEach(machines, index => _fleet.Machines[index].Host.Sick = "/bin/v");
}
