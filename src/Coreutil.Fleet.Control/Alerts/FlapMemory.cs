using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>What a leader remembers of the faults that come and go, so that they give one message, and neither none nor many.</summary>
internal sealed class FlapMemory
{
    private static readonly TimeSpan _firstHold = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan _laterHold = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan _lifetime = TimeSpan.FromMinutes(10);

    private readonly Dictionary<(string, string), (DateTimeOffset Time, TimeSpan Hold)> _ends = [];
    private Dictionary<(string, string), Sighting> _sightings = [];

    /// <summary>Returns for how long a fault that has just returned counts as present already.</summary>
    public TimeSpan CreditOf(Alert alert, DateTimeOffset now) =>
        _sightings.TryGetValue(alert.Key, out var last) && last.CreditAt(now) > TimeSpan.Zero ? last.CreditAt(now) : TimeSpan.Zero;

    /// <param name="pending">The faults that add up, and have not lasted for their delay.</param>
    public void OnPass(IEnumerable<Alert> pending, DateTimeOffset now)
    {
        _sightings = _sightings.Where(one => one.Value.CreditAt(now) > TimeSpan.Zero).ToDictionary();
        foreach (var alert in pending)
        {
            _sightings[alert.Key] = new(now, now - alert.Since ?? TimeSpan.Zero);
        }

        foreach (var (key, _) in _ends.Where(end => now - end.Value.Time > _lifetime))
        {
            _ends.Remove(key);
        }
    }

    public void OnEnded(Alert alert, DateTimeOffset now) =>
        _ends[alert.Key] = (now, _ends.ContainsKey(alert.Key) ? _laterHold : _firstHold);

    /// <summary>True while the end of an alert is too young to be told.</summary>
    public bool Holds(Alert ended, DateTimeOffset now) => _ends.TryGetValue(ended.Key, out var end) && now - end.Time < end.Hold;

    /// <summary>A pause takes half of its length away, so the credit grows if a fault has more than a third of the time.</summary>
    private readonly record struct Sighting(DateTimeOffset Time, TimeSpan Credit)
    {
        public TimeSpan CreditAt(DateTimeOffset now) => Credit - ((now - Time) / 2);
    }
}
