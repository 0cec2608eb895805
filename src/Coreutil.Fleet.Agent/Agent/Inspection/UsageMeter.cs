using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Inspection;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Measures this machine and its units, only when it is asked. All who ask during a measurement share it.</summary>
public sealed class UsageMeter(Workloads workloads, string machineId, TimeProvider time)
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestSearch = TimeSpan.FromSeconds(7);
    private readonly Lock _lock = new();
    private Task<MachineUsage>? _measuring;

    public Task<MachineUsage> MeasureAsync(CancellationToken cancel)
    {
        lock (_lock)
        {
            if (_measuring is not { IsCompleted: false })
            {
                _measuring = Task.Run(MeasureAllAsync, CancellationToken.None);
            }

            return _measuring.WaitAsync(cancel);
        }
    }

    /// <summary>Returns the ticks of all cores. Waiting for a disk counts as idle (proc_stat(5)).</summary>
    private static (long Busy, long All, int Cores) ReadTicks()
    {
        var stat = KernelTable.Read("/proc/stat");
        long[] ticks = [.. stat.Values("cpu").Take(8).Select(word => KernelTable.ParseNumber(word) ?? 0)];
        long idle = ticks.Skip(3).Take(2).Sum();
        return (ticks.Sum() - idle, ticks.Sum(), stat.Names.Count(name => name is ['c', 'p', 'u', _, ..]));
    }

    private static double Rounded(double cores) => Math.Round(Math.Max(0, cores), 3);

    private async Task<MachineUsage> MeasureAllAsync()
    {
        var found = await FindAllAsync();
        var mounts = new ControlGroupMounts();
        var units = Task.WhenAll(found.Select(unit => MeasureAsync(unit.Name, unit.Workload, mounts)));
        var before = ReadTicks();
        await Task.Delay(_period, time);
        var after = ReadTicks();
        double share = (double)(after.Busy - before.Busy) / Math.Max(1, after.All - before.All);
        var memory = KernelTable.Read("/proc/meminfo");
        long? total = memory.Number("MemTotal") * 1024;
        long? used = total - (memory.Number("MemAvailable") * 1024);
        return new(machineId, [.. (await units).OfType<UnitUsage>()], Rounded(share * after.Cores), after.Cores, used, total);
    }

    private async Task<(string Name, Workload Workload)[]> FindAllAsync()
    {
        Workload unanswered = new Workload.Unknown("the unit manager or the container engine did not answer in time");
        (string Name, Workload Workload)[] found = [.. workloads.Units.Select(name => (name, unanswered))];
        using var late = new CancellationTokenSource(_longestSearch, time);
        try
        {
            var options = new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = late.Token };
            await Parallel.ForAsync(0, found.Length, options, async (index, cancel) =>
                found[index].Workload = await workloads.FindAsync(found[index].Name, cancel));
        }
        catch (OperationCanceledException)
        {
            // The units that were found still get their figures.
        }

        return found;
    }

    private async Task<UnitUsage?> MeasureAsync(string name, Workload workload, ControlGroupMounts mounts)
    {
        switch (workload)
        {
            case Workload.Processes(var pids):
                return await MeasureAsync(name, new(UsageCounters.FindOwnGroups(mounts, pids[0], name), pids));
            case Workload.InContainer(var container):
                // Only the cgroup shows that Docker's number of the process is valid here. Podman is a child of fleetd.
                var groups = UsageCounters.FindOwnGroups(mounts, container.Pid, container.Id);
                return groups.Length > 0 || container.Engine == ContainerEngine.Podman
                    ? await MeasureAsync(name, new(groups, [container.Pid]))
                    : new(name, Error: "fleetd does not see the cgroup of its container");
            case Workload.Unknown(var reason):
                return new(name, Error: reason);
            default:
                return null;
        }
    }

    private async Task<UnitUsage> MeasureAsync(string name, UsageCounters counters)
    {
        long begin = time.GetTimestamp();
        double before = counters.ReadCpuSeconds();
        await Task.Delay(_period, time);
        double cores = (counters.ReadCpuSeconds() - before) / time.GetElapsedTime(begin).TotalSeconds;
        return new(name, Rounded(cores), counters.ReadMemory());
    }
}
