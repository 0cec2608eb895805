using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet;

// For the rules of the engine: placements with their records of data, runs, and a store for writes.
internal sealed partial class SketchedCluster
{
    /// <summary>A line of <c>[X-Fleet]</c> that a machine must prepare for.</summary>
    public static string Download { get; } = $"Fetch=https://files.invalid/app sha256:{new string('a', 64)}";

    public SteppedTime Time { get; } = new();

    public DateTimeOffset Now => Time.GetUtcNow();

    public RegistryKeys Paths { get; } = new("/fleet/");

    public FakeKeys Store { get; } = new();

    /// <summary>Its writes show in <see cref="Written"/>, and not in <see cref="Registry"/>.</summary>
    public EtcdRegistry Writer => field ??= new(Store, Paths, new(Store, Paths, Time, NullLogger.Instance));

    public RegistrySnapshot Written => Store.ReadRegistry(Paths);

    public Job this[string unit] => Registry.Jobs[UnitName.Mangle(unit)];

    /// <summary>With a machine, the unit runs there, and its data is on record.</summary>
    public Job Add(string unit, string text, string? on = null, TargetState target = TargetState.Launched)
    {
        var job = Unit(unit, text) with { TargetState = target, TargetMachine = on, LaunchedOn = on };
        SetWithData(job);
        if (on is not null)
        {
            Publish(job, "active", "running");
        }

        return job;
    }

    public void Unload(string unit)
    {
        SetWithData(this[unit] with { TargetState = TargetState.Inactive, TargetMachine = null });
        Unpublish(unit);
    }

    public void Destroy(string unit)
    {
        Unload(unit);
        Registry = Registry with { Jobs = Registry.Jobs.Remove(this[unit].Name) };
    }

    public void Unpublish(string unit) => Registry = Registry with { StatesByUnit = Registry.StatesByUnit.Remove(this[unit].Name) };

    public void Drain(string id) => Registry = Registry with { Drains = Registry.Drains.Add(id, new(StopLimits.Default)) };

    public void Note(string name, string machineId, SupplyNote note)
    {
        var notes = new Dictionary<string, SupplyNote> { [machineId] = note };
        Registry = Registry with { SupplyNotes = Registry.SupplyNotes.SetItem(name, notes) };
    }

    public void Fail(Preparation order, bool isFinal) =>
        Note(order.Name, order.Machine, new(order.Ticket, "cannot download", isFinal) { HasFailed = true });

    /// <summary>Carries out <c>data use --force</c> on the record.</summary>
    public void Choose(string unit, string? machineId)
    {
        var orders = new DataOrders(State, Now);
        Assert.Null(orders.Use(UnitName.Mangle(unit), machineId, isForced: true, strays: []));
        Registry = Registry with { Data = orders.After.Data };
    }

    public BackupRecord Keep(BackupRecord record)
    {
        Registry = Registry with { Backups = Registry.Backups.SetItem(record.Unit, record) };
        return record;
    }

    /// <summary>Adds a run that has come to the first step with this action.</summary>
    public BackupRecord Begin(DataRequest request, DataAction at = DataAction.Prepare)
    {
        var (run, refusal) = new DataPlanner(State, Now).Plan(request);
        Assert.True(run is not null, refusal);
        return Keep(new(request.Unit) { Run = run with { Done = Array.FindIndex(run.Steps, step => step.Action == at) } });
    }

    private void SetWithData(Job job)
    {
        Set(job);
        var recording = new DataRecording(State, Now);
        recording.Follow([job.Name]);
        Registry = Registry with { Data = recording.State.Data };
    }
}
