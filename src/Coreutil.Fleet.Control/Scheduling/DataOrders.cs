using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Files that a machine has although no record names them, as after <c>data forget</c>.</summary>
internal sealed record StrayCopy(string Machine, DataPlace Place);

/// <summary>Applies a user's choice to a copy of the records. Each order returns why it is refused, or null.</summary>
internal sealed class DataOrders(ClusterState state, DateTimeOffset now)
{
    private readonly DataRecording _recording = new(state, now);

    public IEnumerable<DataChange> Changes => _recording.Changes;

    /// <summary>The cluster with the changed records.</summary>
    public ClusterState After => _recording.State;

    /// <summary>The machine of the last choice, or null if the engine is to find one without a copy.</summary>
    public string? Chosen { get; private set; }

    /// <summary>The unit of the last choice has a file that excludes the chosen machine, so it waits for another one.</summary>
    public bool NeedsNewFile { get; private set; }

    /// <param name="machineId">Null: the unit begins anew.</param>
    /// <param name="strays">They become older copies, which an empty start avoids.</param>
    /// <param name="emptied">The machine whose copy has lost its files, so that the unit can begin anew right there.</param>
    public string? Use(string unit, string? machineId, bool isForced, StrayCopy[] strays, string? emptied = null)
    {
        var views = ViewsOf(unit);
        if (views.Length == 0)
        {
            return WhyUnknown(unit);
        }

        if (DataTwins.FindOwnership(unit, state) is { } ownership)
        {
            return $"{ownership}: name that unit to {(machineId is null ? "give it up" : "choose its copy")}";
        }

        if ((machineId is null ? WhyNotOwn(unit, views) : WhyNoCopy(views, machineId, isForced)) is { } refusal)
        {
            return refusal;
        }

        if (machineId is not null && !isForced && WhySuperseded(views, machineId) is { } superseded)
        {
            return superseded;
        }

        Chosen = machineId ?? emptied ?? FindEmptyStart(unit, views);
        NeedsNewFile = isForced && state.Jobs.TryGetValue(unit, out var own) && AwaitsNewFile(own, machineId);
        if (WhyStranded(unit, views, Chosen, strays, isForced) is { } stranded)
        {
            return stranded;
        }

        Array.ForEach(views, view => Choose(unit, view, Chosen));
        foreach (var (machine, place) in strays)
        {
            var others = _recording.UsesOf(place).Where(use => (use.Machine, use.Unit) != (machine, unit));
            _recording.Set(place, [.. others, new(machine, unit, DataStanding.Older, DataRole.Owner, now)]);
        }

        return DataChoiceEffects.WhyRefused(After);
    }

    /// <param name="name">A unit, or the key of a place.</param>
    /// <param name="machineId">Null: all copies.</param>
    public string? Forget(string name, string? machineId)
    {
        var named = state.Data.Records.FirstOrDefault(record => record.Place.Key == name);
        foreach (var record in named is null ? state.Data.UsedBy(name) : [named])
        {
            var related = named is null ? record.Uses.Intersect(ViewOf(name, record.Place).Uses) : record.Uses;
            var isDropped = related.ToLookup(use => machineId is null || use.Machine == machineId);

            // Right after a destroy, the engine has yet to record the end of the use.
            if (isDropped[true].FirstOrDefault(use => use.IsPlaced && state.Jobs.ContainsKey(use.Unit)) is { } used)
            {
                return $"{used.Unit} has {record.Place} on {Label(used.Machine)}: unload or destroy it first";
            }

            if (isDropped[true].Any(IsCurrent) && isDropped[false].Any() && !isDropped[false].Any(IsCurrent))
            {
                return $"{Label(machineId!)} has the current copy of {record.Place}: choose another with 'fleetctl data use' first";
            }

            _recording.Set(record.Place, record.Uses.Except(isDropped[true]));
        }

        return Changes.Any() ? null : WhyUnknown(machineId is null ? name : $"{name} on {Label(machineId)}");
    }

    /// <summary>A unit that is gone, such as one whose deployment has failed, has the data that it had last.</summary>
    public DataView[] ViewsOf(string unit)
    {
        var places = state.Jobs.TryGetValue(unit, out var job) ? DataView.PlacesOf(job) : state.Data.UsedBy(unit).Select(one => one.Place);
        return [.. places.Select(place => ViewOf(unit, place)).Where(view => view.Uses.Length > 0)];
    }

