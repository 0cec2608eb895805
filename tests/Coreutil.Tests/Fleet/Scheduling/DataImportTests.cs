using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Migrations.Data;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Scheduling;

// docs/reference/data.md, "The record": what an upgrade makes of the notes of 0.4.0.
public sealed class DataImportTests
{
    private const string Earlier = "2025-01-01T00:00:00Z";
    private const string Later = "2025-02-01T00:00:00Z";
    private readonly SketchedCluster _fleet = new();

    [Theory]
    [InlineData("db@2.service", "Current")]
    [InlineData("db@1.service", "Older")]
    public void A_later_volume_outdates_that_of_the_same_instance_but_not_that_of_a_sibling(string laterUnit, string standing)
    {
        Note("m1", Earlier, "data", "db@1.service");
        Note("m2", Later, "data", laterUnit);

        Assert.Equal([$"m1/db@1.service/{standing}", $"m2/{laterUnit}/Current"], ImportVolumes());
    }

    [Theory]
    [InlineData(Later, "m1/db.service/Current")]
    [InlineData(Earlier, "m1//Current")]
    public void A_volume_belongs_to_the_only_unit_with_its_time(string timeOfOther, string use)
    {
        Note("m1", Earlier, "data", "db.service");
        Note("m1", timeOfOther, "app.service");

        Assert.Equal([use], ImportVolumes());
    }

    [Theory]
    [InlineData("../data", Earlier)]
    [InlineData("data", "yesterday")]
    public void A_damaged_note_is_ignored(string name, string time)
    {
        Note("m1", time, name);

        Assert.Empty(ImportVolumes());
    }

    [Fact]
    public void Of_several_units_with_its_time_a_volume_belongs_to_the_one_that_names_it()
    {
        _fleet.Submit("app", Container("Volume=other:/d"));
        _fleet.Submit("db", Container("Volume=data:/d"));
        Note("m1", Earlier, "data", "app.service", "db.service");

        Assert.Equal(["m1/db.service/Current"], ImportVolumes());
    }

    [Fact]
    public void Services_that_are_kept_apart_each_keep_their_volume()
    {
        _fleet.Submit("a", Container("Volume=data:/d", "Conflicts=b.service"));
        _fleet.Submit("b", Container("Volume=data:/d"));
        Note("m1", Earlier, "data", "a.service");
        Note("m2", Later, "data", "b.service");

        Assert.Equal(["m1/a.service/Current", "m2/b.service/Current"], ImportVolumes());
    }

    [Fact]
    public void A_machine_is_marked_with_its_latest_note_so_that_no_forgotten_copy_returns()
    {
        Note("m1", Earlier, "a");
        Note("m1", Later, "b");

        Assert.Equal([new("m1", Later)], DataImport.AddTo(new(_fleet.State, _fleet.Now), _fleet.Registry.DataMarks));
    }

    private void Note(string machineId, string time, params string[] names) => _fleet.ChangeMachines(
        machineId, machine => machine with { DataOf = machine.DataOf.AddRange(names.ToDictionary(name => name, _ => time)) });

    private string[] ImportVolumes()
    {
        var recording = new DataRecording(_fleet.State, _fleet.Now);
        DataImport.AddTo(recording, _fleet.Registry.DataMarks);
        var volumes = recording.State.Data.Records.Where(record => record.Kind == DataKind.Volume);
        return [.. volumes.SelectMany(record => record.Uses).Select(use => $"{use.Machine}/{use.Unit}/{use.Standing}")];
    }
}
