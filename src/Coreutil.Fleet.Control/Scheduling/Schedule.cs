using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Decides which job runs on which machine. First it removes jobs from machines where they may not run, until all others may stay. Then it gives each job
/// without a machine the best machine that fits, until no more jobs can be placed. Jobs are sorted by name, so the same state always leads
/// to the same decisions. A job that may stay is moved only by a drain or a rebalance.
/// <para>
/// No unit runs twice. After a job was removed from a machine, only a later pass places it again. While another machine still has a state of the unit, the job
/// waits. An agent first publishes the state, then reads whether the unit is still assigned to it, and then starts it. So either the agent sees that the unit
/// was removed, or the engine sees the state.
/// </para>
/// </summary>
public static class Schedule
{
    /// <summary>The reason for a job that has no machine although one fits.</summary>
    internal const string NotYet = "not scheduled yet; the engine has not looked at it, or there is none";

    private const int LongestList = 8;

    public static ImmutableArray<Decision> Decide(ClusterState state) =>
        [.. Decide(state, new(state), [.. state.Jobs.Values], new(ImmutableHashSet<string>.Empty, []))];

    /// <summary>Returns the removals, the placements, and then the jobs that wait. The board follows each decision.</summary>
    /// <param name="jobs">
    /// Sorted by name: all jobs that need a machine, and all jobs of the machines that one of them may have to leave.
    /// </param>
    internal static IEnumerable<Decision> Decide(ClusterState state, Board board, IReadOnlyList<Job> jobs, Misfits misfits)
    {
        foreach (var removal in TakeMisplaced(state, board, jobs))
        {
            yield return removal;
        }

        var homeless = new SortedDictionary<string, Job>(StringComparer.Ordinal);
        foreach (var job in jobs.Where(job => job.NeedsMachine))
        {
            homeless[job.Name] = job;
        }

        var waiting = new SortedDictionary<string, Job>(StringComparer.Ordinal);
        var followers = homeless.Values.SelectMany(job => job.Requirements.Peers, (job, peer) => (Job: job, Peer: peer))
            .ToLookup(pair => pair.Peer, pair => pair.Job, StringComparer.Ordinal);

        // A service chooses the machine of new data, and the jobs that name this data follow.
        var owners = new Queue<Job>(
            homeless.Values.Where(job => DataView.RoleOf(job) == DataRole.Owner && !job.Requirements.Data.IsEmpty));
        while (homeless.Count > 0)
        {
            var job = owners.TryDequeue(out var owner) ? owner : homeless.First().Value;
            homeless.Remove(job.Name);
            if (FindPlace(job, state, board, misfits) is not { } placed)
            {
                waiting[job.Name] = job;
                continue;
            }

            board.Place(job, placed.MachineId);
            yield return placed;

            // A new placement can only help the jobs that need this job as a peer.
            foreach (var follower in followers[job.Name].Where(other => waiting.ContainsKey(other.Name)))
            {
                waiting.Remove(follower.Name);
                homeless[follower.Name] = follower;
            }
        }

        foreach (var job in waiting.Values)
        {
            yield return new Decision.Wait(job.Name, WhyNowhere(job, state, board));
        }
    }

