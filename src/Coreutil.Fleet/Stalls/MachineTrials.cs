using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Stalls;

/// <summary>
/// Tries what the start of a unit needs: a synced write, and an answer of the unit manager and of the container engine. An idle machine
/// does none of that by itself, and would learn of a fault only from its next unit.
/// </summary>
/// <param name="directory">The state directory of fleetd.</param>
internal sealed class MachineTrials(string directory, IUnitManager manager, TimeProvider time)
{
    /// <summary>Any name will do, because a manager also answers for a unit that it does not know.</summary>
    private const string AnyUnit = "sysinit.target";

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    /// <summary>An engine that starts with many containers takes connections long before it answers.</summary>
    private static readonly TimeSpan _engineLimit = TimeSpan.FromMinutes(1);

    private readonly LoopProgress _disk = new();
    private readonly LoopProgress _manager = new();
    private readonly LoopProgress _engine = new();
    private volatile string? _diskError;

    /// <inheritdoc cref="Containers.MachineContainers.IsEngineHungAsync"/>
    public Func<CancellationToken, Task<bool>> IsEngineHungAsync { get; init; } = _ => Task.FromResult(false);

    public WatchedPart[] Parts =>
    [
        new(_disk, _limit, DescribeDisk) { IsDependency = true },
        new(_manager, _limit, () => "its unit manager does not answer") { IsDependency = true, HidesStates = true },

        // No loop waits for the engine, so its hang explains no other stall.
        new(_engine, _engineLimit, () => "its container engine does not answer") { WorksWithoutStore = true },
    ];

    /// <summary>Each trial has its own loop, so that a hang of one does not hide the others.</summary>
    public Task RunAsync(CancellationToken cancel) => Waiting.UntilFirstEndAsync(
        [stop => RepeatAsync(TryDiskAsync, stop), stop => RepeatAsync(TryManagerAsync, stop), stop => RepeatAsync(TryEngineAsync, stop)],
        cancel);

    internal async Task TryDiskAsync(CancellationToken cancel)
    {
        _disk.Begin();
        try
        {
            await Task.Run(WriteFile, cancel).WaitAsync(cancel);
            _diskError = null;
            _disk.End();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _diskError = failure.Reason();
        }
    }

    internal async Task TryManagerAsync(CancellationToken cancel)
    {
        _manager.Begin();
        try
        {
            await manager.ReadStatesAsync([AnyUnit], cancel);
            _manager.End();
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // The work stays open, so failures add up to a stall as silence does.
        }
    }

    internal async Task TryEngineAsync(CancellationToken cancel)
    {
        _engine.Begin();
        if (!await IsEngineHungAsync(cancel))
        {
            _engine.End();
        }
    }

    private async Task RepeatAsync(Func<CancellationToken, Task> trial, CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(_interval, time, cancel);
            await trial(cancel);
        }
    }

    /// <summary>The file is new each time, because a disk without free blocks or inodes still lets an old one be overwritten.</summary>
    private void WriteFile()
    {
        using var file = File.Create(Path.Combine(directory, "trial"), bufferSize: 0, FileOptions.DeleteOnClose);
        file.Write(new byte[4096]);
        file.Flush(flushToDisk: true);
    }

    private string DescribeDisk() => _diskError is { } error
        ? $"its disk refuses a write to {directory}: {error}"
        : $"its disk does not complete a write to {directory}";
}
