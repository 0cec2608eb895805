using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Tests.Supervisor.Jobs;

public sealed class JobQueueTests
{
    private readonly DependencyIndex _index = new();
    private readonly List<string> _begun = [];
    private readonly List<string> _journal = [];
    private readonly JobQueue _queue;

    public JobQueueTests() => _queue = new(_index, _ => { }, _ => { }, _ => { }, (unit, text, priority) => _journal.Add($"{priority} {text}"));

    [Fact]
    public void A_job_begins_after_the_jobs_that_it_is_ordered_after()
    {
        var first = Unit("first", new());
        var second = Unit("second", new() { After = ["first"] });
        _queue.Add(second, JobKind.Start);
        _queue.Add(first, JobKind.Start);

        Settle();
        Assert.Equal(["first"], _begun);
        first.Become("active");
        Settle();
        Assert.Equal(["first", "second"], _begun);
    }

    // The other unit declares Before=, so the queue finds this order only through the index.
    [Fact]
    public async Task Before_in_another_unit_delays_a_job_too()
    {
        var first = Unit("first", new() { Before = ["second"] });
        var second = Unit("second", new());
        var job = _queue.Add(second, JobKind.Start);
        _queue.Add(first, JobKind.Start);
        Settle();

        first.Become("failed");
        Settle();
        second.Become("active");
        Settle();

        Assert.Equal(["first", "second"], _begun);
        Assert.Equal(JobResult.Done, await job.Completion);
    }

    [Fact]
    public async Task A_unit_that_requires_a_failed_one_is_not_started()
    {
        var needed = Unit("needed", new());
        var needing = Unit("needing", new() { Requires = ["needed"], After = ["needed"] });
        var job = _queue.Add(needing, JobKind.Start);
        _queue.Add(needed, JobKind.Start);
        Settle();

        needed.Become("failed");
        Settle();

        Assert.Equal(["needed"], _begun);
        Assert.Equal(JobResult.Dependency, await job.Completion);
    }

    [Fact]
    public void Jobs_in_an_ordering_cycle_are_carried_out()
    {
        var a = Unit("a", new() { After = ["b"] });
        var b = Unit("b", new() { After = ["a"] });
        _queue.Add(b, JobKind.Start);
        _queue.Add(a, JobKind.Start);

        Settle();
        a.Become("active");
        Settle();

        Assert.Equal(["a", "b"], _begun);
    }

    // The queue breaks a cycle only while no job runs. A job that counted as running forever would prevent this.
    [Fact]
    public void A_job_that_was_replaced_while_it_ran_does_not_count_as_running()
    {
        var other = Unit("other", new(), "active");
        _queue.Add(other, JobKind.Stop);
        Settle();
        other.Become("active");
        _queue.Add(other, JobKind.Start);
        Settle();
        _begun.Clear();

        _queue.Add(Unit("a", new() { After = ["b"] }), JobKind.Start);
        _queue.Add(Unit("b", new() { After = ["a"] }), JobKind.Start);
        Settle();

        Assert.Equal(["a"], _begun);
    }

    [Fact]
    public void A_cycle_waits_while_another_job_runs()
    {
        var other = Unit("other", new());
        _queue.Add(other, JobKind.Start);
        _queue.Add(Unit("a", new() { After = ["b"] }), JobKind.Start);
        _queue.Add(Unit("b", new() { After = ["a"] }), JobKind.Start);
        Settle();
        Assert.Equal(["other"], _begun);

        other.Become("active");
        Settle();

        Assert.Equal(["other", "a"], _begun);
    }

    // A restart counts as a stop until the unit is inactive, and then as a start. The order is therefore reversed in the middle.
    [Fact]
    public void Jobs_that_waited_for_the_stop_of_a_restart_run_before_its_start()
    {
        var restarted = Unit("restarted", new(), "active");
        var waiting = Unit("waiting", new() { Before = ["restarted"] });
        _queue.Add(restarted, JobKind.Restart);
        _queue.Add(waiting, JobKind.Start);
        Settle();
        Assert.Equal(["stop restarted"], _begun);

        restarted.Become("inactive");
        Settle();
        Assert.Equal(["stop restarted", "waiting"], _begun);

        waiting.Become("active");
        Settle();
        Assert.Equal(["stop restarted", "waiting", "restarted"], _begun);
    }

