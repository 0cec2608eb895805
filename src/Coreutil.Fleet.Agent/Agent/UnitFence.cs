using System.Collections.Immutable;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <param name="StopAfter">The setting <c>agent_ttl</c>.</param>
/// <param name="Margin">The time between the stop and the kill.</param>
/// <param name="IsForAll">The setting <c>fence</c>.</param>
public sealed record FenceSettings(TimeSpan StopAfter, TimeSpan Margin, bool IsForAll)
{
    /// <summary>The <see cref="PublishedState.FenceWait"/>. The rest covers the guard's period, inexact clocks and the kill.</summary>
    public TimeSpan Wait => Margin + TimeSpan.FromSeconds(5);
}

/// <summary>
/// Knows the fenced units of this machine, and when they must stop. With the defaults, and a last heartbeat at second 0, they stop at 30,
/// are killed at 40, and start elsewhere at 45. <see cref="FenceGuard"/> does the work.
/// </summary>
public sealed class UnitFence(AssignmentWatch watch, FenceRecord record, FenceSettings settings, TimeProvider time, ILogger log)
{
    private readonly Lock _saving = new();
    private FenceState _state = record.Read() ?? new([], time.GetTimestamp());
    private FenceState? _saved;

    public FenceSettings Settings => settings;

    public ImmutableSortedSet<string> Units => State.Units;

    /// <summary>True if units stop unless the machine hears from etcd.</summary>
    public bool IsArmed => State is { Units.IsEmpty: false, SafeAt: not null };

    /// <summary>The time since the units were last known to be safe. Zero unless the fence is armed.</summary>
    public TimeSpan Silence => State is { Units.IsEmpty: false, SafeAt: { } safeAt } ? time.GetElapsedTime(safeAt) : TimeSpan.Zero;

    public bool IsStopDue => Silence >= settings.StopAfter;

    public bool IsKillDue => Silence >= settings.StopAfter + settings.Margin;

    /// <summary>False under an engine that chooses no units, because that one does not wait anew after an outage.</summary>
    public bool CanOutlastOutage { get; private set; } = !settings.IsForAll;

    private FenceState State => Volatile.Read(ref _state);

    /// <summary>True if the cluster may give the unit to another machine, and it must not run here then.</summary>
    public bool Bars(string unit) => watch.IsReplaced || (IsStopDue && Units.Contains(unit));

    /// <inheritdoc cref="PublishedState.FenceWait"/>
    public TimeSpan? WaitOf(string unit) => Units.Contains(unit) ? settings.Wait : null;

    /// <summary>Takes the fenced units from the orders. One that leaves stays fenced until it is gone. Returns true after a change.</summary>
    public bool Follow(Assignment orders, IReadOnlyDictionary<string, LocalUnit> local)
    {
        CanOutlastOutage = !settings.IsForAll || orders.Fenced is not null;
        var ordered = orders.Units.Select(unit => unit.Name);
        var named = orders.Fenced ?? (settings.IsForAll ? [.. ordered] : []);
        ImmutableSortedSet<string> units = [.. named, .. Units.Except(ordered).Where(local.ContainsKey)];
        if (units.SetEquals(Units))
        {
            return false;
        }

        Change(state => state with { Units = units });
        Save();
        return true;
    }

    /// <summary>Reports a heartbeat that etcd has accepted. The caller may end a hold only after this.</summary>
    public void OnBeat(long sentAt)
    {
        bool wasHeld = State.SafeAt is null;
        Change(state => state with { SafeAt = sentAt });
        if (wasHeld)
        {
            Save();
        }
    }

    /// <summary>Reports that no engine could act at this time. That comes too late if one may have acted before.</summary>
    public void OnOutage(long askedAt)
    {
        if (!IsStopDue)
        {
            Change(state => askedAt > state.SafeAt ? state with { SafeAt = askedAt } : state);
        }
    }

    /// <summary>Reports that the cluster leaves the units here until a fleetd of this machine has sent its next heartbeat.</summary>
    public void OnHeld()
    {
        Change(state => state with { SafeAt = null });
        Save();
    }

    /// <summary>Writes the record if it is out of date. A heartbeat does not do so itself, because a hanging disk must not delay it.</summary>
    public void Save()
    {
        lock (_saving)
        {
            var state = State;
            if (state == _saved)
            {
                return;
            }

            try
            {
                _saved = state;
                record.Write(state);
            }
            catch (Exception full) when (full is IOException or UnauthorizedAccessException)
            {
                log.TaskFailed("the record of the fence", full.Message);
            }
        }
    }

    private void Change(Func<FenceState, FenceState> change) => ImmutableInterlocked.Update(ref _state, change);
}
