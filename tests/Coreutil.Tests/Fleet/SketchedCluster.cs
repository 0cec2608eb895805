using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet;

/// <summary>
/// A registry that a test writes by hand, to ask a rule about one state. Nothing runs. It begins with the machines m1, m2 and m3, each
/// with the metadata <c>name=ID</c>. A name without a type is a service.
/// </summary>
internal sealed partial class SketchedCluster
{
    private ulong _index;

    public SketchedCluster()
    {
        foreach (string id in (string[])["m1", "m2", "m3"])
        {
            var machine = Fleets.Machine(id, $"name={id}") with { SecretKeyId = "k" };
            Set(machine with { IsNative = true, Memory = 1 << 30, HasRestic = true, ContainerEngine = ContainerEngine.Docker });
        }
    }

    public static DeployPace Pace { get; } = new(Batch: 1, MaxUnavailable: 1, TimeSpan.Zero, TimeSpan.FromMinutes(1));

    public RegistrySnapshot Registry { get; set; } = new() { Layout = RegistryLayout.Native };

    public ClusterState State => ClusterState.Of(Registry);

    /// <summary>It has no store, so it serves reads, dry runs and refusals.</summary>
    public RegistryOperations Operations => new(null!, _ => Task.FromResult(Registry), new SteppedTime());

    /// <summary>Returns the text that fleetctl stores for a <c>.container</c> file.</summary>
    public static string Container(string lines, string demands = "") =>
        $"[X-Fleet-Container]\nImage=images.invalid/any\n{lines}\n[X-Fleet]\n{demands}\n";

    public static Job Unit(string name, string text, string? app = null)
    {
        string stored = new UnitFile(UnitText.Read(text)).Serialise();
        return Job.Planned(UnitName.Mangle(name), new(UnitText.HashOf(stored), stored), TargetState.Launched) with { App = app };
    }

    public static DeployRequest DryRun(params (string Unit, string Text)[] files) =>
        new([.. files.Select(file => new DeployFile(UnitName.Mangle(file.Unit), file.Text))], Pace, IsDryRun: true);

    /// <summary>Adds a launched unit that is active on the machine.</summary>
    public Job Run(string name, string text, string on = "m1", string? app = null)
    {
        var job = Set(Unit(name, text, app) with { TargetMachine = on, LaunchedOn = on, CreatedIndex = ++_index });
        Publish(job, "active", "running");
        return job;
    }

    /// <summary>Adds a unit without a machine.</summary>
    public Job Submit(string name, string text, string? app = null) =>
        Set(Unit(name, text, app) with { TargetState = TargetState.Inactive, CreatedIndex = ++_index });

    public void Stop(Job job)
    {
        Set(job with { TargetState = TargetState.Loaded, LaunchedOn = null, StopId = "stop", StopIndex = ++_index });
        Publish(job, "inactive", "dead");
    }

    public void Fail(Job job, string? on = null) => Set(Publish(job, "failed", "failed", on) with { Start = StartResult.Failed });

    public PublishedState Publish(Job job, string active, string sub, string? on = null) =>
        Set(new PublishedState(job.Name, on ?? job.TargetMachine!, new("loaded", active, sub), job.Unit.Hash));

    public Job Set(Job job)
    {
        Registry = Registry with
        {
            Jobs = Registry.Jobs.SetItem(job.Name, job),
            UnitFiles = Registry.UnitFiles.SetItem(job.Unit.Hash, RegistryJson.WriteUnit(job.Unit)),
        };
        return job;
    }

    public PublishedState Set(PublishedState state)
    {
        var states = Registry.StatesByUnit.GetValueOrDefault(state.UnitName, RegistrySnapshot.Sorted<PublishedState>());
        Registry = Registry with { StatesByUnit = Registry.StatesByUnit.SetItem(state.UnitName, states.SetItem(state.MachineId, state)) };
        return state;
    }

    public void Set(MachineState machine) => Registry = Registry with { Machines = Registry.Machines.SetItem(machine.Id, machine) };

    public Deployment Set(Deployment deployment)
    {
        Registry = Registry with { Deployments = Registry.Deployments.SetItem(deployment.Number, deployment) };
        return deployment;
    }

