using Coreutil.Fleet.Overview;

namespace Coreutil.Fleet.Alerts;

/// <summary>Remembers when this leader has seen the units' counts of restarts rise.</summary>
public sealed class RestartHistory
{
    private const int MostRemembered = 10;
    private static readonly TimeSpan _window = TimeSpan.FromMinutes(15);
    private Dictionary<(string Unit, string Machine), (int Count, DateTimeOffset[] Times)> _units = [];
    private DateTimeOffset? _begun;

    /// <summary>True once the history covers the whole window.</summary>
    public bool IsComplete { get; private set; }

    public int CountRecent(UnitRow row) => _units.TryGetValue((row.Name, row.Machine), out var seen) ? seen.Times.Length : 0;

    /// <param name="isRoutine">True for a unit whose last run has lasted and has ended well, as a queue's worker does on purpose.</param>
    public void Add(IEnumerable<UnitRow> rows, DateTimeOffset now, Func<UnitRow, bool>? isRoutine = null)
    {
        _begun ??= now;
        IsComplete = now - _begun >= _window;
        _units = rows.Where(row => row.Restarts > 0)
            .ToDictionary(row => (row.Name, row.Machine), row => (row.Restarts, TimesOf(row, now, isRoutine?.Invoke(row) == true)));
    }

    private DateTimeOffset[] TimesOf(UnitRow row, DateTimeOffset now, bool isRoutine)
    {
        // The first count may have grown over months.
        if (!_units.TryGetValue((row.Name, row.Machine), out var seen) || row.Restarts < seen.Count)
        {
            return isRoutine ? [] : [now];
        }

        var added = Enumerable.Repeat(now, isRoutine ? 0 : Math.Min(row.Restarts - seen.Count, MostRemembered));
        return [.. seen.Times.Where(time => now - time < _window).Concat(added).TakeLast(MostRemembered)];
    }
}
