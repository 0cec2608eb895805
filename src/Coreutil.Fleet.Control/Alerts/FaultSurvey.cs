using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>Gathers the facts for one leader, and asks the rules again only if something can have changed.</summary>
internal sealed class FaultSurvey(EtcdSurvey members, ClockSurvey? clocks, TimeProvider time)
{
    private static readonly TimeSpan _membersInterval = TimeSpan.FromSeconds(30);

    /// <summary>Certificates, backups and restarts age without a change of the registry.</summary>
    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(1);

    private readonly RestartHistory _restarts = new();
    private long _askedAt = time.GetTimestamp();
    private Task<EtcdHealth>? _asking;
    private EtcdHealth? _health;
    private IReadOnlyDictionary<string, TimeSpan>? _clockErrors;
    private (RegistrySnapshot Snapshot, EtcdHealth? Health, long Stamp, TimeSpan Pause, Fault[] Faults)? _last;

    public Fault[] Find(RegistrySnapshot snapshot, Alert[] known)
    {
        FollowMembers();
        clocks?.Follow(snapshot.Machines.Values);
        var clockErrors = clocks?.Errors;
        if (_last is { } last)
        {
            bool isSame = ReferenceEquals(snapshot, last.Snapshot) && _health == last.Health && HasSameClocks(clockErrors);
            if (time.GetElapsedTime(last.Stamp) < (isSame ? _patrol : last.Pause))
            {
                return last.Faults;
            }
        }

        long begun = time.GetTimestamp();
        var overview = _health is null ? Survey.Of(snapshot) : Survey.Of(snapshot, _health);
        _restarts.Add(overview.Units, time.GetUtcNow(), row => snapshot.StatesOf(row.Name)
            .Any(state => state.MachineId == row.Machine && state is { State.IsRestartClean: true, IsInCrashLoop: false }));
        _clockErrors = clockErrors;
        var facts = new AlertFacts(snapshot, overview, time.GetUtcNow(), _restarts, known);
        var faults = AlertRules.Find(facts with { Earlier = _last?.Snapshot, ClockErrors = clockErrors });

        // A large or busy leader looks less often, so that its engine keeps the processor.
        var pause = TimeSpan.FromSeconds(Math.Min(time.GetElapsedTime(begun).TotalSeconds * 20, 10));
        _last = (snapshot, _health, time.GetTimestamp(), pause, faults);
        return faults;
    }

    private bool HasSameClocks(IReadOnlyDictionary<string, TimeSpan>? errors) =>
        ReferenceEquals(errors, _clockErrors) || (errors?.Count == 0 && _clockErrors?.Count == 0);

    /// <summary>It never waits, so a silent member delays no other alert.</summary>
    private void FollowMembers()
    {
        if (_asking is { IsCompletedSuccessfully: true })
        {
            _health = _asking.Result;
        }

        if (time.GetElapsedTime(_askedAt) >= _membersInterval)
        {
            (_askedAt, _asking) = (time.GetTimestamp(), members.ReadAsync(CancellationToken.None));
        }
    }
}
