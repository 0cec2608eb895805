using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>
/// Follows faults over time, and decides what the receiver must hear. An entry leaves the ledger only after the receiver has accepted
/// its end, so a leader that continues from the stored ledger may repeat a message, but drops none.
/// </summary>
internal sealed class AlertTracker(AlertLedger stored)
{
    public static readonly TimeSpan MessageInterval = TimeSpan.FromMinutes(1);

    /// <summary>This many messages in <see cref="_earlyWindow"/> may come before their minute, so that no storm is a flood.</summary>
    private const int MostEarlyMessages = 5;

    private static readonly TimeSpan _earlyWindow = TimeSpan.FromMinutes(10);

    /// <summary>The shortest time before an early message, which has a new alert.</summary>
    private static readonly TimeSpan _newsInterval = TimeSpan.FromSeconds(10);

    /// <summary>A fault must be absent for this long, so that a unit that keeps crashing has one alert.</summary>
    private static readonly TimeSpan _calm = TimeSpan.FromSeconds(15);

    /// <summary>Shorter faults are not stored, so that ordinary starts cost no write.</summary>
    private static readonly TimeSpan _worthStoring = TimeSpan.FromMinutes(1);

    /// <summary>The fault of a route is stored earlier, because a new leader has no time to begin its delay anew.</summary>
    private static readonly TimeSpan _urgentWorthStoring = TimeSpan.FromSeconds(10);

    /// <summary>It outlasts the usual delays of a route.</summary>
    private static readonly TimeSpan _longestHold = TimeSpan.FromSeconds(90);

    /// <summary>The shortest time before the message of an event. Only a program that keeps changing its primary reaches it.</summary>
    private static readonly TimeSpan _eventInterval = TimeSpan.FromSeconds(5);

    /// <summary>An event stays for this long, so that a user or Prometheus sees it.</summary>
    private static readonly TimeSpan _eventLife = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan _reminder = TimeSpan.FromDays(1);

    private readonly OrderedDictionary<(string Name, string Subject), FiredAlert> _fired =
        new(stored.Fired.DistinctBy(fired => fired.Alert.Key).Select(fired => KeyValuePair.Create(fired.Alert.Key, fired)));

    private readonly Dictionary<(string Name, string Subject), DateTimeOffset> _absentSince = [];
    private readonly FlapMemory _flaps = new();
    private readonly List<DateTimeOffset> _earlyMessages = [];
    private Alert[] _pending = stored.Pending;
    private AlertLedger _delivery = stored;
    private DateTimeOffset? _heldSince;

    public Alert[] Known => [.. Firing.Select(fired => fired.Alert).Concat(_pending).DistinctBy(alert => alert.Key)];

    public AlertSetting? Setting => _delivery.Setting;

    public bool IsDelivering => _delivery.DeliveryError is null;

    /// <inheritdoc cref="AlertLedger.Primaries"/>
    public KnownPrimary[] Primaries { get; private set; } = stored.Primaries;

    private FiredAlert[] Firing => [.. _fired.Values.Where(fired => !fired.HasEnded)];

    public AlertLedger ToLedger(DateTimeOffset now) => _delivery with
    {
        Fired = [.. _fired.Values],
        Pending = Array.FindAll(_pending, alert => IsWorthStoring(alert, now)),
        Primaries = Primaries,
    };

    /// <summary>Takes both together, so that a ledger never has a new primary without the alert for it.</summary>
    public void OnPrimaries(KnownPrimary[] primaries, Alert[] changes, DateTimeOffset now)
    {
        Primaries = primaries;
        foreach (var change in changes)
        {
            _fired[change.Key] = new(change with { Since = now });
        }
    }

    public void Observe(Fault[] faults, AlertSetting? setting, DateTimeOffset now)
    {
        if (setting != Setting)
        {
            // A new receiver knows nothing yet.
            _delivery = AlertLedger.Empty with { Setting = setting, Attempted = _delivery.Attempted };
            Array.ForEach(Firing, fired => _fired[fired.Alert.Key] = fired with { Told = null });
        }

        Begin(faults, now);
        End(faults, now);
        DropOldEvents(now);
        LimitEnded();
    }

    /// <summary>Returns the entries for a message, the most important first. Empty if none is due.</summary>
    /// <param name="isMachineSilent">A machine has missed its heartbeat, so its routes may be down already.</param>
    public FiredAlert[] FindMessage(DateTimeOffset now, bool isMachineSilent = false)
    {
        _earlyMessages.RemoveAll(sent => (now - sent).Duration() >= _earlyWindow);
        var due = Setting is null || FollowsWithin(ChooseInterval(), now) ? [] : FindDue(now);
        _heldSince = due is [] ? null : _heldSince ?? now;
        return due is [] || IsHeldBack(due, now, isMachineSilent) ? [] : due;
    }

    public void OnAttempt(DateTimeOffset? time)
    {
        if (time is { } now && FollowsWithin(MessageInterval, now))
        {
            _earlyMessages.Add(now);
        }

        _delivery = _delivery with { Attempted = time };
    }

    /// <param name="error">Null if the receiver has accepted the message.</param>
    public void OnSent(FiredAlert[] sent, string? error, DateTimeOffset now)
    {
        _delivery = _delivery with { DeliveryError = error };
        foreach (var told in error is null ? sent : [])
        {
            // The alert may have ended, or begun anew, while the message was under way.
            var key = told.Alert.Key;
            if (!_fired.TryGetValue(key, out var current) || current.Alert.Since != told.Alert.Since)
            {
                continue;
            }

            if (told.HasEnded && current.HasEnded)
            {
                _fired.Remove(key);
            }
            else
            {
                _fired[key] = current with { Told = told.HasEnded ? null : now };
            }
        }
    }