    /// <summary>Explains why a job is on its machine, or why it has none, with the same texts as the decisions.</summary>
    public static (string Summary, ImmutableArray<MachineVerdict> Machines) Explain(ClusterState state, Job job)
    {
        var board = new Board(state);
        var data = new DataPull(job, state, board);
        var machines = state.Machines.Values
            .Select(machine => new MachineVerdict(
                machine.Id, FindObstacle(job, machine, state, board, data), board.UnitsOn(machine.Id).Length,
                job.Requirements.Resources == default ? null : board.UseOf(machine)))
            .ToImmutableArray();
        int fitting = machines.Count(machine => machine.Obstacle is null);
        string summary = job switch
        {
            { TargetState: TargetState.Inactive } => "target state inactive: it is on no machine until it is loaded or started",
            { IsGlobal: true } => $"global: runs on the {fitting} of {machines.Length} machines that fit",
            { TargetMachine: { } on } when state.FindHold(job, on) is { } run => $"it is unloaded while {run.Title} is under way",
            { TargetMachine: { } on } when !state.Machines.ContainsKey(on) && IsStuck(job, on, board) => WhyStuck(job, state, board),
            { TargetMachine: { } on } when !state.Machines.ContainsKey(on) => $"its Machine({on}) does not answer; it stays assigned until the engine takes it away",
            { TargetMachine: { } on } when WhyLeave(job, on, state, board) is { } reason => $"leaves Machine({on}): {reason}",
            { TargetMachine: { } on } when Placement.FindReleaseObstacle(state.Machines[on]) is { } release =>
                $"it is unloaded, because {release}",
            { TargetMachine: { } on } when FindSticky(job, on, board) is { } setting =>
                $"scheduled to Machine({on}), where {setting} keeps it",
            { TargetMachine: { } on } when state.Drains.ContainsKey(on) => $"scheduled to Machine({on})",
            { TargetMachine: { } on } when state.Machines[on].Vitals.Stalls is [var stall, ..] =>
                $"scheduled to Machine({on}), which is stalled: {stall}",
            { TargetMachine: { } on } when state.IsFenced(job.Name, on) =>
                $"scheduled to Machine({on}), where nothing speaks against it; it is fenced, so it stops if that machine is cut off",
            { TargetMachine: { } on } => $"scheduled to Machine({on}), where nothing speaks against it",
            _ when FindCircular(job, board) is { } other => WhyNotBeside(other),
            _ when WhyHeld(job, state, board) is { } reason => reason,
            _ when job.Application.MissingSecret is { } secret => SecretVersion.WhyMissing(secret),
            _ when fitting == 0 && DataWriters.FindObstacle(job, machineId: null, state, board) is { } writer => writer,
            _ when FindWaitForData(job, state, board) is { } wait => $"it {wait}",
            _ when machines.IsEmpty => "no machine is registered",
            _ when fitting == 0 => "no machine fits",
            _ => NotYet,
        };
        return (summary, machines);
    }

    /// <summary>Returns the machine that a job without one gets, or null if none fits.</summary>
    /// <param name="isAllowed">A further condition for the machine.</param>
    internal static MachineState? Choose(Job job, ClusterState state, Board board, Func<MachineState, bool>? isAllowed = null)
    {
        var data = new DataPull(job, state, board);
        return ComingOwners.ChooseFor(job, state, board, Fits)
            ?? FindFirst([.. FindOriginal(job, state), .. data.Wishes, .. FindPrepared(job, state)], state, Fits)
            ?? data.ChooseOther(board, Fits);

        bool Fits(MachineState machine) => FindObstacle(job, machine, state, board, data) is null && isAllowed?.Invoke(machine) != false;
    }

    /// <summary>Returns null unless strict data leaves the job no machine.</summary>
    internal static DataWait? FindWaitForData(Job job, ClusterState state, Board board)
    {
        var data = new DataPull(job, state, board);
        bool awaitsWriter = DataWriters.FindObstacle(job, machineId: null, state, board) is not null;
        if (data.IsFree || awaitsWriter || Choose(job, state, board) is not null)
        {
            return null;
        }

        return data.ExplainWait(id => state.Machines.TryGetValue(id, out var machine)
            ? FindObstacle(job, machine, state, board, data)
            : DataTexts.WhyAbsent(id));
    }

    /// <summary>True if the job waits because no machine fits, and not because a copy of it still stops.</summary>
    internal static bool HasNoPlace(Job job, ClusterState state, Board board) =>
        job is { IsGlobal: false, TargetMachine: null } && !state.HoldersOf(job.Name).Any() && Choose(job, state, board) is null;

    /// <summary>True if the job's machine is lost, and the job stays assigned to it because it or its group is sticky.</summary>
    internal static bool IsOnLostMachine(Job job, ClusterState state, Board board) =>
        job.TargetMachine is { } id && !state.Machines.ContainsKey(id) && IsStuck(job, id, board);

    /// <summary>True if the job cannot run until a machine comes or a user acts.</summary>
    internal static bool IsStranded(Job job, ClusterState state, Board board) =>
        HasNoPlace(job, state, board) || IsOnLostMachine(job, state, board);

    private static IEnumerable<Decision.Unschedule> TakeMisplaced(ClusterState state, Board board, IReadOnlyList<Job> jobs)
    {
        // The jobs are sorted already. Only the few that need a second look go through a queue.
        var again = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var job in InOrder())
        {
            string machineId = job.TargetMachine!;
            if (WhyLeave(job, machineId, state, board) is not { } reason)
            {
                continue;
            }

            board.Take(job, machineId);
            yield return new(job.Name, machineId, reason);

            // Removing this job can only affect jobs that need it as a peer on the same machine.
            again.UnionWith(board.JobsOn(machineId).FollowersOf(job.Name).Select(other => other.Name));
        }

