using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// fleetctl(1), the command list-timers, and timers with and without Once=. Each timer fires at the full minute, unless a test names a time.
public sealed class TimerTests : IDisposable
{
    private const string Timer = "tick.timer";
    private const string Persistent = "Persistent=true\n";
    private const string Once = "Once=true";

    private readonly ScriptedFleet _fleet = new();

    private ProgramRun[] Runs => _fleet.RunsOf("tick");

    private RunRecord Record => _fleet.Registry.Jobs[Timer].Runs;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("", "", "m1")]
    [InlineData("MachineID=m3", "", "m3")]
    [InlineData("", "MachineID=m3", "m3")]
    [InlineData("MachineOf=tick.timer", "", "m1")]
    [InlineData("", "MachineOf=tick.service", "m1")]
    public void A_timer_and_its_service_get_one_machine_whichever_has_the_rules(string ofService, string ofTimer, string machine)
    {
        Deploy(ofTimer, ofService: ofService);
        PassFiring();

        AssertActiveOn(machine);
        Assert.Equal(machine, Runs[^1].Machine);
    }

    [Theory]
    [InlineData("")]
    [InlineData("MachineOf=tick.timer")]
    public void A_timer_is_active_after_each_drain(string ofService)
    {
        Deploy(ofService: ofService, calendar: "yearly");
        for (int move = 0; move < 6; move++)
        {
            string from = _fleet.MachineOf(Timer).Id;

            _fleet.Type($"drain {from}");
            _fleet.Type($"undrain {from}");

            AssertActiveOn(from == "m1" ? "m2" : "m1");
        }
    }

    [Fact]
    public void A_timer_starts_only_when_its_service_is_loaded()
    {
        _fleet.Type($"submit {_fleet.Files(("tick", ServiceText("quick", SimulatedDownloads.Line("large"))))}");
        _fleet.Type($"start --no-block {_fleet.Files((Timer, TimerText()))}");
        _fleet.Pass(10);
        _fleet.Why(Timer).Says("fleetctl load tick.service");

        _fleet.Type("load --no-block tick");
        _fleet.Pass(30);
        Assert.Null(_fleet.Find(Timer)!.Began);

        _fleet.Pass(20);
        AssertActiveOn("m1");
    }

    [Theory]
    [InlineData("")]
    [InlineData(Once)]
    public void A_persistent_timer_repeats_no_run_when_it_returns_to_a_machine(string ofTimer)
    {
        Deploy(ofTimer, Persistent);
        PassFiring();
        _fleet.Type("drain m1");
        _fleet.Type("undrain m1");
        PassFiring();

        _fleet.Type("drain m2");
        _fleet.Pass(10);

        AssertActiveOn("m1");
        Assert.Equal(["m1", "m2"], Runs.TakeLast(2).Select(run => run.Machine));
        Assert.Distinct(Runs.Select(run => run.Time.Minute));
    }

    [Theory]
    [InlineData("", Persistent, 1, 0)]
    [InlineData("", "", 0, 0)]
    [InlineData(Once, Persistent, 1, 0)]
    [InlineData(Once, "", 0, 1)]
    public void Only_a_persistent_timer_catches_up_on_another_machine(string ofTimer, string settings, int runs, int skipped)
    {
        Deploy(ofTimer, settings, calendar: "03:06:00 UTC");
        _fleet.Drain("m2");
        _fleet.Drain("m3");
        _fleet.Do(_fleet.Machines[0].LosePower);
        _fleet.Pass(150);

        _fleet.Drain("m2", isDrained: false);
        _fleet.Pass(20);

        AssertActiveOn("m2");
        Assert.Equal((runs, skipped), (Runs.Length, Record.Skipped));
    }

    [Fact]
    public void A_timer_that_an_earlier_release_has_placed_apart_stays()
    {
        _fleet.StartOn("m2", Text("v1"), "tick");
        _fleet.Do(() => Array.ForEach([.. _fleet.Machines], machine => machine.Kill()));
        _fleet.Type($"start --no-block {_fleet.Files((Timer, TimerText()))}");
        _fleet.Do(cancel => _fleet.User.ScheduleAsync(Timer, "m1", cancel));

        _fleet.Do(() => Array.ForEach([.. _fleet.Machines], machine => machine.Start()));
        _fleet.Pass(60);

        Assert.Equal(("m1", "m2", 0), (_fleet.MachineOf(Timer).Id, _fleet.MachineOf("tick").Id, _fleet.Stops.Count));
    }

    [Theory]
    [InlineData("", "", false)]
    [InlineData("", "Surge=true", true)]
    [InlineData(Once, "Surge=true", false)]
    public void A_machine_that_is_cut_off_fires_a_timer_only_with_Surge_and_without_Once(string ofTimer, string ofService, bool firesThere)
    {
        Deploy(ofTimer, ofService: ofService);
        PassFiring();
        _fleet.Runs.Clear();
        _fleet.AllowsSecondCopies = true;

        _fleet.Do(_fleet.Machines[0].Link.Cut);
        _fleet.Pass(180);
        _fleet.Do(_fleet.Machines[0].Link.Mend);
        _fleet.Pass(60);

        Assert.Equal(firesThere, Runs.Any(run => run.Machine == "m1"));
        Assert.Equal(firesThere, Runs.Length > 4);
        Assert.Contains(Runs, run => run.Machine == "m2");
    }

    [Fact]
    public void A_firing_runs_once_if_the_answer_to_its_claim_is_lost()
    {
        Deploy(Once, calendar: "03:06:00 UTC");
        var machine = _fleet.MachineOf(Timer);
        _fleet.LoseAnswer(_fleet.Paths.Runs(Timer), machine);
        _fleet.Until(() => machine.Link.IsCut);
        _fleet.Pass(3);
        Assert.Empty(Runs);

        _fleet.Do(machine.Link.Mend);
        _fleet.Pass(30);

        Assert.Equal((1, RunResult.Succeeded), (Runs.Length, Record.Last?.Result));
    }

    [Fact]
    public void A_backup_from_before_a_firing_does_not_repeat_it()
    {
        Deploy(Once, program: "slow", calendar: "03:06:00 UTC");
        string? backup = _fleet.Store[_fleet.Paths.Runs(Timer)];
        _fleet.Until(() => Runs.Length == 1);

        _fleet.Restore(_fleet.Paths.Runs(Timer), backup);
        _fleet.Pass(60);

        Assert.Single(Runs);
    }

    [Fact]
    public void A_timer_goes_on_if_the_registry_has_lost_its_record()
    {
        Deploy(Once);
        PassFiring();
        _fleet.Runs.Clear();

        _fleet.Restore(_fleet.Paths.Runs(Timer), null);
        _fleet.Pass(130);

        Assert.NotEmpty(Runs);
    }

    [Fact]
    public void A_timer_goes_on_if_its_service_was_replaced_in_a_run_whose_end_the_store_refused()
    {
        Deploy(Once, program: "long");
        _fleet.Until(() => Runs.Length == 1);
        _fleet.Store.FailingKey = (_fleet.Paths.Runs(Timer), new IOException("refused"));
        _fleet.Type($"load --no-block --replace {_fleet.Files(("tick", ServiceText("quick")))}");
        _fleet.Pass(20);

        _fleet.Store.FailingKey = null;
        _fleet.Pass(80);

        Assert.Equal(RunResult.Succeeded, Record.Last?.Result);
    }

    [Fact]
    public void A_firing_during_a_run_is_reported_as_skipped()
    {
        Deploy(Once, program: "long");

        _fleet.Until(() => Runs.Length == 2, step: 5);

        Assert.Equal("1", _fleet.Type("list-timers --no-legend --fields skipped").Trim());
    }

    [Theory]
    [InlineData("", "quick", "succeeded")]
    [InlineData("", "false", "failed (1)")]
    [InlineData(Once, "quick", "succeeded")]
    [InlineData(Once, "false", "failed (1)")]
    public void The_list_shows_the_last_result_and_the_next_run(string ofTimer, string program, string result)
    {
        Deploy(ofTimer, program: program);

        PassFiring();

        Assert.Equal(result, _fleet.Type("list-timers --no-legend --fields result").Trim());
        _fleet.Type("list-timers --fields next").Says($":{_fleet.Now.Minute + 1:00}:00");
    }

    [Theory]
    [InlineData("")]
    [InlineData(Once)]
    public void The_last_success_outlasts_failed_runs_and_a_move(string ofTimer)
    {
        Deploy(ofTimer);
        PassFiring();
        var success = Record.Last!.Ended;
        Assert.Equal((RunResult.Succeeded, success), (Record.Last.Result, Record.LastSuccess));

        _fleet.Type($"deploy {_fleet.Files(("tick", ServiceText("false")))}");
        PassFiring();
        _fleet.Type("drain m1");
        PassFiring();

        Assert.Equal((RunResult.Failed, "m2", success), (Record.Last.Result, Record.Last.Machine, Record.LastSuccess));
    }

    [Theory]
    [InlineData("")]
    [InlineData(Once)]
    public void A_failed_run_stays_visible_after_a_move_until_a_run_succeeds(string ofTimer)
    {
        Deploy(ofTimer, program: "false");
        PassFiring();

        _fleet.Type("drain m1");
        Assert.Equal(("m1", UnitRow.Failed), (Record.Last!.Machine, StateOf("tick.service")));

        _fleet.Type($"deploy {_fleet.Files(("tick", ServiceText("quick")))}");
        PassFiring();
        Assert.Equal(UnitRow.Stopped, StateOf("tick.service"));
    }

    [Theory]
    [InlineData("")]
    [InlineData(Once)]
    public void A_start_by_hand_that_succeeds_ends_the_failure(string ofTimer)
    {
        Deploy(ofTimer, program: "false", calendar: "03:06:00 UTC");
        _fleet.Until(() => Record.Last?.Result == RunResult.Failed);
        _fleet.Type($"deploy {_fleet.Files(("tick", ServiceText("quick")))}");
        Assert.Equal(UnitRow.Failed, StateOf("tick.service"));

        _fleet.Do(cancel => _fleet.MachineOf(Timer).Host.StartAsync("tick.service", cancel));
        _fleet.Pass(70);

        Assert.Equal(UnitRow.Stopped, StateOf("tick.service"));
    }

    [Theory]
    [InlineData("")]
    [InlineData(Once)]
    public void A_run_that_a_condition_skips_is_neither_a_success_nor_a_failure(string ofTimer)
    {
        Deploy(ofTimer);
        PassFiring();
        var success = Record.Last!.Ended;

        _fleet.Type($"deploy {_fleet.Files(("tick", $"[Unit]\nConditionPathExists=/none\n\n{ServiceText("quick")}"))}");
        PassFiring();
        PassFiring();

        Assert.Equal("skipped", _fleet.Type("list-timers --no-legend --fields result").Trim());
        Assert.Equal((UnitRow.Skipped, success), (StateOf("tick.service"), Record.LastSuccess));
        _fleet.Why(Timer).Says("its last run was skipped");
    }

    [Theory]
    [InlineData("", 0)]
    [InlineData(Once, 2)]
    public void A_timer_is_unready_while_its_service_remains_after_its_exit(string ofTimer, int skipped)
    {
        _fleet.Type($"deploy {_fleet.Files(("tick", Text("remains")), (Timer, TimerText(ofTimer)))}");
        _fleet.Until(() => Runs.Length == 1);
        _fleet.Pass(130);

        Assert.Equal((UnitRow.Unready, skipped), (StateOf(Timer), Record.Skipped));
        _fleet.Why(Timer).Says("RemainAfterExit=");
        _fleet.Type("list-timers").Says("WARNING: tick.timer cannot fire");

        _fleet.Type($"deploy {_fleet.Files(("tick", ServiceText("quick")))}");
        PassFiring();
        Assert.Equal((UnitRow.Running, 2), (StateOf(Timer), Runs.Length));
    }

    [Fact]
    public void A_service_may_remain_after_the_only_firing_of_its_timer()
    {
        _fleet.Type($"deploy {_fleet.Files(("tick", Text("remains")), (Timer, $"[Timer]\nOnActiveSec=1\n\n[X-Fleet]\n{Once}\n"))}");
        _fleet.Pass(20);

        Assert.Equal((UnitRow.Running, 1), (StateOf(Timer), Runs.Length));
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("", true)]
    [InlineData(Once, false)]
    [InlineData(Once, true)]
    public void A_time_that_a_wrong_clock_has_left_does_not_delay_a_timer(string ofTimer, bool isInRegistry)
    {
        Deploy(ofTimer, Persistent);
        PassFiring();
        _fleet.Runs.Clear();
        var wrong = isInRegistry ? _fleet.Now.AddYears(1) : _fleet.Now.AddHours(2);
        _fleet.Machines[1].Host.SetLastTrigger(Timer, wrong);
        if (isInRegistry)
        {
            _fleet.Do(cancel => _fleet.User.ChangeRunsAsync(Timer, found => found.WithSaved(wrong, "m2"), cancel));
        }

        _fleet.Type("drain m1");
        PassFiring();

        Assert.Equal(("m2", RunResult.Succeeded), (Assert.Single(Runs).Machine, Record.Last!.Result));
    }

    private string StateOf(string unit) => Survey.Of(_fleet.Registry).Units.Single(row => row.Name == unit).State;

    private static string ServiceText(string program, string demands = "") => Text(program, demands, "Type=oneshot\n");

    private static string TimerText(string demands = "", string settings = "", string calendar = "minutely") =>
        $"[Timer]\nOnCalendar={calendar}\n{settings}\n[X-Fleet]\n{demands}\n";

    private void Deploy(
        string ofTimer = "", string settings = "", string ofService = "", string program = "quick", string calendar = "minutely") =>
        _fleet.Type($"deploy {_fleet.Files(("tick", ServiceText(program, ofService)), (Timer, TimerText(ofTimer, settings, calendar)))}");

    /// <summary>Waits until ten seconds after the next full minute.</summary>
    private void PassFiring() => _fleet.Pass(70 - _fleet.Now.Second);

    private void AssertActiveOn(string machine) => Assert.Equal(
        (machine, machine, UnitPhase.Running), (_fleet.MachineOf(Timer).Id, _fleet.MachineOf("tick").Id, _fleet.Find(Timer)?.Phase));
}
