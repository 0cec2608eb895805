namespace Coreutil.Units.Systemd;

public enum UnitEventKind
{
    /// <summary>The unit got a job. The journal does not have this event.</summary>
    Queued,

    /// <summary>The unit began to go down, for any reason. This event has no job.</summary>
    WentDown,

    /// <summary>A start has succeeded or was skipped.</summary>
    Started,
    Stopped,
    StartFailed,
    DependencyFailed,
}

public sealed record UnitEvent(string Unit, UnitEventKind Kind, uint Job = 0)
{
    public bool IsResult => Kind is not (UnitEventKind.Queued or UnitEventKind.WentDown);

    /// <summary>Translates the result of a start job.</summary>
    public static UnitEventKind KindOf(string result) => result switch
    {
        "failed" or "timeout" => UnitEventKind.StartFailed,
        "dependency" => UnitEventKind.DependencyFailed,
        "canceled" => UnitEventKind.Stopped,
        _ => UnitEventKind.Started,
    };
}

/// <summary>
/// Tells from systemd's jobs why a unit is down. Its properties cannot, because systemd forgets an inactive unit, and keeps
/// <c>Result=exit-code</c> at the start limit. But systemd numbers a requested job before the jobs that follow from it.
/// </summary>
/// <param name="unit">The unit that is down.</param>
/// <param name="needs">The units whose stop also stops it, directly or through others.</param>
/// <param name="boundTo">The units that also take it down when they end by themselves.</param>
public sealed class JobHistory(string unit, IReadOnlyCollection<string> needs, IReadOnlyCollection<string> boundTo)
{
    /// <summary>Returns the unit's last job, and what that job means.</summary>
    /// <param name="events">The events of all these units, oldest first.</param>
    public (uint Job, EndCause Cause) Judge(UnitEvent[] events) => events.LastOrDefault(IsOwnResult) switch
    {
        { Kind: UnitEventKind.StartFailed } last => (last.Job, EndCause.StartFailed),
        { Kind: UnitEventKind.DependencyFailed } last => (last.Job, EndCause.Dependency),
        { Kind: UnitEventKind.Stopped } last => (last.Job, IsPassedOn(last.Job, events) ? EndCause.Dependency : EndCause.Stopped),
        var last => (last?.Job ?? 0, EndCause.Other),
    };

    private bool IsPassedOn(uint stop, UnitEvent[] events)
    {
        int begin = Array.FindIndex(events, one => one.Job == stop);
        int previous = Array.FindLastIndex(events, begin, one => IsOwnResult(one) && one.Job != stop);
        uint previousJob = previous < 0 ? 0 : events[previous].Job;
        bool isFromJournal = events[begin].Kind != UnitEventKind.Queued;

        // A stop that was over before this one was queued has not caused it.
        var candidates = events.Skip(isFromJournal ? previous + 1 : begin).Where(one => one.Kind == UnitEventKind.Stopped);
        if (candidates.Any(one => needs.Contains(one.Unit) && one.Job > previousJob && one.Job < stop))
        {
            return true;
        }

        // Only a user stops a unit that is down already. The journal has no entry for that.
        bool wasRunning = isFromJournal || events.Skip(begin).Contains(new(unit, UnitEventKind.WentDown));
        var changes = events[(previous + 1)..begin].Where(one => one.Kind is UnitEventKind.WentDown or UnitEventKind.Started);
        return wasRunning && boundTo.Any(other => changes.LastOrDefault(one => one.Unit == other)?.Kind == UnitEventKind.WentDown);
    }

    private bool IsOwnResult(UnitEvent one) => one.Unit == unit && one.IsResult;
}
