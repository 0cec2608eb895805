using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Engine.Data;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Scheduling;

/// <summary>
/// The registry of m1, m2 and m3 at one moment, for tests that ask a rule directly. No engine or agent changes it. A name without a type
/// is a service.
/// </summary>
internal sealed class StillFleet
{
    public StillFleet()
    {
        Writer = new(Store, Paths, new(Store, Paths, Time, NullLogger.Instance));
        string[] ids = ["m1", "m2", "m3"];
        Snapshot = Snapshot with { Machines = Snapshot.Machines.AddRange(ids.ToDictionary(id => id, NewMachine)) };
    }

    /// <summary>A line of <c>[X-Fleet]</c> that a machine must prepare for.</summary>
    public static string Download { get; } = $"Fetch=https://files.invalid/app sha256:{new string('a', 64)}";

    public RegistrySnapshot Snapshot { get; set; } = new() { Layout = RegistryLayout.Native };

    public ClusterState State => ClusterState.Of(Snapshot);

    public SteppedTime Time { get; } = new();

    public DateTimeOffset Now => Time.GetUtcNow();

    public RegistryKeys Paths { get; } = new("/fleet/");

    public FakeKeys Store { get; } = new();

    /// <summary>Its writes show in <see cref="Written"/>, and not in <see cref="Snapshot"/>.</summary>
    public EtcdRegistry Writer { get; }

    public RegistrySnapshot Written => Store.ReadRegistry(Paths);

    public Job this[string unit] => Snapshot.Jobs[UnitName.Mangle(unit)];

    /// <summary>With a machine, the unit runs there, and its data is on record.</summary>
    public Job Add(string unit, string text, string? on = null, TargetState target = TargetState.Launched)
    {
        var job = Job.Planned(UnitName.Mangle(unit), new(UnitText.HashOf(text), text), target);
        Set(job with { TargetMachine = on, LaunchedOn = on });
        if (on is not null)
        {
            Publish(unit, "active", "running");
        }

        return this[unit];
    }

    public void Unload(string unit)
    {
        Set(this[unit] with { TargetState = TargetState.Inactive, TargetMachine = null });
        Unpublish(unit);
    }

    public void Destroy(string unit)
    {
        Unload(unit);
        Snapshot = Snapshot with { Jobs = Snapshot.Jobs.Remove(this[unit].Name) };
    }

    public void Publish(string unit, string activeState, string subState)
    {
        var job = this[unit];
        var state = new PublishedState(job.Name, job.TargetMachine!, new("loaded", activeState, subState), job.Unit.Hash);
        var states = RegistrySnapshot.Sorted<PublishedState>().Add(state.MachineId, state);
        Snapshot = Snapshot with { StatesByUnit = Snapshot.StatesByUnit.SetItem(job.Name, states) };
    }

    public void Unpublish(string unit) => Snapshot = Snapshot with { StatesByUnit = Snapshot.StatesByUnit.Remove(this[unit].Name) };

    public void Change(string id, Func<MachineState, MachineState> change) =>
        Snapshot = Snapshot with { Machines = Snapshot.Machines.SetItem(id, change(Snapshot.Machines[id])) };

    public void Lose(string id) => Snapshot = Snapshot with { Machines = Snapshot.Machines.Remove(id) };

    public void Drain(string id) => Snapshot = Snapshot with { Drains = Snapshot.Drains.Add(id, new(StopLimits.Default)) };

    public void Note(string name, string machineId, SupplyNote note)
    {
        var notes = new Dictionary<string, SupplyNote> { [machineId] = note };
        Snapshot = Snapshot with { SupplyNotes = Snapshot.SupplyNotes.SetItem(name, notes) };
    }

    public void Fail(Preparation order, bool isFinal) =>
        Note(order.Name, order.Machine, new(order.Ticket, "cannot download", isFinal) { HasFailed = true });

    /// <summary>Carries out <c>data use --force</c> on the record.</summary>
    public void Choose(string unit, string? machineId)
    {
        var orders = new DataOrders(State, Now);
        Assert.Null(orders.Use(UnitName.Mangle(unit), machineId, isForced: true, strays: []));
        Snapshot = Snapshot with { Data = orders.After.Data };
    }

    public BackupRecord Keep(BackupRecord record)
    {
        Snapshot = Snapshot with { Backups = Snapshot.Backups.SetItem(record.Unit, record) };
        return record;
    }

    /// <summary>Adds a run that has come to the first step with this action.</summary>
    public BackupRecord Begin(DataRequest request, DataAction at = DataAction.Prepare)
    {
        var (run, refusal) = new DataPlanner(State, Now).Plan(request);
        Assert.True(run is not null, refusal);
        return Keep(new(request.Unit) { Run = run with { Done = Array.FindIndex(run.Steps, step => step.Action == at) } });
    }

    private static MachineState NewMachine(string id) => new()
    {
        Id = id,
        IsNative = true,
        HasRestic = true,
        Memory = 1 << 30,
        Cpus = 1,
        SecretKeyId = "key",
        ContainerEngine = ContainerEngine.Docker,
    };

    private void Set(Job job)
    {
        Snapshot = Snapshot with { Jobs = Snapshot.Jobs.SetItem(job.Name, job) };
        var recording = new DataRecording(State, Now);
        recording.Follow([job.Name]);
        Snapshot = Snapshot with { Data = recording.State.Data };
    }
}
