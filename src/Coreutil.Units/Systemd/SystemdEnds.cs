using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Units.Files;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>Finds out why a unit is down. It gathers the events for <see cref="JobHistory"/> once for each job.</summary>
internal sealed class SystemdEnds(SystemdBus bus, SystemdOptions options)
{
    // The value of si_code in waitid(2).
    private const int Exited = 1;
    private static readonly string[] _bindings = ["BindsTo", "StopPropagatedFrom"];
    private static readonly string[] _needs = ["Requires", "Requisite", "PartOf", .. _bindings];
    private readonly SystemdManagerCalls _calls = new(bus);
    private readonly JobJournal _journal = new(options.IsUser);
    private readonly EndFiles _files = new(Path.Combine(options.UnitsDirectory, ".ends"));
    private readonly ConcurrentDictionary<string, (uint Job, EndCause Cause)> _known = new(StringComparer.Ordinal);

    public JobSignals Signals { get; } = new();

    public async Task<UnitEnd> ReadAsync(string name, CancellationToken cancel)
    {
        var unit = await ReadPropertiesAsync(name, "Unit", cancel);
        var needs = NamesIn(unit, _needs);
        var activity = UnitState.ActivityOf(unit["ActiveState"].GetString());
        bool hasJob = unit["Job"].GetItem(0).GetUInt32() != 0;
        if (hasJob || !activity.IsDown())
        {
            _known.TryRemove(name, out _);
            var earlier = activity.IsDown() ? await _calls.ListAsync(NamesIn(unit, "After"), cancel) : [];
            return new(activity.IsUp() && !hasJob ? EndCause.None : EndCause.Pending, needs)
            {
                Awaited = [.. earlier.Where(row => row.JobId != 0).Select(row => row.Name)],
            };
        }

        var cause = await FindCauseAsync(name, NamesIn(unit, _bindings), cancel);
        var service = UnitName.Suffix(name) == "service" ? await ReadPropertiesAsync(name, "Service", cancel) : null;
        var paths = NamesIn(unit, "DropInPaths").Add(unit["FragmentPath"].GetString());
        if (cause == EndCause.StartFailed && (IsRestartPrevented(service) || StartLimitSettings.AreIn(paths)))
        {
            cause = EndCause.OwnLimit;
        }

        return new(cause, needs, RestartsAlways: service?["Restart"].GetString() == "always");
    }

    public void Forget(string name)
    {
        _known.TryRemove(name, out _);
        _files.Remove(name);
    }

    private static ImmutableArray<string> NamesIn(Dictionary<string, VariantValue> unit, params string[] properties) =>
        [.. properties.Where(unit.ContainsKey).SelectMany(property => unit[property].GetArray<string>())];

    private static bool IsRestartPrevented(Dictionary<string, VariantValue>? service)
    {
        if (service is null || !service.TryGetValue("RestartPreventExitStatus", out var codesAndSignals))
        {
            return false;
        }

        var prevented = codesAndSignals.GetItem(service["ExecMainCode"].GetInt32() == Exited ? 0 : 1);
        return prevented.GetArray<int>().Contains(service["ExecMainStatus"].GetInt32());
    }

    private async Task<EndCause> FindCauseAsync(string name, ImmutableArray<string> boundTo, CancellationToken cancel)
    {
        var last = LastResultOf(name);
        if (_known.TryGetValue(name, out var known) && (last is null || last.Job <= known.Job))
        {
            return known.Cause;
        }

        var group = await ReadGroupAsync(name, cancel);
        var end = new JobHistory(name, group[1..], boundTo).Judge(await ReadEventsAsync(group, last, cancel));
        if (LastResultOf(name) != last)
        {
            return EndCause.Pending;
        }

        if (last is null && _files.Read(name) is var stored && stored.Job >= end.Job)
        {
            end = stored;
        }

        _known[name] = end;
        _files.Write(name, end.Job, end.Cause);
        return end.Cause;
    }

    private UnitEvent? LastResultOf(string name) => Signals.Of([name]).LastOrDefault(one => one.IsResult);

    /// <summary>Returns the unit, followed by all that it needs.</summary>
    private async Task<ImmutableArray<string>> ReadGroupAsync(string name, CancellationToken cancel)
    {
        ImmutableArray<string> group = [name];
        for (int next = 0; next < group.Length; next++)
        {
            var unit = await ReadPropertiesAsync(group[next], "Unit", cancel);
            group = group.AddRange(NamesIn(unit, _needs).Except(group));
        }

        return group;
    }

    private async Task<UnitEvent[]> ReadEventsAsync(ImmutableArray<string> group, UnitEvent? last, CancellationToken cancel)
    {
        // The open jobs are read first, so that none ends unseen in between.
        var stopping = (await _calls.ListAsync(group, cancel)).Where(row => row.JobType == "stop" && row.Name != group[0]);
        UnitEvent[] signals = [.. Signals.Of(group), .. stopping.Select(row => new UnitEvent(row.Name, UnitEventKind.Stopped, row.JobId))];
        if (last is { Kind: not UnitEventKind.Started } && signals.Contains(last with { Kind = UnitEventKind.Queued }))
        {
            return signals;
        }

        // The journal can be behind the signals.
        var logged = await _journal.ReadAsync(group, cancel);
        var newer = signals.Where(one => one.IsResult && !logged.Any(entry => entry.Unit == one.Unit && entry.Job >= one.Job));
        return [.. logged, .. newer];
    }

    private Task<Dictionary<string, VariantValue>> ReadPropertiesAsync(string name, string kind, CancellationToken cancel) =>
        bus.ReadPropertiesAsync(SystemdManagerCalls.ObjectPath(name), kind, cancel);
}