    /// <param name="ids">The machines, divided by blanks.</param>
    public void ChangeMachines(string ids, Func<MachineState, MachineState> change) =>
        Array.ForEach(ids.Split(' '), id => Set(change(Registry.Machines[id])));

    /// <summary>Changes a machine, and filters its states as a snapshot of the store does.</summary>
    public void ChangeWithStates(string id, Func<MachineState, MachineState> change)
    {
        ChangeMachines(id, change);
        foreach (var state in Registry.States.Where(state => state.MachineId == id))
        {
            Set(StaleStates.Filter(state, Registry.Machines[id]));
        }
    }

    public void Stall(string id, bool hidesStates = true) => ChangeWithStates(id, machine => machine with
    {
        Vitals = machine.Vitals with { Stalls = ["its part hangs"], HasStaleStates = hidesStates },
    });

    /// <summary>Adds a healthy instance with <c>Port=</c>, whose endpoint is <c>MACHINE:PORT</c>.</summary>
    public PublishedState Serve(string name, string on, int port, string demands = "")
    {
        var job = Run(name, $"[X-Fleet]\nPort={port}\n{demands}\n", on);
        return Set(Publish(job, "active", "running") with { Endpoint = $"{on}:{port}" });
    }

    public void Lose(string machineId) => Registry = Registry with { Machines = Registry.Machines.Remove(machineId) };

    /// <summary>Stores versions of a secret. The first one is current.</summary>
    public void SetSecret(string name, params string[] versions)
    {
        var secret = new StoredSecret(new(name, versions[0]), versions.ToDictionary(id => id, _ => DateTimeOffset.UnixEpoch));
        Registry = Registry with { Secrets = Registry.Secrets.SetItem(name, secret) };
    }

    /// <summary>Records that a unit has had data such as <c>state:db</c> on m1.</summary>
    public void RecordUse(string data, string unit, string? app = null, string? sharesWith = null)
    {
        var use = new DataUse("m1", UnitName.Mangle(unit), DataStanding.Current, DataRole.Owner, DateTimeOffset.UnixEpoch, App: app);
        RecordUse(data, use with { SharesWith = sharesWith });
    }

    public void RecordUse(string data, DataUse use)
    {
        var place = DataPlace.Parse(data);
        var earlier = Registry.Data.Find(place)?.Uses ?? [];
        var record = new DataRecord(place.Kind, place.Name, earlier.Add(use)) { Owner = DataRecord.FindOwner(earlier.Add(use)) };
        Registry = Registry with { Data = Registry.Data.With(place, record) };
    }

    /// <summary>Adds a deployment whose steps are its present batch.</summary>
    public Deployment AddDeployment(OperationPhase phase, params DeployStep[] steps)
    {
        var plan = new DeployPlan(DateTimeOffset.UnixEpoch, Pace, [.. steps], KnownIndex: _index);
        return Set(new Deployment(Registry.Deployments.Count + 1, plan, new(phase, Applied: steps.Length, Checked: 0)));
    }

    /// <summary>Stores the results of the finished deployments, as the engine does.</summary>
    public void RecordResults() => Registry = Registry with { Apps = AppRecords.Of(Registry) };

    public Verdict Judge(ProposalKind kind, params Job[] changed) =>
        AdmissionRules.Judge(new(Registry, changed) { Kind = kind, App = changed[0].App });

    /// <summary>Judges a deployment that renames a unit.</summary>
    public Verdict JudgeRename(string old, Job renamed) => AdmissionRules.Judge(new(Registry, [renamed])
    {
        Kind = ProposalKind.Deployment,
        App = renamed.App,
        Removed = [UnitName.Mangle(old)],
        Renamed = new Dictionary<string, string> { [renamed.Name] = UnitName.Mangle(old) },
    });

    public async Task<DeployPlan> PlanAsync(DeployRequest request) => (await Operations.DeployAsync(request, CancellationToken.None)).Plan;

    public async Task<string> RefusalOfAsync(DeployRequest request) =>
        (await Assert.ThrowsAsync<FleetApiException>(() => PlanAsync(request))).Message;
}
