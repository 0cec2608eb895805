using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Stalls;
using Coreutil.Tests.Shared.Fleet;

namespace Coreutil.Tests.Fleet.Stalls;

// docs/reference/faults.md, "A stalled machine"
public sealed class StallWatchTests : IDisposable
{
    private const string LoopStall = "the loop of its fleetd that works makes no progress";
    private const string ManagerStall = "its unit manager does not answer";
    private readonly string _directory = Directory.CreateTempSubdirectory("stall").FullName;
    private readonly SteppedTime _time = new();
    private readonly LoopProgress _loop = new();
    private readonly List<WatchedPart> _parts = [];
    private readonly MemoryUnitManager _manager;
    private readonly MachineTrials _trials;
    private readonly StallWatch _watch;
    private bool _hasStore = true;
    private bool _isEngineHung;

    public StallWatchTests()
    {
        _manager = new(_time);
        _trials = new(_directory, _manager, _time) { IsEngineHungAsync = _ => Task.FromResult(_isEngineHung) };
        _parts.AddRange([WatchedPart.VitalLoop(_loop, "works"), .. _trials.Parts]);
        _watch = new(_parts, () => _hasStore, _time, new RecordedLog());
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private MachineVitals Vitals => _watch.Complete(MachineVitals.None);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_pass_stalls_after_a_minute_without_progress_and_a_resting_loop_never_does()
    {
        Assert.Empty(Pass(seconds: 600));

        using (_loop.BeginPass())
        {
            Assert.Empty(Pass(seconds: 60));
            _loop.Stamp();
            Assert.Empty(Pass(seconds: 60));
            Assert.Equal([LoopStall], Pass(seconds: 5));
            Assert.False(Vitals.HasStaleStates);
        }

        Assert.Empty(Pass(seconds: 5));
        _loop.Stamp();
        Assert.Empty(Pass(seconds: 600));
    }

    [Fact]
    public void Only_the_beginning_and_the_end_of_a_stall_cost_a_heartbeat()
    {
        _loop.Begin();
        Assert.Equal(1, Enumerable.Range(0, 100).Count(_ => _watch.Look()));

        _loop.End();
        Assert.Equal(1, Enumerable.Range(0, 100).Count(_ => _watch.Look()));
    }

    [Fact]
    public void A_lost_quorum_stalls_only_a_loop_that_does_not_wait_for_it()
    {
        _hasStore = false;
        _loop.Begin();
        Assert.Empty(Pass(seconds: 600));
        Assert.False(_watch.IsHung);

        _parts[0] = _parts[0] with { WorksWithoutStore = true };
        Assert.Equal([LoopStall], Pass(seconds: 65));
    }

    [Fact]
    public async Task A_manager_that_keeps_failing_hides_the_states_until_its_next_answer()
    {
        _manager.OnReadingStates = () => throw new TimeoutException("no answer");
        await _trials.TryManagerAsync(Cancel);
        Assert.Empty(Pass(seconds: 30));

        await _trials.TryManagerAsync(Cancel);
        Assert.Equal([ManagerStall], Pass(seconds: 5));
        Assert.True(Vitals.HasStaleStates);

        _manager.OnReadingStates = null;
        await _trials.TryManagerAsync(Cancel);
        Assert.Empty(Pass(seconds: 5));
        Assert.False(Vitals.HasStaleStates);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_hung_container_engine_stalls_the_machine_until_its_next_answer_and_restarts_nothing(bool hasStore)
    {
        (_isEngineHung, _hasStore) = (true, hasStore);
        await _trials.TryEngineAsync(Cancel);
        Assert.Empty(Pass(seconds: 60));

        await _trials.TryEngineAsync(Cancel);
        Assert.Equal(["its container engine does not answer"], Pass(seconds: 5));
        Pass(seconds: 600);
        Assert.False(_watch.IsHung || Vitals.HasStaleStates);

        _isEngineHung = false;
        await _trials.TryEngineAsync(Cancel);
        Assert.Empty(Pass(seconds: 5));
    }

    [Fact]
    public async Task A_disk_that_refuses_the_write_is_named_with_its_error_and_leaves_the_states_true()
    {
        await _trials.TryDiskAsync(Cancel);
        Assert.Empty(Pass(seconds: 60));
        Assert.Empty(Directory.GetFileSystemEntries(_directory));

        Directory.Delete(_directory);
        await _trials.TryDiskAsync(Cancel);
        Assert.StartsWith($"its disk refuses a write to {_directory}: ", Assert.Single(Pass(seconds: 35)), StringComparison.Ordinal);
        Assert.False(Vitals.HasStaleStates);

        Directory.CreateDirectory(_directory);
        await _trials.TryDiskAsync(Cancel);
        Assert.Empty(Pass(seconds: 5));
    }

    [Fact]
    public async Task Only_a_vital_loop_that_nothing_else_explains_is_worth_a_restart()
    {
        _loop.Begin();
        Pass(seconds: 180);
        Assert.False(_watch.IsHung);
        Pass(seconds: 5);
        Assert.True(_watch.IsHung);

        _manager.OnReadingStates = () => throw new TimeoutException("no answer");
        await _trials.TryManagerAsync(Cancel);
        Assert.Equal([ManagerStall], Pass(seconds: 35));
        Assert.False(_watch.IsHung);

        _parts.Clear();
        _parts.Add(WatchedPart.Loop(_loop, "works"));
        Assert.Equal([LoopStall], Pass(seconds: 5));
        Assert.False(_watch.IsHung);
    }

    private string[] Pass(int seconds)
    {
        for (var left = TimeSpan.FromSeconds(seconds); left > TimeSpan.Zero; left -= StallWatch.Interval)
        {
            _watch.Look();
        }

        return Vitals.Stalls;
    }
}