    /// <summary>Returns the unit's machine if that has reported the loss of its files, or null.</summary>
    public static string? FindVanished(string unit, ClusterState state)
    {
        string? machineId = state.Jobs.GetValueOrDefault(unit)?.TargetMachine;
        return state.Jobs.Values.Any(waiting => state.NoteOf(waiting, machineId)?.Vanished?.Unit == unit) ? machineId : null;
    }

    private static bool IsCurrent(DataUse use) => use.Standing == DataStanding.Current;

    private static string WhyUnknown(string name) => $"no data of {name} is on record: see 'fleetctl data list'";

    /// <summary>Other services that have a current copy of their own keep it, and so do the units beside them.</summary>
    private static DataUse[] FindAffected(string unit, DataView view)
    {
        var owned = view.Uses.Where(use => IsCurrent(use) && use.Role == DataRole.Owner).Select(use => use.Machine).ToHashSet();
        var spared = view.Homes.Length > 1 ? owned : [.. owned.Except(view.Homes)];
        return Array.FindAll(view.Uses, use => use.Unit == unit || !spared.Contains(use.Machine));
    }

    private DataView ViewOf(string unit, DataPlace place) => new(JobOf(unit), place, state);

    /// <summary>A unit that is gone may return with any file, so it demands nothing.</summary>
    private Job JobOf(string unit) =>
        state.Jobs.GetValueOrDefault(unit) ?? new() { Name = unit, Unit = new("", ""), TargetState = TargetState.Inactive };

    private string Label(string machineId) => DataTexts.Label(machineId, state);

    /// <summary>A unit that has begun anew already stays where it is.</summary>
    private string? FindEmptyStart(string unit, DataView[] views)
    {
        string? machineId = state.Jobs.GetValueOrDefault(unit)?.TargetMachine;
        bool hasBegun = machineId is not null && state.Machines.ContainsKey(machineId)
            && views.Any(view => view.StandingOn(machineId) == DataStanding.BegunEmpty);
        return hasBegun ? machineId : null;
    }

    /// <summary>The name of a dump must not give up the data of its database. Neither must its name before a rename.</summary>
    private string? WhyNotOwn(string unit, DataView[] views)
    {
        foreach (var view in views.Where(view => !IsOwner(view) || HasHeir(view)))
        {
            if (FindOtherOwners(view).MaxBy(use => use.IsPlaced) is { } owner)
            {
                return $"{view.Place} is the data of {owner.Unit}: name that unit to give it up";
            }
        }

        return null;

        IEnumerable<DataUse> FindOtherOwners(DataView view) =>
            view.Uses.Where(use => use is { Role: DataRole.Owner, Unit.Length: > 0 } && use.Unit != unit && IsCurrent(use));

        bool HasHeir(DataView view) => !state.Jobs.ContainsKey(unit) && FindOtherOwners(view).Any(use => state.Jobs.ContainsKey(use.Unit));

        bool IsOwner(DataView view) => view.Uses.Any(use => use.Unit == unit && use.Role == DataRole.Owner)
            || (state.Jobs.TryGetValue(unit, out var job) && DataView.RoleOf(job, view.Place) == DataRole.Owner);
    }

    private string? WhyNoCopy(DataView[] views, string machineId, bool isForced)
    {
        if (!isForced && Array.Find(views, view => view.Foreign.Contains(machineId) && !view.Homes.Contains(machineId)) is { } taken)
        {
            return $"{taken.Place} on {Label(machineId)} is the data of another unit: add --force if they share it";
        }

        var lacking = Array.Find(views, view => !view.HasCopyOn(machineId));
        if (lacking is null || (isForced && state.Machines.ContainsKey(machineId)))
        {
            return null;
        }

        string advice = state.Machines.ContainsKey(machineId)
            ? "add --force if you have put the files there"
            : DataTexts.WhyAbsent(machineId);
        return $"no copy of {lacking.Place} on {Label(machineId)} is on record: {advice}";
    }

