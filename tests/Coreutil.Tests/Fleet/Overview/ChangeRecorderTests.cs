using Coreutil.Etcd.Client;
using Coreutil.Fleet.Overview;

namespace Coreutil.Tests.Fleet.Overview;

// docs/reference/states.md, "Who changed what". The mirror does not run here, so it is as old as it can be.
public sealed class ChangeRecorderTests : IAsyncLifetime
{
    private readonly FakeMachine _machine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string[] Recorded =>
        [.. ClusterEvents.Changes(_machine.Keys.ReadRegistry(_machine.Layout)).Select(change => $"{change.By} {change.Text}")];

    public ValueTask InitializeAsync() => default;

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task Machines_take_turns_in_the_ring_and_replace_only_its_oldest_changes()
    {
        ChangeRecorder[] machines = [Recorder(), Recorder()];
        for (int number = 0; number < ChangeRing.Slots + 20; number++)
        {
            Add(machines[number % 2], $"{number}");
            await machines[number % 2].FlushAsync(Cancel);
        }

        Assert.Equal(Enumerable.Range(20, ChangeRing.Slots).Reverse().Select(number => $"ann@n1 {number}"), Recorded);
    }

    [Fact]
    public async Task A_refused_write_loses_no_change_and_a_lost_answer_doubles_none()
    {
        var recorder = Recorder();
        var failure = new EtcdUnavailableException(["refused"]);
        Add(recorder, "stop");
        _machine.Keys.WriteFailure = failure;
        await recorder.FlushAsync(Cancel);
        Add(recorder, "start");
        (_machine.Keys.WriteFailure, _machine.Keys.Written) = (null, _ => Task.FromException(failure));
        await recorder.FlushAsync(Cancel);
        _machine.Keys.Written = null;

        await recorder.FlushAsync(Cancel);
        await recorder.FlushAsync(Cancel);

        Assert.Equal(["ann@n1 start", "ann@n1 stop"], Recorded);
        Assert.Equal(2, _machine.Log.Count("Changes are recorded later"));
    }

    [Fact]
    public async Task A_flood_is_counted_for_each_caller_and_the_log_has_all_of_it()
    {
        var recorder = Recorder();
        for (int number = 0; number < ChangeRecorder.LargestBatch + 7; number++)
        {
            Add(recorder, "start");
        }

        Add(recorder, "destroy", "bob@n1");
        await recorder.FlushAsync(Cancel);

        Assert.Equal(["bob@n1 1 more changes", "ann@n1 7 more changes", "ann@n1 start"], Recorded[..3]);
        Assert.Equal(1, _machine.Log.Count("Change by bob@n1: destroy Unit(a.service)"));
    }

    [Fact]
    public async Task A_worker_logs_a_change_and_does_not_try_to_write_it()
    {
        var recorder = new ChangeRecorder(_machine.Registry, _machine.Keys, _machine.Layout, _machine.Time, _machine.Log)
        {
            OnlyLogs = true,
        };

        Add(recorder, "restart");
        await recorder.FlushAsync(Cancel);

        Assert.Equal((0, 1), (Recorded.Length, _machine.Log.Count("Change by ann@n1: restart")));
    }

    [Fact]
    public async Task An_ending_fleetd_writes_the_changes_that_wait()
    {
        using var stop = new CancellationTokenSource();
        var recorder = Recorder();
        var running = recorder.RunAsync(stop.Token);
        Add(recorder, "stop");
        await Eventually.IsTrueAsync(() => Recorded.Length == 1, "the first change is not written at once");
        Add(recorder, "start");

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(running.Soon);
        Assert.Equal(["ann@n1 start", "ann@n1 stop"], Recorded);
    }

    [Fact]
    public async Task The_overview_has_a_change_before_the_events_that_it_causes()
    {
        var recorder = Recorder();
        const string Events = """
            {"number":1,"events":[
              {"time":"2999-01-01T00:00:00Z","unit":"","machine":"","text":"stopped"},
              {"time":"1999-01-01T00:00:00Z","unit":"","machine":"","text":"running"}]}
            """;
        await _machine.Keys.SetAsync(_machine.Layout.Events(1), Events, new(), Cancel);
        Add(recorder, "stop");
        await recorder.FlushAsync(Cancel);

        var events = Survey.Of(_machine.Keys.ReadRegistry(_machine.Layout)).Events;

        Assert.Equal([("stopped", ""), ("stop", "ann@n1"), ("running", "")], events.Select(happened => (happened.Text, happened.By)));
    }

    [Fact]
    public async Task Recurring_calls_are_all_logged_and_stored_once_an_hour_for_each_caller()
    {
        var recorder = Recorder();
        foreach (var (minute, caller) in ((int, string)[])[(0, "ann"), (1, "bob"), (59, "ann"), (60, "ann")])
        {
            recorder.AddRecurring(new(recorder.Now.AddMinutes(minute), "db.service", "m1", "forward", caller));
        }

        await recorder.FlushAsync(Cancel);

        Assert.Equal(["ann forward", "bob forward", "ann forward"], Recorded);
        Assert.Equal(4, _machine.Log.Count("Change by"));
    }

    [Fact]
    public async Task Two_machines_that_write_at_the_same_moment_lose_no_change()
    {
        var (slow, fast) = (Recorder(), Recorder());
        Add(slow, "stop");
        Add(fast, "start");
        _machine.Keys.Writing = (_, cancel) =>
        {
            _machine.Keys.Writing = null;
            return fast.FlushAsync(cancel);
        };

        await slow.FlushAsync(Cancel);

        Assert.Equal(["ann@n1 start", "ann@n1 stop"], Recorded.Order());
    }

    private static void Add(ChangeRecorder recorder, string what, string by = "ann@n1") =>
        recorder.Add(new(recorder.Now, "a.service", "", what, by));

    private ChangeRecorder Recorder() => new(_machine.Registry, _machine.Keys, _machine.Layout, _machine.Time, _machine.Log);
}
