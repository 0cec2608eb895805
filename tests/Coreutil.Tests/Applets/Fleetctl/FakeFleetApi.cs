using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Applets.Fleetctl.Operations;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Applets.Fleetctl;

/// <summary>A cluster of one machine in memory. Units reach their desired state at once, unless the test keeps them stuck.</summary>
internal sealed class FakeFleetApi : IFleetApi, IInspectionApi
{
    public const string MachineId = "c9f1a2b3c4d5e6f7a8b9c0d1e2f30415";

    private readonly SortedDictionary<string, UnitEntry> _units = new(StringComparer.Ordinal);

    public HashSet<string> Stuck { get; } = [];

    public string ActiveState { get; set; } = "active";

    /// <summary>If set, each read of a unit's active state calls this function.</summary>
    public Func<UnitEntry, string>? FindActiveState { get; set; }

    /// <summary>Returns the obstacle on the machine. Each request for reasons calls it.</summary>
    public Func<string> FindObstacle { get; set; } = () => "local Machine metadata insufficient: disk=tape is required";

    /// <summary>The number of requests for reasons.</summary>
    public int Explanations { get; private set; }

    public IReadOnlyDictionary<string, UnitEntry> Units => _units;

    public void Add(string name, string desiredState, string text) =>
        _units[name] = Entry(name, desiredState, ((UnitFileResult.Parsed)UnitFileParser.Parse(text)).File.Options);

    public IOperationsApi Operations { get; set; } = new ScriptedOperations();

    public IQueueApi Queue { get; } = NewQueue();

    public IFilesApi? Files { get; init; }

    public IDataApi Data { get; } = new RegistryData(null!, _ => Task.FromResult(RegistrySnapshot.Empty), TimeProvider.System);

    public ISecretsApi Secrets => throw new NotSupportedException("tests of secrets use a real registry");

    public Task<ImmutableArray<MachineEntry>> ListMachinesAsync(CancellationToken cancel) => Task.FromResult<ImmutableArray<MachineEntry>>(
    [
        new(MachineId, "192.0.2.7", MachineState.NoMetadata.Add("disk", "ssd").Add("region", "eu")) { Name = HostName },
        .. OtherMachines,
    ]);

    public string HostName { get; set; } = "";

    public List<MachineEntry> OtherMachines { get; } = [];

    public Task<ImmutableArray<UnitEntry>> ListUnitsAsync(CancellationToken cancel) => Task.FromResult<ImmutableArray<UnitEntry>>([.. _units.Values]);

    public Task<ImmutableArray<UnitStateEntry>> ListStatesAsync(CancellationToken cancel) => Task.FromResult<ImmutableArray<UnitStateEntry>>(
        [.. _units.Values.Where(unit => unit.MachineId is not null).Select(unit => (unit.Name, State: FindActiveState?.Invoke(unit) ?? (unit.DesiredState == "launched" ? ActiveState : "inactive"))).Select(unit => new UnitStateEntry(
            unit.Name, MachineId, "5a2686c5a2686c5a2686c5a2686c5a2686c5a268", "loaded", unit.State, unit.State == "active" ? "running" : unit.State)), .. Lost]);

    public async Task<ImmutableArray<UnitStateEntry>> FindStatesAsync(string name, CancellationToken cancel) => [.. (await ListStatesAsync(cancel)).Where(state => state.Name == name)];

    /// <summary>Each request for a unit waits for this function.</summary>
    public Func<Task> BeforeFinding { get; set; } = () => Task.CompletedTask;

    public async Task<UnitEntry?> FindUnitAsync(string name, CancellationToken cancel)
    {
        await BeforeFinding();
        return _units.GetValueOrDefault(name);
    }

    /// <summary>The writes, as <c>a.service launched</c>.</summary>
    public List<string> Written { get; } = [];

    /// <summary>Called before each write, with the text that is added to <see cref="Written"/>.</summary>
    public Action<string>? OnWriting { get; set; }

    public Task PutUnitAsync(string name, string desiredState, ImmutableArray<UnitOption>? options, CancellationToken cancel)
    {
        OnWriting?.Invoke($"{name} {desiredState}");
        Written.Add($"{name} {desiredState}");
        _units[name] = Entry(name, desiredState, options ?? _units[name].Options);
        return Task.CompletedTask;
    }

    public Task<bool> StopLoadedAsync(string name, CancellationToken cancel) => Task.FromResult(false);

