using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Keeps the recent events of all units, by their object paths. A signal does not name the type of its job. The unit's states show it,
/// because systemd sends them before the end of the job.
/// </summary>
internal sealed class JobSignals
{
    private const int MostEvents = 4096;
    private readonly Lock _lock = new();
    private readonly Queue<UnitEvent> _events = new();
    private readonly Dictionary<string, Activity> _activities = new(StringComparer.Ordinal);

    // The units that have tried to start since they last got a job.
    private readonly HashSet<string> _tried = new(StringComparer.Ordinal);

    public UnitEvent[] Of(IEnumerable<string> units)
    {
        var names = units.ToDictionary(SystemdManagerCalls.ObjectPath, StringComparer.Ordinal);
        lock (_lock)
        {
            return [.. _events.Where(one => names.ContainsKey(one.Unit)).Select(one => one with { Unit = names[one.Unit] })];
        }
    }

    /// <summary>The calls must not overlap.</summary>
    public void OnSignal(Message signal)
    {
        var reader = signal.GetBodyReader();
        switch (signal.MemberAsString)
        {
            case "JobNew" or "JobRemoved":
                uint job = reader.ReadUInt32();
                reader.ReadObjectPathAsString();
                string path = SystemdManagerCalls.ObjectPath(reader.ReadString());
                Add(new(path, signal.MemberAsString == "JobNew" ? UnitEventKind.Queued : KindOf(path, reader.ReadString()), job));
                _tried.Remove(path);
                break;
            case "PropertiesChanged" when reader.ReadString() == "org.freedesktop.systemd1.Unit":
                OnChanged(signal.PathAsString!, reader.ReadDictionaryOfStringToVariantValue());
                break;
            case "UnitRemoved":
                string removed = SystemdManagerCalls.ObjectPath(reader.ReadString());
                _activities.Remove(removed);
                _tried.Remove(removed);
                break;
        }
    }

    private static bool IsEnding(Activity activity) => activity == Activity.Deactivating || activity.IsDown();

    private UnitEventKind KindOf(string path, string result)
    {
        bool isStart = _tried.Contains(path) || _activities.GetValueOrDefault(path).IsUp();
        return result == "done" && !isStart ? UnitEventKind.Stopped : UnitEvent.KindOf(result);
    }

    private void OnChanged(string path, Dictionary<string, VariantValue> properties)
    {
        if (!properties.TryGetValue("ActiveState", out var state) || !properties.TryGetValue("ConditionTimestamp", out var checkedAt))
        {
            return;
        }

        var before = _activities.GetValueOrDefault(path);
        var now = _activities[path] = UnitState.ActivityOf(state.GetString());
        if (IsEnding(now) && !IsEnding(before) && properties["InactiveExitTimestamp"].GetUInt64() > 0)
        {
            Add(new(path, UnitEventKind.WentDown));
        }

        bool isSkipped = now.IsDown() && checkedAt.GetUInt64() > 0 && !properties["ConditionResult"].GetBool();
        bool hasBegun = before.IsDown() && now == Activity.Activating && properties["SubState"].GetString() != "auto-restart";
        if (isSkipped || hasBegun)
        {
            _tried.Add(path);
        }
    }

    private void Add(UnitEvent one)
    {
        lock (_lock)
        {
            _events.Enqueue(one);
            if (_events.Count > MostEvents)
            {
                _events.Dequeue();
            }
        }
    }
}
