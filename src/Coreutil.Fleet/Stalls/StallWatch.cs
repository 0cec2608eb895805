using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Stalls;

/// <summary>
/// Finds the parts of this machine that hang. It only reads counters, so no disk and no other process can hold it up. Its result travels
/// with the heartbeat, which would otherwise show only that fleetd can reach etcd.
/// </summary>
/// <param name="hasStore">False while etcd is away. The loops then wait for etcd, which is no fault of this machine.</param>
internal sealed partial class StallWatch(IEnumerable<WatchedPart> parts, Func<bool> hasStore, TimeProvider time, ILogger log)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>It is well above the limit of a loop, so the alert names the loop before the restart.</summary>
    private static readonly TimeSpan _restartLimit = TimeSpan.FromMinutes(3);

    private volatile Finding _finding = new([], HidesStates: false);

    /// <summary>True if a vital loop has hung for a long time, and neither the disk, the unit manager nor etcd explains that.</summary>
    public bool IsHung { get; private set; }

    /// <summary>Adds the present stalls.</summary>
    public MachineVitals Complete(MachineVitals vitals)
    {
        var finding = _finding;
        return vitals with { Stalls = finding.Stalls, HasStaleStates = finding.HidesStates };
    }

    /// <param name="onChanged">Called when a stall has begun or ended.</param>
    public async Task RunAsync(Action onChanged, CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(Interval, time, cancel);
            if (Look())
            {
                onChanged();
            }
        }
    }

    /// <summary>Returns true if the result has changed.</summary>
    internal bool Look()
    {
        bool isStoreAway = !hasStore();
        bool isWorthRestart = false;
        List<WatchedPart> stalled = [];
        foreach (var part in parts)
        {
            if (isStoreAway && !part.IsDependency && !part.WorksWithoutStore)
            {
                part.Progress.Stamp();
            }

            // The first look may come just after the last progress, so it does not count.
            var standstill = (part.Progress.Look() - 1) * Interval;
            if (standstill >= part.Limit)
            {
                stalled.Add(part);
                isWorthRestart |= standstill >= _restartLimit && part.IsWorthRestart();
            }
        }

        // Loops hang with the disk or the manager that they wait for, so they are named only if those work.
        var dependencies = stalled.FindAll(part => part.IsDependency);
        var causes = dependencies is [] ? stalled : dependencies;
        IsHung = isWorthRestart && dependencies is [];
        string[] stalls = [.. causes.OrderByDescending(part => part.HidesStates).Select(part => part.Describe())];
        return Publish(new(stalls, stalled.Exists(part => part.HidesStates)));
    }

    [LoggerMessage(230, LogLevel.Warning, "This machine is stalled: {Reason}")]
    private static partial void LogStall(ILogger log, string reason);

    [LoggerMessage(231, LogLevel.Information, "This machine is no longer stalled")]
    private static partial void LogRecovery(ILogger log);

    private bool Publish(Finding finding)
    {
        var earlier = _finding;
        if (finding.HidesStates == earlier.HidesStates && finding.Stalls.SequenceEqual(earlier.Stalls))
        {
            return false;
        }

        _finding = finding;
        foreach (string stall in finding.Stalls.Except(earlier.Stalls))
        {
            LogStall(log, stall);
        }

        if (finding.Stalls is [])
        {
            LogRecovery(log);
        }

        return true;
    }

    private sealed record Finding(string[] Stalls, bool HidesStates);
}
