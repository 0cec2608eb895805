using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;

namespace Coreutil.Tests.Fleet.Overview;

// docs/reference/states.md has the rules for events.
public sealed class EventTests : IAsyncLifetime
{
    private readonly FakeMachine _machine = new();
    private string _leader = "m1";

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _machine.Run(_machine.Mirror.RunAsync);
        Assert.True(await _machine.Registry.WaitUntilLiveAsync(TimeSpan.FromDays(1), Cancel));
        await _machine.Registry.NameRegistryAsync("one", TimeSpan.Zero, Cancel);
        await ReadAsync();
    }

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task Only_the_leader_records_and_the_next_one_continues_the_list()
    {
        var (first, second) = (Recorder("m1"), Recorder("m2"));
        await first.RecordAsync(Cancel);
        await SubmitAsync("a.service");
        await first.RecordAsync(Cancel);
        await ReadAsync();
        _leader = "m2";
        await second.RecordAsync(Cancel);
        await SubmitAsync("b.service");
        await second.RecordAsync(Cancel);
        await SubmitAsync("c.service");
        await first.RecordAsync(Cancel);

        Assert.Equal(["b.service submitted", "m2 leads the cluster", "a.service submitted", "m1 leads the cluster"], await ReadAsync());
    }

    [Fact]
    public async Task An_idle_cluster_causes_no_write_and_failed_writes_lose_no_event()
    {
        var recorder = Recorder("m1");
        await recorder.RecordAsync(Cancel);
        await ReadAsync();
        _machine.Keys.WriteFailure = new EtcdUnavailableException(["refused"]);
        await recorder.RecordAsync(Cancel);
        foreach (string name in (string[])["a.service", "b.service"])
        {
            _machine.Keys.WriteFailure = null;
            await SubmitAsync(name);
            _machine.Keys.WriteFailure = new EtcdUnavailableException(["refused"]);
            await Assert.ThrowsAsync<EtcdUnavailableException>(() => recorder.RecordAsync(Cancel));
        }

        _machine.Keys.WriteFailure = null;
        await recorder.RecordAsync(Cancel);

        Assert.Equal(["a.service submitted", "b.service submitted", "m1 leads the cluster"], await ReadAsync());
    }

    [Fact]
    public async Task New_events_replace_the_oldest_ones()
    {
        var recorder = Recorder("m1");
        for (int number = 0; number < 70; number++)
        {
            await SubmitAsync($"{number}.service");
            await recorder.RecordAsync(Cancel);
        }

        Assert.Equal(Enumerable.Range(20, EventRecorder.Slots).Reverse().Select(number => $"{number}.service submitted"), await ReadAsync());
    }

    [Theory]
    [InlineData("{")]
    [InlineData("null")]
    [InlineData("""{"number":1}""")]
    [InlineData("""{"number":1,"events":null}""")]
    [InlineData("""{"number":1,"events":[null]}""")]
    [InlineData("""{"number":1,"events":[{"time":"2026-01-01T00:00:00Z","unit":null,"machine":"","text":""}]}""")]
    public async Task An_invalid_key_is_ignored(string value)
    {
        await _machine.Keys.SetAsync(_machine.Layout.Events(1), value, new(), Cancel);

        Assert.Empty(await ReadAsync());
    }

    [Fact]
    public void A_unit_that_crashes_a_thousand_times_causes_ten_events()
    {
        var steps = Enumerable.Range(0, 2000).Select(step => new ClusterOverview([], [new("a.service", "m1", true, step % 2 == 0 ? "running" : "restarting", (step + 1) / 2, "")], [])).ToArray();

        Assert.Equal(10, steps.Zip(steps.Skip(1), (before, after) => ClusterEvents.Between(before, after, default).Length).Sum());
    }

    [Fact]
    public void A_large_change_is_counted_and_its_failures_are_named()
    {
        var after = new ClusterOverview([], [.. Enumerable.Range(0, 1000).Select(number => new UnitRow($"{number}.service", "m1", true, number == 900 ? "failed" : "running", 0, ""))], []);

        var events = ClusterEvents.Between(new([], [], []), after, default);

        Assert.Equal((20, "900.service", "981 more changes"), (events.Length, events[0].Unit, events[^1].Text));
    }

    private EventRecorder Recorder(string id) => new(_machine.Registry, _machine.Keys, _machine.Layout, () => _leader == id, id, _machine.Time, _machine.Log);

    private Task SubmitAsync(string name) => _machine.Registry.CreateJobAsync(name, FakeMachine.Unit, TargetState.Inactive, Cancel);

    private async Task<string[]> ReadAsync()
    {
        var mark = await _machine.Keys.SetAsync($"{_machine.Layout.Root}/mark", "", new(), Cancel);
        await _machine.Registry.WaitForIndexAsync(mark.Node.ModifiedIndex, TimeSpan.FromDays(1), Cancel).Soon();
        return [.. ClusterEvents.Recent(_machine.Registry.Snapshot).Select(happened => $"{happened.Unit}{happened.Machine} {happened.Text}")];
    }
}
