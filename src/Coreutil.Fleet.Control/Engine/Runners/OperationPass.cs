using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Collects the decisions of one pass. They all come before the first write, so each pass measures every waiting time.</summary>
internal sealed class OperationPass(ClusterState state, RegistryIndex index, Steadiness timers)
{
    private readonly List<Func<CancellationToken, Task<ulong>>> _writes = [];

    public ClusterState State => state;

    public RegistryIndex Index => index;

    /// <summary>True if an operation waits for time to pass.</summary>
    public bool IsBusy { get; set; }

    /// <summary>All that the operations need now. The machines forget any other preparation.</summary>
    public List<Preparation> Preparations { get; } = [];

    /// <summary>Returns for how long the named value has been the same.</summary>
    public TimeSpan Measure(string name, object value) => timers.Measure(name, value);

    public StageTimes MeasureStage(string name, object stage, bool isHealthy)
    {
        var steady = Measure($"health of {name}", (stage, isHealthy));
        return new(Measure(name, stage), isHealthy ? steady : TimeSpan.Zero);
    }

    /// <param name="write">Returns its index, or 0 if the pass may go on.</param>
    public void Add(Func<CancellationToken, Task<ulong>> write) => _writes.Add(write);

    /// <summary>Ends with the first change, because <see cref="StopRule"/> must see a claim before it allows another one.</summary>
    public async Task<ulong> WriteAsync(CancellationToken cancel)
    {
        foreach (var write in _writes)
        {
            if (await write(cancel) is > 0 and var written)
            {
                return written;
            }
        }

        return 0;
    }
}
