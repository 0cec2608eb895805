using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>The history of one wanted instance, or of one copy of a global unit, as its hosts saw it.</summary>
/// <param name="machine">The machine of a global unit's copy, otherwise null.</param>
internal sealed class InstanceRecord(Job job, SimulatedMachine? machine, TimeSpan now)
{
    private readonly Dictionary<string, TimeSpan> _healthyUntil = new(StringComparer.Ordinal);
    private string[] _healthyHashes = [];

    public Job Job { get; set; } = job;

    public string Name => Job.Name;

    public string Service { get; } = ServiceOf(job.Name);

    /// <summary>The machine of a global unit's copy, otherwise null.</summary>
    public SimulatedMachine? Machine => machine;

    /// <summary>The hash of the file that the registry has for it.</summary>
    public string Hash => Job.Version.On(machine?.Id ?? "");

    public TimeSpan WantedSince { get; } = now;

    public bool IsHealthy => _healthyHashes.Length > 0;

    /// <summary>The time since when <see cref="IsHealthy"/> has its value.</summary>
    public TimeSpan Since { get; private set; } = now;

    /// <summary>A voluntary stop has taken it down, and it has not been healthy since.</summary>
    public bool IsStopped { get; private set; }

    /// <summary>The last time when no machine had a place for it.</summary>
    public TimeSpan HomelessUntil { get; set; } = TimeSpan.MinValue;

    public static string ServiceOf(string unit) => UnitName.Template(unit) ?? unit;

    public bool IsHealthySince(TimeSpan time) => IsHealthy && Since <= time;

    public bool IsDownSince(TimeSpan time) => !IsHealthy && Since <= time;

    /// <summary>True if it was healthy with this file at some moment from that time on.</summary>
    public bool HasServed(string hash, TimeSpan since) =>
        _healthyHashes.Contains(hash) || (_healthyUntil.TryGetValue(hash, out var until) && until >= since);

    /// <param name="healthyHashes">The files of its healthy copies. A machine that was given up may still have a second copy.</param>
    public void Observe(string[] healthyHashes, TimeSpan time)
    {
        foreach (string hash in _healthyHashes)
        {
            _healthyUntil[hash] = time;
        }

        Since = IsHealthy == healthyHashes.Length > 0 ? Since : time;
        _healthyHashes = healthyHashes;
        IsStopped &= !IsHealthy;
    }

    public void OnVoluntaryStop(TimeSpan time)
    {
        Observe([], time);
        IsStopped = true;
    }

    public override string ToString() => machine is null ? Name : $"{Name} on {machine.Id}";
}
