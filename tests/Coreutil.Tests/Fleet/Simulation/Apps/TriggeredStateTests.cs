using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/job-rules.md, "Add or remove a timer"
public sealed class TriggeredStateTests : IDisposable
{
    private static readonly (string, string) _timer = ("x.timer", "[Timer]\nOnCalendar=2040-01-01\n");
    private static readonly (string, string) _socket = ("x.socket", "[Socket]\nListenStream=80\n");
    private static readonly (string, string) _command = ("x", Text("command", "", "Type=oneshot\n"));
    private static readonly (string, string) _daemon = ("x", Text("daemon"));

    private readonly ScriptedFleet _fleet = new();

    private (TargetState Target, int Starts) Service => (_fleet.Registry.Jobs["a-x.service"].TargetState, _fleet.RunsOf("a-x").Length);

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_daemon_in_place_of_a_timer_starts_and_its_rollback_runs_no_command()
    {
        _fleet.Release(_command, _timer);

        _fleet.Release(_daemon);
        Assert.Equal("a-x=daemon", _fleet.Programs());

        _fleet.Type("rollback --app a");
        Assert.Equal((TargetState.Loaded, 1), Service);
    }

    [Fact]
    public void A_later_prune_starts_the_daemon_although_its_file_stays()
    {
        _fleet.Release(_command, _timer);
        _fleet.Type($"deploy --app a {_fleet.Folder(_daemon)}");
        Assert.Equal((TargetState.Loaded, 0), Service);

        _fleet.Release(_daemon);

        Assert.Equal("a-x=daemon", _fleet.Programs());
        _fleet.Release(_daemon).Says("Nothing to do");
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("[X-Fleet]\nGlobal=true\n", 3)]
    public void A_daemon_that_becomes_a_command_waits_for_its_timer_also_in_a_second_attempt(string global, int copies)
    {
        (string, string)[] timed = [("x", _command.Item2 + global), ("x.timer", _timer.Item2 + global)];
        _fleet.Release(("x", _daemon.Item2 + global));

        _fleet.Release(timed);
        Assert.Equal((TargetState.Loaded, copies), Service);

        _fleet.Type("rollback --app a");
        Assert.Equal((TargetState.Launched, 2 * copies), Service);

        _fleet.Release(timed);
        Assert.Equal((TargetState.Loaded, 2 * copies), Service);
    }

    [Fact]
    public void A_restore_brings_the_old_state_back_in_both_directions()
    {
        _fleet.Release(_daemon, ("z", Text("v")));
        _fleet.Expect(1, $"deploy --app a {_fleet.Folder(_command, _timer, ("z", Text("false")))}").Says("old version is restored");
        Assert.Equal((TargetState.Launched, 2), Service);

        _fleet.Release(_command, _timer);
        _fleet.Expect(1, $"deploy --app a --prune {_fleet.Folder(("x", Text("exits")))}").Says("old version is restored");
        Assert.Equal((TargetState.Loaded, 3), Service);
    }

    [Fact]
    public void A_socket_and_a_daemon_never_hold_their_port_together()
    {
        _fleet.Release(_daemon);
        var host = _fleet.MachineOf("a-x").Host;
        bool hasOverlap = false;
        host.OnChange = () => hasOverlap |= host.Units.Count(unit => unit.HasProcess) > 1;

        _fleet.Release(_daemon, _socket);
        Assert.Equal((TargetState.Loaded, 1), Service);
        _fleet.Release(_daemon);

        Assert.Equal((TargetState.Launched, 2), Service);
        Assert.False(hasOverlap);
    }

    [Fact]
    public void A_state_that_a_user_has_set_stays()
    {
        _fleet.Release(_daemon);
        _fleet.Type("stop a-x");
        _fleet.Release(_daemon, _timer);
        _fleet.Release(_daemon).Says("a user has stopped");
        Assert.Equal((TargetState.Loaded, 1), Service);

        _fleet.Type("start a-x");
        _fleet.Release(_daemon, _timer).Says("a user has started");
        Assert.Equal((TargetState.Launched, 2), Service);
    }

    [Fact]
    public void A_service_that_no_deployment_has_started_stays_launched()
    {
        _fleet.Start(Text("daemon"), "x");

        _fleet.Type($"deploy {_fleet.Folder(_daemon, _timer)}").Says("x.service stays launched");

        Assert.Empty(_fleet.Stops);
    }
}
