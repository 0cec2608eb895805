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

    public void Add(IEnumerable<UnitRow> rows, DateTimeOffset now)
    {
        _begun ??= now;
        IsComplete = now - _begun >= _window;
        _units = rows.Where(row => row.Restarts > 0).ToDictionary(row => (row.Name, row.Machine), row => (row.Restarts, TimesOf(row, now)));
    }

    private DateTimeOffset[] TimesOf(UnitRow row, DateTimeOffset now)
    {
        // The first count may have grown over months.
        if (!_units.TryGetValue((row.Name, row.Machine), out var seen) || row.Restarts < seen.Count)
        {
            return [now];
        }

        var added = Enumerable.Repeat(now, Math.Min(row.Restarts - seen.Count, MostRemembered));
        return [.. seen.Times.Where(time => now - time < _window).Concat(added).TakeLast(MostRemembered)];
    }
}
