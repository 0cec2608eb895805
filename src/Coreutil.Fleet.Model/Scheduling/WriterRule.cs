using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Gives each piece of data one writer. Two sticky services write to it together only if their files tie them, or if its record says that
/// they have done so before. The engine enforces that, and admission predicts it. A command, such as a dump, may always join.
/// </summary>
/// <param name="formerNameOf">Returns the old name of a unit that is being renamed, and null for any other.</param>
public sealed class WriterRule(DataCatalog records, TiedUnits ties, Func<string, string?> formerNameOf)
{
    /// <summary>A deployment writes its files one by one, so the ties of those that are yet to come count too.</summary>
    public static WriterRule Of(ClusterState state)
    {
        var underWay =
            from step in state.DeploySteps
            let file = state.FindFile(step.To)
            where file is not null
            select (Job: Job.Planned(step.Unit, file, step.Target), FormerName: step.Renames?.Unit);
        var coming = state.Planned.Concat(underWay);
        var renames = new Lazy<ILookup<string, string?>>(() => coming.ToLookup(unit => unit.Job.Name, unit => unit.FormerName));
        var ties = new TiedUnits(state.Jobs.Values.Concat(coming.Select(unit => unit.Job)));
        return new(state.Data, ties, unit => renames.Value[unit].FirstOrDefault());
    }

    /// <summary>True for a sticky service that runs, or that a timer, socket or path may start.</summary>
    public static bool IsWriter(Job job) =>
        job is { IsGlobal: false, IsExtra: false, IsStopped: false, Requirements: { IsSticky: true, IsOneTime: false } }
        && job.TargetState != TargetState.Inactive;

    /// <summary>A path of the machine may be a network file system, so it counts only for a strict unit.</summary>
    public static IEnumerable<DataPlace> PlacesOf(Job job) => job.Requirements.Data
        .Where(data => IsWriter(job) && data.IsWritten && (data.Place.Kind != DataKind.Path || job.Requirements.IsStrict))
        .Select(data => data.Place).Distinct();

    /// <summary>True if the files keep the units on different machines, so that their author means each to have its own data.</summary>
    public static bool NeverMeet(Job one, Job other) =>
        Placement.IsConflict(one, other) || DataView.NeedDifferentMachines(one.Requirements, other.Requirements);

    /// <summary>True if each instance uses a path of its own in a common directory.</summary>
    public static bool HasPathOfInstance(Job job, DataPlace place) =>
        job.Requirements.Data.Any(data => data.Place == place && data.Setting == "StateDirectory")
        && job.Unit.Text.Split(' ', '\n').Any(word => IsPathOfInstance(word, place));

    /// <summary>Returns why a placed job must not write on its machine, or null. A unit that writes there already may go on.</summary>
    public static string? WhySecond(Job job, string machineId, ClusterState state)
    {
        var contested = PlacesOf(job).Where(place => !WritesAlready(job, machineId, place, state));
        return Of(state).WhySecond(job, machineId, contested, place => FindRecordedWriters(place, state));
    }

    /// <summary>Returns why a job cannot come to a machine, or null. The board also has the placements that are not recorded yet.</summary>
    /// <param name="machineId">Null: to a machine without a copy.</param>
    public static string? FindObstacle(Job job, string? machineId, ClusterState state, Board board) =>
        job.Requirements.Data.IsEmpty ? null : Of(state).WhySecond(job, machineId, PlacesOf(job), board.DataUsers.Of);

    /// <summary>Returns the units that the record has as writers, and that still are.</summary>
    public static IEnumerable<PlacedJob> FindRecordedWriters(DataPlace place, ClusterState state) =>
        from use in state.Data.Find(place)?.Uses ?? []
        where use is { IsPlaced: true, IsStopped: false }
        let job = state.Jobs.GetValueOrDefault(use.Unit)
        where job?.TargetMachine == use.Machine
        select new PlacedJob(job, use.Machine);

    /// <summary>True if the other unit writes to this place of the job, and the files do not say that both may.</summary>
    public bool AreRivals(Job job, Job other, DataPlace place) =>
        job.Name != other.Name && IsWriter(other) && other.Requirements.Data.Any(data => data.IsWritable && data.Place == place)
        && !NeverMeet(job, other) && !ties.AreTied(job, other);

    /// <summary>True if a rival must keep the job from the place.</summary>
    public bool Excludes(Job job, Job rival, DataPlace place)
    {
        string?[] names = [job.Name, formerNameOf(job.Name)];
        string[] services = [rival.Service, Instance.ServiceOf(formerNameOf(rival.Name) ?? rival.Name)];
        var own = (records.Find(place)?.Uses ?? []).Where(use => names.Contains(use.Unit));
        bool hasShared = own.Any(use => use.SharesWith?.Split(' ').Intersect(services).Any() == true);
        return !hasShared && !(job.Service == rival.Service && HasPathOfInstance(job, place));
    }

    private static bool IsPathOfInstance(string word, DataPlace place)
    {
        string[] parts = word.Split([$"/{place.Name}/", "STATE_DIRECTORY"], count: 2, StringSplitOptions.None);
        return parts is [_, var below]
            && (below.Contains("%i", StringComparison.OrdinalIgnoreCase) || below.Contains("%n", StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>A unit without a record may run already, because it has become sticky in an upgrade, or the registry was lost.</summary>
    private static bool WritesAlready(Job job, string machineId, DataPlace place, ClusterState state)
    {
        var own = state.Data.Find(place)?.Uses.FirstOrDefault(use => use.Unit == job.Name && use.Machine == machineId);
        return own is null ? state.StateOf(job, machineId) is not null : own is { IsPlaced: true, IsStopped: false };
    }

    /// <summary>
    /// A rival on another machine writes to another copy. It counts only if the job would begin a further one, although it is no instance
    /// of the same template.
    /// </summary>
    private string? WhySecond(Job job, string? machineId, IEnumerable<DataPlace> places, Func<DataPlace, IEnumerable<PlacedJob>> usersOf)
    {
        foreach (var place in places)
        {
            bool hasCopy = records.Find(place)?.Uses.Any(use => use.Machine == machineId) == true;
            var near = usersOf(place).Where(user => user.MachineId == machineId || (!hasCopy && user.Job.Service != job.Service));
            var rivals = near.Select(user => user.Job).Where(other => AreRivals(job, other, place) && Excludes(job, other, place));
            if (rivals.Select(other => other.Name).Min(StringComparer.Ordinal) is { } first)
            {
                string tie = DataView.AreSiblings(job.Name, first) ? "write %i into that name" : "tie both with MachineOf=";
                return $"{first} writes to {place}, which may have only one writer: stop that unit, or {tie}";
            }
        }

        return null;
    }
}