    public void OnHeartbeat(string? error) => _delivery = _delivery with { HeartbeatError = error };

    private static bool IsUrgentNews(FiredAlert fired) =>
        IsUntoldEvent(fired) || (fired is { Told: null, HasEnded: false } && AlertKind.IsUrgent(fired.Alert));

    private static bool IsUntoldEvent(FiredAlert fired) => fired.Told is null && AlertKind.IsEvent(fired.Alert);

    private static bool IsWorthStoring(Alert pending, DateTimeOffset now) =>
        now - pending.Since >= (AlertKind.IsUrgent(pending) ? _urgentWorthStoring : _worthStoring);

    /// <summary>The clock of the last leader may have been ahead.</summary>
    private bool FollowsWithin(TimeSpan interval, DateTimeOffset now) => (now - _delivery.Attempted)?.Duration() < interval;

    /// <summary>Returns the shortest time between the last message and the next one.</summary>
    private TimeSpan ChooseInterval()
    {
        if (!IsDelivering)
        {
            return MessageInterval;
        }

        if (_fired.Values.Any(IsUntoldEvent))
        {
            return _eventInterval;
        }

        bool hasNews = Firing.Any(fired => fired.Told is null);
        return hasNews && _earlyMessages.Count < MostEarlyMessages ? _newsInterval : MessageInterval;
    }

    private void Begin(Fault[] faults, DateTimeOffset now)
    {
        var known = Known.ToDictionary(alert => alert.Key);
        List<Alert> pending = [];
        foreach (var (found, delay) in faults)
        {
            var alert = found with { Since = known.GetValueOrDefault(found.Key)?.Since ?? now - _flaps.CreditOf(found, now) };
            _absentSince.Remove(alert.Key);
            if (_fired.TryGetValue(alert.Key, out var fired) && !fired.HasEnded)
            {
                _fired[alert.Key] = fired with { Alert = alert };
            }
            else if (now - alert.Since >= delay)
            {
                // A receiver that has not heard of the end has nothing new to learn.
                _fired[alert.Key] = fired is not null && AlertKind.IsUrgent(alert) ? fired with { HasEnded = false } : new(alert);
            }
            else
            {
                pending.Add(alert);
            }
        }

        _pending = [.. pending];
        _flaps.OnPass(pending.IntersectBy(faults.Where(fault => fault.AddsUp).Select(fault => fault.Alert.Key), alert => alert.Key), now);
    }

    private void End(Fault[] faults, DateTimeOffset now)
    {
        var lasting = Firing.Where(fired => !AlertKind.IsEvent(fired.Alert));
        foreach (var fired in lasting.ExceptBy(faults.Select(fault => fault.Alert.Key), fired => fired.Alert.Key))
        {
            var key = fired.Alert.Key;
            _absentSince.TryAdd(key, now);
            if (now - _absentSince[key] >= _calm)
            {
                _absentSince.Remove(key);
                _fired[key] = fired with { HasEnded = true };
                _flaps.OnEnded(fired.Alert, now);
            }
        }
    }

    private void DropOldEvents(DateTimeOffset now)
    {
        foreach (var fired in Firing.Where(fired => AlertKind.IsEvent(fired.Alert)))
        {
            bool isAwaited = Setting is not null && fired.Told is null;
            if (!isAwaited && (now - fired.Alert.Since)?.Duration() >= _eventLife)
            {
                _fired.Remove(fired.Alert.Key);
            }
        }
    }

    /// <summary>Ended alerts wait only for a receiver. If that stays away, one entry stands for those beyond the limit.</summary>
    private void LimitEnded()
    {
        Alert[] ended = [.. _fired.Values.Where(fired => fired.HasEnded).Select(fired => fired.Alert)];
        if (Setting is null)
        {
            Array.ForEach(ended, alert => _fired.Remove(alert.Key));
            return;
        }

        var byName = ended.Where(alert => alert.Subject != AlertRules.Others).GroupBy(alert => alert.Name);
        foreach (var surplus in byName.SelectMany(same => same.Skip(AlertRules.MostSubjects)))
        {
            var others = AlertRules.OthersLike(surplus, "some");
            _fired.Remove(surplus.Key);
            _fired.TryAdd(others.Key, new(others, HasEnded: true));
        }
    }

    private FiredAlert[] FindDue(DateTimeOffset now)
    {
        // A reminder takes the other old alerts along, so that they share one message a day.
        var age = _fired.Values.Any(fired => now - fired.Told >= _reminder) ? _reminder / 2 : _reminder;
        var due =
            _fired.Values.Where(fired => fired.Told is null || (fired.HasEnded ? !MayReturn(fired.Alert, now) : now - fired.Told >= age));
        // A site that may be down again in a moment is not introduced by its end.
        due = due.Select(fired => fired with { HasEnded = fired.HasEnded && !MayReturn(fired.Alert, now) });
        return [.. due.OrderByDescending(IsUrgentNews).ThenBy(fired => fired.Told)];
    }

    private bool MayReturn(Alert ended, DateTimeOffset now) =>
        AlertKind.IsUrgent(ended) && (_flaps.Holds(ended, now) || _pending.Any(alert => alert.Key == ended.Key));

    /// <summary>A message waits for a route that is about to fire, if the next one could follow only a minute later.</summary>
    private bool IsHeldBack(FiredAlert[] due, DateTimeOffset now, bool isMachineSilent)
    {
        bool isRouteNear = isMachineSilent || _pending.Any(AlertKind.IsUrgent);
        int earlyMessages = _earlyMessages.Count + (FollowsWithin(MessageInterval, now) ? 1 : 0);
        return isRouteNear && earlyMessages >= MostEarlyMessages && !IsUrgentNews(due[0]) && now - _heldSince <= _longestHold;
    }
}