    /// <summary>The machine would refuse such a copy too, but only after the unit has stopped.</summary>
    private string? WhySuperseded(DataView[] views, string machineId)
    {
        var left = views.SelectMany(view => view.Uses).Where(use => use.Machine == machineId && use.IsSuperseded && !IsCurrent(use));
        if (left.FirstOrDefault(HasBackup) is not { Unit: var unit })
        {
            return null;
        }

        return $"a move or restore has superseded the copy on {Label(machineId)}: "
            + $"to take the current data there, run {Hint.Of("data move", unit, "MACHINE")}; "
            + $"to go back to the old files, add --force --no-block, and then run {Hint.Of("data backup --force", unit)}";

        bool HasBackup(DataUse use) => state.Jobs.GetValueOrDefault(use.Unit)?.Application.Backup is not null;
    }

    /// <summary>A unit must not lose its machine for a copy that it cannot reach.</summary>
    private string? WhyStranded(string unit, DataView[] views, string? chosen, StrayCopy[] strays, bool isForced)
    {
        var board = new Board(state);
        DataUse[] affected = [.. views.SelectMany(view => FindAffected(unit, view))];
        var leaving = affected.Where(use => use.IsPlaced && use.Machine != chosen).Select(use => use.Unit);
        var blank = state.Machines.Keys.Except(affected.Select(use => use.Machine)).Except(strays.Select(one => one.Machine)).ToArray();
        var concerned = leaving.Select(state.Jobs.GetValueOrDefault).OfType<Job>();
        foreach (var job in chosen is null ? concerned.Prepend(JobOf(unit)) : concerned)
        {
            if (chosen is not null && !(isForced && AwaitsNewFile(job, chosen)) && FindObstacle(job, chosen, board) is { } obstacle)
            {
                string steps = Excludes(job, chosen) ? $". {DataTexts.MoveWithNewFile(job.Name, DataTexts.ShortId(chosen))}" : "";
                return $"{job.Name} cannot move to {Label(chosen)}: {obstacle}{steps}";
            }

            if (chosen is null && blank.All(id => FindObstacle(job, id, board) is not null))
            {
                string advice = strays is [var (machine, place), ..]
                    ? $"remove {place} on {Label(machine)}, and run the command again"
                    : $"stop the unit, remove the files on one machine, and run {Hint.Of("data use", unit, "MACHINE")}";
                return $"no machine without a copy can take {job.Name}, and fleet deletes no file: {advice}";
            }
        }

        return null;
    }

    /// <summary>A deployment refuses a file that excludes the machine of the data, so the data of a stopped unit must go first.</summary>
    private bool AwaitsNewFile(Job job, string? machineId)
    {
        bool isRunning = job.TargetState == TargetState.Launched && !job.HasRun;
        return !isRunning && machineId is not null && state.TakesUnits(machineId) && Excludes(job, machineId);
    }

    private bool Excludes(Job job, string machineId) =>
        state.Machines.TryGetValue(machineId, out var machine) && Forecast.IsExcludedByFile(job, machine);

    /// <summary>The job's peers move with it.</summary>
    private string? FindObstacle(Job job, string machineId, Board board)
    {
        if (!state.HasAgent(machineId))
        {
            return DataTexts.WhyAbsent(machineId);
        }

        var alone = job with { Requirements = job.Requirements with { Peers = [] } };
        return state.Drains.ContainsKey(machineId) ? "the machine is drained" : board.On(machineId).FindObstacle(alone);
    }

    private void Choose(string unit, DataView view, string? chosen)
    {
        var affected = FindAffected(unit, view);
        foreach (var record in _recording.State.Data.Overlapping(view.Place))
        {
            _recording.Set(record.Place, record.Uses.Select(use => affected.Contains(use) ? Judge(use) : use));
        }

        // The chosen copy must keep the highest role, also if only a job has had it so far.
        var keeper = affected.OrderBy(use => use.Role).ThenBy(use => use.Unit == unit).LastOrDefault();
        var uses = _recording.UsesOf(view.Place);
        if (chosen is not null && keeper is not null && !uses.Any(use => use.Machine == chosen && use.Unit == keeper.Unit))
        {
            _recording.Set(view.Place, uses.Add(Judge(keeper with { Machine = chosen, Disk = null, IsPlaced = false, Time = now })));
        }

        DataUse Judge(DataUse use) => use.Machine == chosen
            ? use with { Standing = DataStanding.Current, Stamp = Math.Max(use.Stamp + 1, now.ToUnixTimeMilliseconds()) }
            : use with { Standing = DataStanding.Older };
    }
}
