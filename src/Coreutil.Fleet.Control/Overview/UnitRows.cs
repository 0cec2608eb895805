using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Overview;

/// <summary>Gives a unit on a live machine its state in the overview. docs/reference/states.md defines the states.</summary>
internal static class UnitRows
{
    /// <param name="published">The state that the machine has published.</param>
    /// <param name="isWanted">The desired state is launched.</param>
    /// <param name="isLaunched">The machine has asked its unit manager for the start.</param>
    /// <param name="started">The units that wanted ones start.</param>
    public static UnitRow Of(PublishedState published, bool isWanted, bool isLaunched, StartedUnits started)
    {
        if (published is { Staleness: not null, Trouble: { } reason })
        {
            return new(published.UnitName, published.MachineId, isWanted, UnitRow.Unknown, published.State.Restarts, reason);
        }

        string state = StateOf(published, isWanted, isLaunched, started);
        string detail = DetailOf(published, state);
        return new(
            published.UnitName, published.MachineId, isWanted, state, published.State.Restarts,
            published.Container is { } container ? $"{detail}, container {container.DescribeBesideUnit()}" : detail);
    }

    /// <summary>Adds what the state of a unit does not show: the result of a job, and what the machine waits for.</summary>
    public static UnitRow WithRuns(UnitRow row, Job job, ClusterState cluster)
    {
        if (cluster.NoteOf(job, row.Machine) is { } note)
        {
            bool hasFailed = note.IsFinal && row.State is UnitRow.Starting or UnitRow.Unknown;
            return row with { State = hasFailed ? UnitRow.Failed : row.State, Detail = note.Text };
        }

        return (row.IsWanted ? cluster.AsSeen(job, job.OnlyRun) : null) switch
        {
            null => row,
            { Result: RunResult.Running } when row.State == UnitRow.Unknown => row,
            { Result: RunResult.Running } run => row with { State = UnitRow.Running, Detail = run.Outcome },
            { IsSkipped: true } run => row with { IsWanted = false, State = UnitRow.Skipped, Detail = run.Outcome },
            { Result: RunResult.Succeeded } run => row with { IsWanted = false, State = UnitRow.Stopped, Detail = run.Outcome },
            var run => row with { State = UnitRow.Failed, Detail = run.Outcome },
        };
    }

    private static string StateOf(PublishedState published, bool isWanted, bool isLaunched, StartedUnits started)
    {
        var unit = published.State;
        if (published.IsInCrashLoop && isWanted && !unit.Activity.IsDown())
        {
            return UnitRow.Restarting;
        }

        switch (unit.Activity)
        {
            case Activity.Active or Activity.Reloading when published is { IsStandby: true, Trouble: null }:
                return UnitRow.Standby;
            case Activity.Active or Activity.Reloading:
                return published.Trouble is null ? UnitRow.Running : UnitRow.Unready;
            case Activity.Activating:
                bool hasEnded = unit.Restarts > 0 || unit.SubState.StartsWith("auto-restart", StringComparison.Ordinal);
                return hasEnded ? UnitRow.Restarting : UnitRow.Starting;
            case Activity.Queued:
                return UnitRow.Starting;
            case Activity.Deactivating:
                return UnitRow.Stopping;
        }

        bool isBroken = unit.Activity == Activity.Failed || unit.Loading is LoadStatus.BadSetting or LoadStatus.Error or LoadStatus.Masked;
        if (!isWanted)
        {
            // A unit that ended badly while a user stopped it also stays failed. So the failure counts only while a wanted unit starts it.
            bool isMissed = isBroken && started.Contains(published.UnitName, published.MachineId);
            return isMissed ? UnitRow.Failed : UnitRow.Stopped;
        }

        if (isBroken || published.Start == StartResult.Failed)
        {
            return UnitRow.Failed;
        }

        return isLaunched ? UnitRow.Inactive : UnitRow.Starting;
    }

    private static string DetailOf(PublishedState published, string state)
    {
        var unit = published.State;
        if (unit.Loading != LoadStatus.Loaded)
        {
            return unit.LoadState;
        }

        if (state == UnitRow.Failed && unit.Activity == Activity.Inactive)
        {
            return published.Trouble ?? "its start has failed, or that of a unit that it needs";
        }

        if (published is { PrimaryClaim: not null, Trouble: null })
        {
            return published.IsStandby ? "passes CheckPrimary=, but another instance began to pass it later" : "primary";
        }

        string present = published.Trouble ?? $"{unit.ActiveState} ({unit.SubState})";
        return state == UnitRow.Restarting && unit.Activity.IsUp() ? $"keeps ending; at present {present}" : present;
    }
}
