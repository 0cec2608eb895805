using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data.md, "The record": what the engine does until its writes have succeeded.
public sealed class DataRecorderTests
{
    private readonly SketchedCluster _fleet = new();
    private readonly DataRecorder _recorder;

    public DataRecorderTests()
    {
        _recorder = new(new(_fleet.Writer, _ => Task.CompletedTask, new(), NullLogger.Instance), _fleet.Time);
        _fleet.ChangeMachines("m2", machine => machine with { DataOf = machine.DataOf.Add("data", "2025-01-01T00:00:00Z") });
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_notes_of_an_older_release_are_imported_when_the_registry_has_settled()
    {
        var planner = new Planner(_fleet.Registry);

        Assert.True(await _recorder.CatchUpAsync(planner, _fleet.State with { IsSettling = true }, Cancel));
        Assert.False(await _recorder.CatchUpAsync(planner, _fleet.State, Cancel));

        Assert.Single(_fleet.Written.Data.Records);
        Assert.Single(_fleet.Written.DataMarks);
    }

    [Fact]
    public async Task A_note_whose_record_the_store_refuses_does_not_count_as_read()
    {
        _fleet.RecordUse("volume:data", "old");

        await _recorder.CatchUpAsync(new(_fleet.Registry), _fleet.State, Cancel);

        Assert.Empty(_fleet.Written.DataMarks);
    }

    [Theory]
    [InlineData("Sticky=true")]
    [InlineData("Sticky=strict")]
    public async Task A_placement_that_is_refused_or_barred_is_held_back_in_each_pass(string demands)
    {
        _fleet.RecordUse("state:db", "old");
        _fleet.Run("db", Service(demands), on: "m3");
        var planner = new Planner(_fleet.Registry);

        Assert.Null(await _recorder.RecordAsync(planner, _fleet.State, [], Cancel));
        Assert.Null(await _recorder.RecordAsync(planner, _fleet.State, [], Cancel));
    }
}
