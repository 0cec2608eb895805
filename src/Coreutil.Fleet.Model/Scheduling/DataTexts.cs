using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Why a unit does not start without its data.</summary>
/// <param name="Cause">Continues a sentence that begins with the unit's name.</param>
/// <param name="Keeper">The unit for which a user can choose or restore that data.</param>
public sealed record DataWait(string Cause, string Keeper)
{
    public override string ToString() => Cause;
}

/// <summary>A unit runs without a part of its data.</summary>
/// <param name="Cause">Continues a sentence that begins with the unit's name.</param>
/// <param name="Keeper">The unit for which a user can choose a copy. Null for a job that only has to run again.</param>
/// <param name="Here">The unit's machine, if its copy is worth keeping.</param>
/// <param name="Other">The machine of the other copy.</param>
public sealed record DataWarning(string Cause, string? Keeper, string? Here, string Other);

/// <summary>What commands, <c>why</c> and <c>status</c> say about data. A warning or a wait continues the name of its unit.</summary>
public static class DataTexts
{
    private const int ShortIdLength = 8;

    public static string WhyAbsent(string machineId) =>
        FormerDisk.Is(machineId) ? "the machine has come back with another disk" : "the machine does not answer";

    public static string Label(string machineId, ClusterState state)
    {
        if (FormerDisk.Is(machineId))
        {
            return $"a former disk of {Label(FormerDisk.MachineOf(machineId), state)}";
        }

        string? name = state.Machines.GetValueOrDefault(machineId)?.HostName ?? state.Hosts.GetValueOrDefault(machineId)?.Name;
        return string.IsNullOrEmpty(name) ? ShortId(machineId) : $"{name} ({ShortId(machineId)})";
    }

    public static string Where(DataView view, ClusterState state) => $"its data {view.Place} is on {Label(view.Homes[0], state)}";

    public static string Use(string unit, string machineId) => Hint.Of("data use", unit, ShortId(machineId));

    /// <summary>A sentence with the steps to a machine that the unit's present file excludes.</summary>
    public static string MoveWithNewFile(string unit, string machine) =>
        $"To move it with a new file, run {Hint.Of("stop", unit)}, copy its files, run {Hint.Of("data use --force", unit, machine)}, "
        + "deploy that file, and start the unit";

    public static string ShortId(string machineId) => machineId[..Math.Min(machineId.Length, ShortIdLength)];

    public static DataWait Waits(Job job, DataView view, string obstacle, ClusterState state) =>
        new($"waits for its data {view.Place} on {Label(view.Homes[0], state)}: {obstacle}", KeeperOf(view, job));

    /// <summary>Returns null unless a move or restore has taken the job off the machine that its file names.</summary>
    public static string? FindStalePin(Job job)
    {
        if (job.Requirements is not { MovedTo: { } machineId } own || job.TargetMachine != machineId)
        {
            return null;
        }

        return $"has left MachineID={own.MachineId} together with its data: write MachineID={machineId}, or remove the line";
    }

    /// <summary>Returns null unless the job is strict, and its machine does not answer or has lost its files.</summary>
    public static DataWait? FindStuck(Job job, ClusterState state)
    {
        if (job.TargetMachine is not { } machineId || state.Machines.ContainsKey(machineId))
        {
            return state.NoteOf(job, job.TargetMachine) is { Vanished: { } copy } note ? new(note.Text, copy.Unit) : null;
        }

        var view = Array.Find(DataView.Of(job, state), one => one.IsStrict && one.Homes.Contains(machineId));
        return view is null ? null : Waits(job, view, WhyAbsent(machineId), state);
    }

    /// <summary>A job that no machine fits at present may get one when no command is there to warn.</summary>
    public static string? FindRisk(Job job, ClusterState state)
    {
        var view = Array.Find(DataView.Of(job, state), one => one is { IsKept: true, IsStrict: false } && !one.Homes.Any(state.TakesUnits));
        return view is null ? null : $"starts empty on any new machine that takes it, because {Where(view, state)}";
    }

    /// <summary>Returns null if the job has its data on this machine, and no second copy awaits a choice.</summary>
    /// <param name="verb">"starts" or "started".</param>
    public static DataWarning? FindWarning(Job job, string machineId, ClusterState state, string verb)
    {
        if (state.Data.IsEmpty || DataView.Of(job, state) is not [_, ..] views)
        {
            return null;
        }

        string here = Label(machineId, state);
        if (Array.FindAll(views, view => view.IsAwayOn(machineId)) is [var away, ..] missed)
        {
            string how = away.StandingOn(machineId) == DataStanding.BegunEmpty ? "empty" : "on an older copy";
            how = away.Brought == machineId ? "on files that were there" : how;
            string places = string.Join(", and ", missed.Select(view => Where(view, state)));
            bool hasReturned = away.Uses.Any(use => use.Unit == job.Name && use.Machine == machineId && use.HasReturned);
            string what = hasReturned ? $"has two copies: it continues with what it began {how}" : $"{verb} {how}";
            return WarnAway($"{what} on {here}, and {places}", job, away, machineId);
        }

        if (Array.Find(views, view => view.Unchosen.Length > 0) is not { Unchosen: [var second, ..] } split)
        {
            return null;
        }

        return new(
            $"has two copies of {split.Place}: it uses the one on {here}, which lacks what was written on {Label(second.Machine, state)}",
            NameToType(job, split),
            machineId,
            second.Machine);
    }

    private static DataWarning WarnAway(string cause, Job job, DataView view, string machineId)
    {
        if (view.HasCopyOn(machineId) || DataView.RoleOf(job, view.Place) == DataRole.Owner)
        {
            return new(cause, NameToType(job, view), machineId, view.Homes[0]);
        }

        return new(cause, job.Application.IsJob ? null : job.Name, Here: null, view.Homes[0]);
    }

    private static string NameToType(Job job, DataView view) => job.Application.IsJob ? KeeperOf(view, job) : job.Name;

    /// <summary>The name of a run, or one that a refused deployment has not created, would lead to no record.</summary>
    private static string KeeperOf(DataView view, Job job) =>
        view.Uses.Where(use => use.Unit.Length > 0)
            .MaxBy(use => (use.Role, use.Unit == job.Name, use.Machine == view.Homes.FirstOrDefault(), use.IsPlaced))?.Unit ?? job.Name;
}