        IEnumerable<Job> InOrder()
        {
            foreach (var next in jobs.Where(job => job is { IsGlobal: false, TargetMachine: not null }))
            {
                again.Remove(next.Name);
                yield return next;
                while (again.Min is { } name && string.CompareOrdinal(name, next.Name) <= 0)
                {
                    again.Remove(name);
                    yield return state.Jobs[name];
                }
            }
        }
    }

    /// <summary>Returns why the job may not stay on its machine, or null.</summary>
    internal static string? WhyLeave(Job job, string machineId, ClusterState state, Board board)
    {
        if (job.TargetState == TargetState.Inactive)
        {
            return "target state inactive";
        }

        if (state.Move is { } move && move.Takes(job.Name, machineId))
        {
            return move.Failure ?? move.Purpose;
        }

        // The job may have been placed before the machine that runs it had registered.
        bool isContested = state.IsSettling && state.HoldersOf(job.Name).Count() > 1;
        if (isContested && state.States[job.Name].GetValueOrDefault(machineId)?.State.Activity != Activity.Active)
        {
            return "the registry lost its data, and another machine has the unit too";
        }

        if ((state.WhyTransferred(job, machineId) ?? DataPull.WhyLeave(job, machineId, state)) is { } wrongData)
        {
            return wrongData;
        }

        // Otherwise a sticky unit never leaves. Its peers leave only for reasons of their own.
        return WhyMisplaced(job, machineId, state, board) is { } reason
            && !(state.Machines.ContainsKey(machineId) ? job.Requirements.IsSticky : IsStuck(job, machineId, board)) ? reason : null;
    }

    private static string? WhyMisplaced(Job job, string machineId, ClusterState state, Board board)
    {
        if (!state.Machines.TryGetValue(machineId, out var machine))
        {
            return state.Late.Contains(machineId) ? null : $"target Machine({machineId}) went away";
        }

        if (machine.LeavesWith?.Contains(job.Name) == false)
        {
            return $"the fleetd of Machine({machineId}) has ended before it got the unit";
        }

        // Global units that conflict with a scheduled one are not in this list. The others may be peers of the job. If two scheduled units conflict, the later
        // one leaves.
        var neighbours = board.On(machineId).Around(job).Where(other => !(Placement.IsConflict(job, other) && IsEarlier(job, other)));

        // A unit that is already there keeps its memory. A new version that needs more must leave, and not its neighbours.
        bool isNew = job.Requirements.Resources.Reserved > 0 && state.StateOf(job, machineId) is null;
        return Placement.FindMismatch(job, machine, neighbours)
            ?? (isNew ? board.On(machineId).FindShortageOnArrival(job) : null)
            ?? Ties.WhyLeave(job, machine, state, board);
    }

    private static bool IsStuck(Job job, string machineId, Board board) => FindSticky(job, machineId, board) is not null;

    /// <summary>Returns the setting that keeps the job's group on the machine, or null.</summary>
    private static string? FindSticky(Job job, string machineId, Board board)
    {
        var keeper = board.GroupOf(job, machineId).Prepend(job).FirstOrDefault(other => other.Requirements.IsSticky);
        string? setting = keeper?.Requirements.StickySetting;
        return keeper is null || keeper.Name == job.Name ? setting : $"{setting} of {keeper.Name}";
    }

    internal static string WhyStuck(Job job, ClusterState state, Board board)
    {
        if (DataTexts.FindStuck(job, state) is { } wait)
        {
            return $"it {wait}";
        }

        var kept = DataView.Of(job, state).Where(view => view.IsKept).Select(view => view.Place);
        string loss = kept.Any() ? $", without its data {string.Join(" and ", kept)}" : "";
        string setting = FindSticky(job, job.TargetMachine!, board) ?? job.Requirements.StickySetting;
        return $"{setting} keeps it on Machine({job.TargetMachine}), which does not answer; unload it to let it start elsewhere{loss}";
    }

    private static string? FindObstacle(Job job, MachineState machine, ClusterState state, Board board, DataPull data)
    {
        if (board.On(machine.Id).FindObstacle(job) is { } obstacle)
        {
            return obstacle;
        }

        if (job.IsGlobal)
        {
            return null;
        }

        if (machine.LeavesWith is not null)
        {
            return "its fleetd has ended";
        }

        if (job.TargetMachine is null && DataWriters.FindObstacle(job, machine.Id, state, board) is { } writer)
        {
            return writer;
        }

        // A rename moves nothing, so it also works on a drained machine.
        if (state.Handovers.TryGetValue(job.Name, out string? home))
        {
            return home == machine.Id ? null : $"a rename keeps it with the data on Machine({home})";
        }

        if (job.TargetMachine != machine.Id && (Ties.FindObstacle(job, machine, board) ?? data.FindObstacle(machine.Id)) is { } tie)
        {
            return tie;
        }

        // A drained machine still takes units that follow one of its other units.
        if (state.Drains.ContainsKey(machine.Id) && !board.HasTieOn(job, machine.Id))
        {
            return "the machine is drained";
        }

        return state.Move?.Takes(job.Name, machine.Id) == true ? "the unit is moving away from it" : state.WhyTransferred(job, machine.Id);
    }

    private static bool IsEarlier(Job job, Job other) =>
        job.Requirements.IsSticky != other.Requirements.IsSticky ? job.Requirements.IsSticky
        : job.CreatedIndex != other.CreatedIndex ? job.CreatedIndex < other.CreatedIndex
        : string.CompareOrdinal(job.Name, other.Name) < 0;

    private static Decision.Schedule? FindPlace(Job job, ClusterState state, Board board, Misfits misfits)
    {
        if (FindCircular(job, board) is not null || (!state.IsSettling && DataWriters.WhyTooEarly(job, state) is not null))
        {
            return null;
        }

        if (state.HoldersOf(job.Name).Any())
        {
            return FindHolderToKeep(job, state, board) is { } holder ? new(job.Name, holder, "it is still there") : null;
        }

        if (state.IsSettling)
        {
            return null;
        }

        var data = new DataPull(job, state, board);
        var move = state.Move is { } current && current.Units.Contains(job.Name) ? current : null;
        if (move is not null && state.Machines.TryGetValue(move.To, out var planned) && (move.Failure is null ? Fits(planned) : CanReturn(job, move.To, state, board)))
        {
            return new(job.Name, move.To, $"it moves here from Machine({move.From})");
        }

        if (FindFirst(FindOriginal(job, state), state, Fits) is { } beside)
        {
            return new(job.Name, beside.Id, $"it stands in for {job.Requirements.StandsFor}");
        }

        if (ComingOwners.ChooseFor(job, state, board, Fits) is { } ofService)
        {
            return new(job.Name, ofService.Id, "the service with its data will run there");
        }

        if (FindFirst(data.Wishes, state, Fits) is { } home)
        {
            return new(job.Name, home.Id, "the machine has its data");
        }

        if (FindFirst(FindPrepared(job, state), state, Fits) is { } prepared)
        {
            return new(job.Name, prepared.Id, "the machine has prepared its downloads and secrets");
        }

        // A record can change without any machine.
        bool hasNoData = data.IsFree && !WriterRule.PlacesOf(job).Any();
        var best = hasNoData ? misfits.Choose(job, board, Fits) : data.ChooseOther(board, Fits);
        if (best is not null)
        {
            return new(job.Name, best.Id, $"least loaded machine that fits, with {board.On(best.Id).Count} units");
        }

        bool canReturn = move is not null && CanReturn(job, move.From, state, board);
        return canReturn ? new(job.Name, move!.From, "no other machine fits any more") : null;

        bool Fits(MachineState machine) => FindObstacle(job, machine, state, board, data) is null;
    }

    /// <summary>
    /// A deployment has chosen this machine before it stopped the unit, and the load may have changed since. Nothing has stopped for a new
    /// unit, so that one gets the machine that is best now.
    /// </summary>
    private static IEnumerable<string> FindPrepared(Job job, ClusterState state) => state.Preparations
        .Where(one => one.Unit == job.Name && one.Hash == job.Unit.Hash && state.DeploymentOf(job.Name)?.Plan.Creates(job.Name) != true)
        .Select(one => one.Machine)
        .Where(id => !state.IsStalled(id));

    /// <summary>A stand-in prefers the machine of its unit, which has its downloads and the units that follow it.</summary>
    private static string[] FindOriginal(Job job, ClusterState state) =>
        job.Requirements.StandsFor is { } unit && state.Jobs.GetValueOrDefault(unit)?.TargetMachine is { } id && !state.IsStalled(id)
            ? [id]
            : [];

    private static MachineState? FindFirst(IEnumerable<string> machineIds, ClusterState state, Func<MachineState, bool> fits) =>
        machineIds.Select(state.Machines.GetValueOrDefault).OfType<MachineState>().FirstOrDefault(fits);

    private static string WhyNotBeside(Job other) => $"it and Unit({other.Name}), which is scheduled, replace each other: only one of them can be";

    private static Job? FindCircular(Job job, Board board) =>
        (job.Requirements.Replaces.IsEmpty ? [] : board.AllJobs)
            .Where(other => Placement.IsCircular(job, other))
            .MinBy(other => other.Name, StringComparer.Ordinal);

    /// <summary>Returns the machine that still has the unit and may keep it, or null.</summary>
    private static string? FindHolderToKeep(Job job, ClusterState state, Board board)
    {
        string[] holders = [.. state.HoldersOf(job.Name)];
        if (!state.IsSettling)
        {
            return holders is [var only] && CanReturn(job, only, state, board) && !IsDrawnAway(job, only, state, board) ? only : null;
        }

        // A copy that is stopping may have a successor on a machine that has not registered yet. Of two running copies one stays.
        return Array.Find(holders, id => MayStay(state.States[job.Name][id].State.Activity) && CanReturn(job, id, state, board));

        bool MayStay(Activity activity) => holders.Length == 1 ? activity != Activity.Deactivating : activity == Activity.Active;
    }

    /// <summary>True if the job must end on the machine that still has it, because its data is elsewhere.</summary>
    private static bool IsDrawnAway(Job job, string machineId, ClusterState state, Board board)
    {
        var data = new DataPull(job, state, board);
        if (data.FindObstacle(machineId) is not null)
        {
            return true;
        }

        var olderUses = DataPull.FindOlderUses(job, machineId, state);
        if (data.Wishes.Contains(machineId))
        {
            // The wish may be that of a follower, whose data must not keep the job on a copy that a user has rejected.
            return olderUses.Any(use => use.Unit == job.Name) || HasBetterCopy(job, machineId, state, board, data);
        }

        return data.Wishes.Any() || olderUses.Any();
    }

    /// <summary>A unit that is created while its predecessor still stops must get the same copy as one that is created later.</summary>
    private static bool HasBetterCopy(Job job, string machineId, ClusterState state, Board board, DataPull data)
    {
        bool isUnchosen = DataView.Of(job, state).Any(view => view.Unchosen.Any(use => use.Machine == machineId));
        var better = data.Wishes.TakeWhile(id => id != machineId);
        return isUnchosen && FindFirst(better, state, machine => FindObstacle(job, machine, state, board, data) is null) is not null;
    }

    private static bool CanReturn(Job job, string machineId, ClusterState state, Board board) =>
        state.Move?.Takes(job.Name, machineId) != true && state.WhyTransferred(job, machineId) is null
        && board.Machines.TryGetValue(machineId, out var machine) && machine.LeavesWith?.Contains(job.Name) != false
        && (board.On(machineId).FindObstacle(job) ?? Ties.FindElsewhere(job, machineId, board)) is null
        && (state.IsSettling || DataWriters.FindObstacle(job, machineId, state, board) is null);

    /// <summary>Returns why a job must wait for its previous machine, or null.</summary>
    private static string? WhyHeld(Job job, ClusterState state, Board board) => state.HoldersOf(job.Name).ToArray() switch
    {
        [] when state.IsSettling => "the registry lost its data, and a machine that runs the unit may not have registered yet",
        [] => DataWriters.WhyTooEarly(job, state),
        _ when FindHolderToKeep(job, state, board) is not null => null,
        var holders when Array.Find(holders, id => !state.Machines.ContainsKey(id)) is { } away => WhyAway(job, away, state),
        var holders => $"still stopping on Machine({holders[0]})",
    };

    private static string WhyAway(Job job, string machineId, ClusterState state)
    {
        string reason = $"Machine({machineId}) does not answer, and the unit may still run there";
        return state.IsFenced(job.Name, machineId)
            ? $"{reason}; it is fenced, so if fleetd was stopped there, it waits until that is back or the machine is forgotten"
            : reason;
    }

    /// <param name="isShort">Names the obstacle of only one machine.</param>
    internal static string WhyNowhere(Job job, ClusterState state, Board board, bool isShort = false)
    {
        if (FindCircular(job, board) is { } other)
        {
            return WhyNotBeside(other);
        }

        if (WhyHeld(job, state, board) is { } reason)
        {
            return reason;
        }

        if (job.Application.MissingSecret is { } secret)
        {
            return SecretVersion.WhyMissing(secret);
        }

        if (board.Machines.IsEmpty)
        {
            return "no machine is registered";
        }

        if (DataWriters.FindObstacle(job, machineId: null, state, board) is { } writer)
        {
            return writer;
        }

        if (FindWaitForData(job, state, board) is { } wait)
        {
            return $"it {wait}";
        }

        var data = new DataPull(job, state, board);
        var told = board.Machines.Values.Take(LongestList).Select(one => $"{one.Id}: {FindObstacle(job, one, state, board, data)}");
        if (isShort)
        {
            return told.First();
        }

        string all = string.Join("; ", told);
        return board.Machines.Count > LongestList ? $"{all}; and {board.Machines.Count - LongestList} more" : all;
    }
}