    public Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel) => Task.FromResult(new Verdict());

    public Task<bool> DeleteUnitAsync(string name, CancellationToken cancel) => Task.FromResult(_units.Remove(name));

    /// <summary>False simulates upstream fleetd, which lacks coreutil's additions to the API.</summary>
    public bool HasAdditions { get; set; } = true;

    /// <summary>If set, the status of each active unit.</summary>
    public string? Status { get; set; }

    public List<string> Restarted { get; } = [];

    public Task<(string Text, int ExitCode)?> ReadStatusAsync(string name, string machineId, CancellationToken cancel) =>
        Task.FromResult<(string, int)?>(
            !HasAdditions ? null : ActiveState == "active" ? (Status ?? $"{name} runs\n", 0) : ($"{name} is dead\n", 3));

    /// <summary>If set, this function gives the journal of a unit on a machine.</summary>
    public Func<string, JournalQuery, IAsyncEnumerable<string>?>? OpenJournal { get; set; }

    public Task<IAsyncEnumerable<string>?> OpenJournalAsync(string name, string machineId, JournalQuery query, CancellationToken cancel) =>
        Task.FromResult(OpenJournal is { } open ? open($"{name} {machineId}", query) : HasAdditions ? ReadLinesAsync(name, query.Lines) : null);

    public Dictionary<string, Departure> Departures { get; } = [];

    public Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel) => Task.FromResult<ForcedStop[]>([]);

    public List<FormerMachine> FormerMachines { get; } = [];

    public Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel) => Task.FromResult(FormerMachines.ToArray());

    public Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel) =>
        Task.FromResult(Departures.GetValueOrDefault(name));

    public Task<bool> RestartOnAsync(string name, string machineId, CancellationToken cancel)
    {
        Restarted.Add($"{name}@{machineId}");
        return Task.FromResult(HasAdditions);
    }

    public Task<PlacementReport?> ExplainAsync(string name, CancellationToken cancel)
    {
        Explanations++;
        return Task.FromResult(HasAdditions ? new PlacementReport(name, null, "no machine fits", [new(MachineId, FindObstacle(), 3)]) : null);
    }

    /// <summary>States of units on machines that are lost.</summary>
    public List<UnitStateEntry> Lost { get; } = [];

    public Task<Availability?> ReadAvailabilityAsync(CancellationToken cancel) => Task.FromResult(Availability);

    public Availability? Availability { get; set; }

    public ClusterOverview? Overview { get; set; }

    public Task<ClusterOverview?> ReadOverviewAsync(CancellationToken cancel) => Task.FromResult(Overview);

    public AbsenceReport Absences { get; set; } = new([], []);

    public Task<AbsenceReport?> FindAbsencesAsync(CancellationToken cancel) => Task.FromResult(HasAdditions ? Absences : null);

    public Task<bool> AdoptRegistryAsync(CancellationToken cancel) => Task.FromResult(HasAdditions);

    public Task<bool> ForgetMachineAsync(string machineId, CancellationToken cancel) => Task.FromResult(HasAdditions);

    public List<MachineUsage> Usages { get; } = [];

    public Task<MachineUsage[]> MeasureAsync(IReadOnlyCollection<string> machineIds, CancellationToken cancel) =>
        Task.FromResult<MachineUsage[]>([.. Usages.Where(usage => machineIds.Contains(usage.Id))]);

    /// <summary>Opens the channel of exec or forward to <c>UNIT</c>, or to <c>UNIT as USER</c>.</summary>
    public Func<string, ExecChannel> OpenChannel { get; set; } = _ => throw new NotSupportedException("the test has no channel");

    public Task<ExecChannel> OpenExecAsync(string name, string machineId, string? user, CancellationToken cancel) =>
        Task.FromResult(OpenChannel(user is null ? name : $"{name} as {user}"));

    public Task<ExecChannel> OpenPortAsync(string name, string machineId, CancellationToken cancel) => Task.FromResult(OpenChannel(name));

    private static CommandQueue NewQueue()
    {
        var (keys, paths) = (new FakeKeys(), new RegistryKeys("/fleet/"));
        var registry = new EtcdRegistry(keys, paths, new(keys, paths, TimeProvider.System, NullLogger.Instance));
        return new(registry, _ => Task.FromResult(keys.ReadRegistry(paths)), TimeProvider.System, new(TicketId: "own"));
    }

    private static async IAsyncEnumerable<string> ReadLinesAsync(string name, int lines)
    {
        for (int line = 1; line <= lines; line++)
        {
            await Task.Yield();
            yield return $"{name} says {line}";
        }
    }

    private UnitEntry Entry(string name, string desiredState, ImmutableArray<UnitOption> options)
    {
        string state = Stuck.Contains(name) ? "inactive" : desiredState;
        return new(name, state, desiredState, state == "inactive" ? null : MachineId, options);
    }
}
