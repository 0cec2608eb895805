using Coreutil.Tests.Fleet.Simulation.Data;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

/// <summary>A deployed worker without any option runs on m2. <see cref="ScriptedFleet"/> fails as soon as it runs twice.</summary>
public sealed class CutOffTests : IDisposable
{
    private const string Worker = "worker.service";

    // The stop takes up to an hour, so only the kill ends it in time.
    private const string Text = "[Service]\nExecStart=/bin/worker\nTimeoutStopSec=3600\n";

    private readonly ScriptedFleet _fleet = new(leavesRunning: true);

    public CutOffTests() => _fleet.TypeOnSecond($"deploy {_fleet.Write(Worker, Text)}");

    private SimulatedMachine Second => _fleet.Machines[1];

    private SimulatedMachine Leader => _fleet.Machines.Single(machine => machine.Fleetd?.Metrics.Current.LeaderSince > 0);

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void It_starts_elsewhere_within_50_seconds_of_a_cut(bool leads)
    {
        while (leads != (Leader == Second))
        {
            var leader = Leader;
            _fleet.Do(leader.Link.Cut);
            _fleet.Pass(13);
            _fleet.Do(leader.Link.Mend);
            _fleet.Pass(60);
        }

        CutAfterHeartbeat();
        _fleet.Pass(50);

        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Fact]
    public void A_cut_stops_neither_a_site_nor_a_unit_of_start_and_does_not_delay_their_move()
    {
        _fleet.TypeOnSecond($"deploy {_fleet.Write("web.service", ScriptedFleet.Text("web", "Port=auto"))}");
        _fleet.TypeOnSecond($"start {_fleet.Write("old.service", ScriptedFleet.Text("old"))}");
        _fleet.AllowsSecondCopies = true;

        CutAfterHeartbeat();
        _fleet.Pass(38);

        Assert.Equal(["worker.service/m2"], _fleet.Stops);
        Assert.Equal(["old.service", "web.service"], _fleet.Runs.Where(run => run.Machine != "m2").Select(run => run.Unit).Order());
        DataFleet.Says("it is fenced", _fleet.Why(Worker));
    }

    [Fact]
    public void An_outage_of_etcd_between_reachable_machines_stops_nothing()
    {
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Pass(200);
        _fleet.Do(Second.Kill);
        _fleet.Pass(3);
        _fleet.Do(Second.Start);
        _fleet.Pass(100);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Pass(60);

        Assert.Empty(_fleet.Stops);
    }

    // The machine has put its fence off until the end of the outage. Its object has long expired by then.
    [Theory]
    [InlineData(12)]
    [InlineData(100)]
    public void After_an_outage_the_engine_waits_the_full_time(int seconds)
    {
        AwaitHeartbeat();
        _fleet.Pass(14);
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Pass(seconds);
        _fleet.Do(Second.Link.Cut);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Pass(75);

        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Fact]
    public void It_stays_with_a_stopped_fleetd_and_the_next_one_does_not_interrupt_it()
    {
        _fleet.Do(_ => Second.StopAsync());
        _fleet.Pass(720);
        DataFleet.Says("it waits until that is back", _fleet.Why(Worker));
        _fleet.Do(Second.Start);
        _fleet.Pass(60);

        Assert.Equal("worker/m2/worker", _fleet.Running);
        Assert.Empty(_fleet.Stops);

        CutAfterHeartbeat();
        _fleet.Pass(50);
        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Fact]
    public void It_starts_elsewhere_when_the_machine_of_a_stopped_fleetd_is_forgotten()
    {
        _fleet.Do(_ => Second.StopAsync());
        _fleet.Do(Second.LosePower);
        _fleet.Pass(40);
        _fleet.Type("forget-machine m2");
        _fleet.Pass(5);

        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_fleetd_that_ends_without_etcd_ends_it_first(bool isShutdown)
    {
        CutAfterHeartbeat();
        Second.Host.IsHostStopping = isShutdown;
        _fleet.Do(_ => Second.StopAsync());
        _fleet.Pass(15);

        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Fact]
    public void A_fleetd_that_ends_does_not_entrust_it_to_a_store_that_has_lost_its_data()
    {
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Do(() => _ = Second.StopAsync());
        _fleet.Do(_fleet.Store.LoseEverything);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Pass(45);

        Assert.Empty(Second.Host.Running);
    }

    [Fact]
    public void A_fleetd_that_cannot_register_after_a_crash_ends_it_in_time()
    {
        CutAfterHeartbeat();
        _fleet.Do(Second.Kill);
        _fleet.Pass(20);
        _fleet.Do(Second.Start);
        _fleet.Pass(30);

        Assert.Matches("^worker/m[13]/worker$", _fleet.Running);
    }

    [Fact]
    public void The_forecast_has_the_wait_for_the_fence() =>
        DataFleet.Says("worker.service, about 55s and its start", _fleet.Type("status --failover --machine m2"));

    [Fact]
    public void The_service_of_a_timer_is_stopped_with_it()
    {
        string timer = _fleet.Write("report.timer", "[Timer]\nOnCalendar=minutely\n");
        _fleet.TypeOnSecond($"deploy {timer} {_fleet.Write("report.service", ScriptedFleet.Text("report"))}");
        _fleet.Until(() => Second.Host.IsRunning("report.service"));

        CutAfterHeartbeat();
        _fleet.Pass(120);

        Assert.Empty(Second.Host.Running);
    }

    [Fact]
    public void A_new_unit_of_start_is_not_deployed_although_the_history_has_its_name()
    {
        _fleet.Do(cancel => _fleet.User.DestroyJobAsync(Worker, cancel));
        _fleet.Start(Text, "worker");

        Assert.False(_fleet.Registry.Jobs[Worker].IsDeployed);
    }

    [Fact]
    public void The_engine_marks_the_units_that_an_earlier_one_has_deployed()
    {
        _fleet.Do(cancel => _fleet.Store.DeleteAsync(_fleet.Paths.UnitRecord(Worker), new(), cancel));
        _fleet.Do(cancel => _fleet.Store.DeleteAsync(_fleet.Paths.AppRecord(""), new(), cancel));
        _fleet.Pass(5);
        _fleet.Do(cancel => _fleet.User.ForgetDeploymentsAsync([1], cancel));

        Assert.True(_fleet.Registry.Jobs[Worker].IsDeployed);
    }

    private void AwaitHeartbeat() => _fleet.Until(() => Second.Fleetd!.Watch.SinceBeat < TimeSpan.FromSeconds(1));

    /// <summary>This is the moment after which the move takes longest.</summary>
    private void CutAfterHeartbeat()
    {
        AwaitHeartbeat();
        _fleet.Do(Second.Link.Cut);
    }
}
