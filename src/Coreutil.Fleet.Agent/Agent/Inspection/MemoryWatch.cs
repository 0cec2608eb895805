using System.Text.RegularExpressions;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>
/// Notices when the kernel kills for lack of memory, and finds the largest unit. It measures units only around such times.
/// </summary>
public sealed partial class MemoryWatch(LocalUnits units, Workloads workloads, UsageMeter meter, Action onChanged, TimeProvider time)
{
    private const double ScarceShare = 0.1;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    /// <summary>The kills are reported until there has been none for this long.</summary>
    private static readonly TimeSpan _calm = TimeSpan.FromMinutes(10);

    private Dictionary<string, int> _raised = [];
    private long? _counted;
    private long _killedAt;
    private UnitUsage? _largest;

    public MemoryKills? Kills { get; private set; }

    /// <summary>Returns the kills since the boot. In a container, its cgroup's count leaves out those of the other guests.</summary>
    public Func<long?> CountKills { get; init; } = () =>
        KernelTable.Read("/sys/fs/cgroup/memory.events").Number("oom_kill") ?? KernelTable.Read("/proc/vmstat").Number("oom_kill");

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; await Task.Delay(_interval, time, cancel))
        {
            using var pass = Progress.BeginPass();
            await CountAsync(cancel);
            await RaiseContainersAsync(cancel);
        }
    }

    private static bool IsScarce()
    {
        var memory = KernelTable.Read("/proc/meminfo");
        return memory.Number("MemAvailable") < ScarceShare * memory.Number("MemTotal");
    }

    [GeneratedRegex("OOMScoreAdjust|--oom-score-adj")]
    private static partial Regex OwnScore();

    private async Task CountAsync(CancellationToken cancel)
    {
        long? counted = CountKills();
        long added = Math.Max(0, counted - _counted ?? 0);
        (_counted, _killedAt) = (counted, added > 0 ? time.GetTimestamp() : _killedAt);
        long count = time.GetElapsedTime(_killedAt) < _calm ? added + (Kills?.Count ?? 0) : 0;

        // The victim may be the largest unit itself, so its size before the kill and after its restart count too.
        var earlier = count > 0 ? _largest : null;
        var present = count > 0 || IsScarce() ? (await meter.MeasureAsync(cancel)).Units : [];
        _largest = present.Prepend(earlier).MaxBy(unit => unit?.Memory);
        var kills = count > 0 ? new MemoryKills(count, _largest?.Name ?? "", _largest?.Memory ?? 0) : null;
        if ((kills?.Count, kills?.Largest) != (Kills?.Count, Kills?.Largest))
        {
            Kills = kills;
            onChanged();
        }
    }

    /// <summary>The container of a unit's own <c>docker run</c> is a child of the engine, and so lacks the unit's score.</summary>
    private async Task RaiseContainersAsync(CancellationToken cancel)
    {
        _raised = _raised.Where(known => Directory.Exists($"/proc/{known.Value}")).ToDictionary();
        foreach (var (name, unit) in units.Current)
        {
            bool isDue = unit is { IsStarted: true, Container: not null, Application.Container: null } && !_raised.ContainsKey(name);
            if (!isDue || OomScore.Raised is not { } score || OwnScore().IsMatch(unit.Text ?? ""))
            {
                continue;
            }

            if (await workloads.FindAsync(name, cancel) is Workload.InContainer(var container))
            {
                var group = UsageCounters.FindOwnGroups(new(), container.Pid, container.Id).FirstOrDefault();
                Array.ForEach(group?.ReadProcesses() ?? [], pid => OomScore.TrySet(pid, score));
                _raised[name] = container.Pid;
            }
        }
    }
}