    [Theory]
    [InlineData(JobKind.Start, JobKind.Start, "Start")]
    [InlineData(JobKind.Restart, JobKind.Start, "Restart")]
    [InlineData(JobKind.Start, JobKind.VerifyActive, "Start")]
    [InlineData(JobKind.Start, JobKind.Restart, "Restart")]
    public void Jobs_with_the_same_goal_are_merged(JobKind first, JobKind second, string merged)
    {
        var unit = Unit("unit", new());
        var job = _queue.Add(unit, first);

        Assert.Same(job, _queue.Add(unit, second));
        Assert.Equal(merged, job.Kind.ToString());
        Assert.False(job.Completion.IsCompleted);
    }

    [Theory]
    [InlineData(JobKind.Stop, JobKind.Start)]
    [InlineData(JobKind.Start, JobKind.Stop)]
    [InlineData(JobKind.Restart, JobKind.Stop)]
    [InlineData(JobKind.Stop, JobKind.Restart)]
    public async Task A_job_with_another_goal_cancels_the_previous_one(JobKind first, JobKind second)
    {
        var unit = Unit("unit", new());
        var before = _queue.Add(unit, first);

        var after = _queue.Add(unit, second);

        Assert.Equal(JobResult.Canceled, await before.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.False(after.Completion.IsCompleted);
        Assert.Same(after, _queue.JobOf("unit"));
    }

    [Theory]
    [InlineData(JobKind.Start, "activating failed", JobResult.Failed)]
    [InlineData(JobKind.Start, "reloading", JobResult.Done)]
    [InlineData(JobKind.Stop, "failed", JobResult.Done)]
    [InlineData(JobKind.Stop, "active", JobResult.Failed)]
    [InlineData(JobKind.Restart, "active", JobResult.Failed)]
    [InlineData(JobKind.Restart, "failed activating active", JobResult.Done)]
    [InlineData(JobKind.Restart, "inactive activating failed", JobResult.Failed)]
    public async Task A_job_ends_when_its_unit_has_reached_a_final_state(JobKind kind, string states, JobResult result)
    {
        var unit = Unit("unit", new(), kind == JobKind.Start ? "inactive" : "active");
        var job = _queue.Add(unit, kind);
        Settle();
        foreach (string state in states.Split(' '))
        {
            Assert.False(job.Completion.IsCompleted);
            unit.Become(state);
            Settle();
        }

        Assert.Equal(result, await job.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.Null(_queue.JobOf("unit"));
    }

    // Requisite= only checks the state of the unit.
    [Theory]
    [InlineData("active", JobResult.Done)]
    [InlineData("inactive", JobResult.Failed)]
    [InlineData("failed", JobResult.Failed)]
    public async Task A_unit_is_verified_without_a_start(string state, JobResult result)
    {
        var unit = Unit("unit", new(), "activating");
        var job = _queue.Add(unit, JobKind.VerifyActive);
        Settle();
        Assert.False(job.Completion.IsCompleted);

        unit.Become(state);
        Settle();

        Assert.Equal(result, await job.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.Empty(_begun);
    }

    // A unit that requires the dependent unit is not started either.
    [Fact]
    public async Task A_failure_affects_all_dependent_units()
    {
        var first = Unit("first", new());
        var third = _queue.Add(Unit("third", new() { Requires = ["second"], After = ["second"] }), JobKind.Start);
        _queue.Add(Unit("second", new() { BindsTo = ["first"], After = ["first"] }), JobKind.Start);
        var wanting = _queue.Add(Unit("wanting", new() { Wants = ["first"], After = ["first"] }), JobKind.Start);
        _queue.Add(first, JobKind.Start);
        Settle();

        first.Become("failed");
        Settle();

        Assert.Equal(JobResult.Dependency, await third.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.Equal(["first", "wanting"], _begun);
        Assert.Equal([wanting], _queue.All);
    }

    [Fact]
    public async Task A_unit_with_an_inactive_requisite_is_not_started()
    {
        var needed = Unit("needed", new());
        var job = _queue.Add(Unit("needing", new() { Requisite = ["needed"], After = ["needed"] }), JobKind.Start);
        _queue.Add(needed, JobKind.VerifyActive);

        Settle();

        Assert.Equal(JobResult.Dependency, await job.Completion.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.Empty(_begun);
    }

    [Fact]
    public void Jobs_that_waited_for_a_replaced_stop_continue()
    {
        var stopped = Unit("stopped", new(), "active");
        var waiting = Unit("waiting", new() { After = ["stopped"] });
        _queue.Add(stopped, JobKind.Stop);
        _queue.Add(waiting, JobKind.Start);
        Settle();
        Assert.Equal(["stop stopped"], _begun);

        stopped.Become("active");
        _queue.Add(stopped, JobKind.Start);
        Settle();

        Assert.Equal(["stop stopped", "waiting"], _begun);
    }

    [Fact]
    public void A_start_of_a_stopping_unit_waits_until_it_is_inactive()
    {
        var unit = Unit("unit", new(), "deactivating");
        _queue.Add(unit, JobKind.Start);
        // This job waits as well, but the two form no cycle.
        _queue.Add(Unit("behind", new() { After = ["unit"] }), JobKind.Start);
        Settle();
        Assert.Empty(_begun);

        unit.Become("inactive");
        Settle();

        Assert.Equal(["unit"], _begun);
    }

    // Recorded from the log of systemd 252. The differential scenarios contain the other cases.
    [Theory]
    [InlineData("a.service", "inactive", "start", "active", "6 Starting a.service...|6 Started a.service.")]
    [InlineData("a.service", "inactive", "start", "failed", "6 Starting a.service...|3 Failed to start a.service.")]
    [InlineData("a.service", "active", "stop", "inactive", "6 Stopping a.service...|6 Stopped a.service.")]
    [InlineData("a.service", "active", "restart", "inactive active", "6 Stopping a.service...|6 Stopped a.service.|6 Starting a.service...|6 Started a.service.")]
    [InlineData("a.mount", "inactive", "start", "active", "6 Mounting a.mount...|6 Mounted a.mount.")]
    [InlineData("a.mount", "active", "stop", "active", "6 Unmounting a.mount...|3 Failed unmounting a.mount.")]
    [InlineData("a.socket", "inactive", "start", "active", "6 Listening on a.socket.")]
    public void A_job_is_logged_when_it_begins_and_when_it_ends(string name, string state, string verb, string passed, string journal)
    {
        var unit = Unit(name, new(), state);
        _queue.Add(unit, Enum.Parse<JobKind>(verb, ignoreCase: true));
        Settle();
        foreach (string next in passed.Split(' '))
        {
            unit.Become(next);
            Settle();
        }

        Assert.Equal(journal, string.Join('|', _journal));
    }

    [Theory]
    [InlineData("active", JobKind.Start)]
    [InlineData("inactive", JobKind.Stop)]
    public void A_job_without_work_is_not_logged(string state, JobKind kind)
    {
        _queue.Add(Unit("a.service", new(), state), kind);
        Settle();

        Assert.Empty(_journal);
    }

    [Fact]
    public void A_failed_dependency_is_logged()
    {
        var needed = Unit("b.service", new());
        _queue.Add(Unit("a.service", new() { Requires = ["b.service"], After = ["b.service"] }), JobKind.Start);
        _queue.Add(needed, JobKind.Start);
        Settle();
        needed.Become("failed");
        Settle();

        Assert.Equal(
            ["6 Starting b.service...", "3 Failed to start b.service.", "4 Dependency failed for a.service.", "5 a.service: Job a.service/start failed with result 'dependency'."], _journal);
    }

    private ManualUnit Unit(string name, UnitDependencies dependencies, string state = "inactive")
    {
        _index.Set(name, dependencies);
        return new ManualUnit(new UnitDefinition { Name = name, Description = name, Dependencies = dependencies }, _begun, state) { Touched = _queue.NoteChange };
    }

    private void Settle()
    {
        while (_queue.TryEndAny() || _queue.TryBeginOne())
        {
        }
    }

    /// <summary>Records its requests, and has the state that the test sets.</summary>
    private sealed class ManualUnit(UnitDefinition definition, List<string> begun, string state) : SupervisedUnit(definition)
    {
        private string _state = state;

        public override UnitState State => new("loaded", _state, "");

        protected override DateTimeOffset Now => DateTimeOffset.UnixEpoch;

        public void Become(string state)
        {
            _state = state;
            Touched(this);
        }

        public override void Stop(bool isRestart)
        {
            begun.Add($"stop {Name}");
            _state = "deactivating";
        }

        protected override void Activate()
        {
            begun.Add(Name);
            _state = "activating";
        }
    }
}
