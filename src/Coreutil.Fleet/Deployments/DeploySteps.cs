using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>Plans the steps that give the cluster new unit files. It refuses a change that cannot work, before any unit is stopped.</summary>
public static class DeploySteps
{
    /// <summary>
    /// Returns the steps in their order. New units come first, because the others may need them. Then follows one service after the other, with its unhealthy
    /// instances first. Templates come last, so that no new instance gets an untested file.
    /// </summary>
    /// <param name="state">The cluster.</param>
    /// <param name="files">The new files by unit name. A template stands for each of its instances that has no file of its own.</param>
    /// <param name="isRollback">A template stands only for the instances that have its present file.</param>
    public static (ImmutableArray<DeployStep> Steps, string? Refusal) Plan(ClusterState state, IReadOnlyDictionary<string, StoredUnit> files, bool isRollback)
    {
        var board = new Board(state);
        var steps = new List<DeployStep>();
        var jobs = state.Jobs.ToBuilder();
        var instances = state.Jobs.Values.Where(job => files.ContainsKey(ServiceOf(job.Name)) && (!isRollback || job.Unit == state.Jobs.GetValueOrDefault(ServiceOf(job.Name))?.Unit));
        foreach (string name in files.Keys.Union(instances.Select(job => job.Name)).Order(StringComparer.Ordinal))
        {
            var file = files.GetValueOrDefault(name) ?? files[ServiceOf(name)];
            var old = state.Jobs.GetValueOrDefault(name);
            var changed = jobs[name] = (old ?? NewJob(name, file)) with
            {
                Unit = file,
                Exceptions = JobVersion.NoExceptions,
                Requirements = UnitText.ReadRequirements(name, UnitText.Read(file.Text)),
            };
            if ((changed.Requirements.FindContradiction() ?? WhyImpossible(old, changed, state)) is { } refusal)
            {
                return ([], $"{name}: {refusal}");
            }

            steps.AddRange(old is null ? [new(name, file.Hash, [], changed.TargetState, RunsOnce(changed))]
                : old.Version == changed.Version || (isRollback && RunsOnce(old) && !files.ContainsKey(name)) ? []
                : Replace(old, changed, state, board));
        }

        if (Forecast.FindLoss(state, state with { Jobs = jobs.ToImmutable() }) is { } loss)
        {
            return ([], loss);
        }

        return (
        [
            .. steps.OrderBy(step => step.Target == TargetState.Inactive ? 2 : step.From is null ? 0 : 1)
                .ThenBy(step => ServiceOf(step.Unit), StringComparer.Ordinal).ThenBy(step => step.Machine is null).ThenBy(step => step.Healthy.Contains(step.Unit)),
        ], null);

        // A service with a timer, socket or path of the same name is only loaded, because that unit starts it.
        Job NewJob(string name, StoredUnit file) => new()
        {
            Name = name,
            Unit = file,
            CreatedIndex = ulong.MaxValue,
            TargetState = UnitName.IsTemplate(name) ? TargetState.Inactive
                : Dependents.TriggersOf(name).Any(other => jobs.ContainsKey(other) || files.ContainsKey(other)) ? TargetState.Loaded
                : TargetState.Launched,
        };
    }

    /// <summary>Returns the template of an instance, and the name of any other unit.</summary>
    public static string ServiceOf(string unit) => UnitName.Template(unit) ?? unit;

    private static IEnumerable<DeployStep> Replace(Job old, Job changed, ClusterState state, Board board)
    {
        var step = new DeployStep(old.Name, changed.Unit.Hash, [], old.TargetState, RunsOnce(old), old.Unit.Hash);
        foreach (string id in old.IsGlobal ? board.MachinesOf(old) : [])
        {
            if (old.Version.On(id) != changed.Unit.Hash && Placement.FindMismatch(changed, state.Machines[id], []) is null)
            {
                yield return step with { Healthy = FindHealthy(id), From = old.Version.On(id), Machine = id };
            }
        }

        yield return step with { Healthy = old.TargetMachine is { } machineId ? FindHealthy(machineId) : [] };

        ImmutableArray<string> FindHealthy(string id) =>
        [
            .. board.GroupOf(old, id).Select(job => job.Name).Union(Dependents.Of(old.Name, board.UnitsOn(id).Select(job => (job.Name, job.Requirements.Needs))))
                .Where(name => Readiness.FindTrouble(state, state.Jobs[name], id) is null),
        ];
    }

    private static bool RunsOnce(Job job) => job is { TargetState: TargetState.Launched, Requirements.IsOneTime: true };

    private static string? WhyImpossible(Job? old, Job changed, ClusterState state) =>
        old is null or { TargetState: TargetState.Inactive } ? null
        : old.IsGlobal != changed.IsGlobal ? "a deployment cannot change Global=: unload the unit first"
        : old.Version == changed.Version && RunsOnce(old) && state.HoldersOf(old.Name).Any(id => Readiness.FindFailure(state, old, id) is not null)
            ? "the command has failed with this file: change the file, or run it again with 'fleetctl restart'"
        : old.Version != changed.Version && FindHolder(old, state) is { } service
            ? $"systemd starts no socket while its service runs: first deploy {service.Name} with Requires={old.Name}"
        : null;

    /// <summary>Returns the service that would keep running while this socket is replaced.</summary>
    private static Job? FindHolder(Job socket, ClusterState state) =>
        UnitName.Suffix(socket.Name) == "socket" && state.Jobs.GetValueOrDefault($"{UnitName.WithoutSuffix(socket.Name)}.service") is { } service
        && !service.Requirements.Needs.Contains(socket.Name) && state.HoldersOf(service.Name).Any(id => state.StateOf(service, id)?.State.Activity.IsDown() == false)
            ? service
            : null;
}
