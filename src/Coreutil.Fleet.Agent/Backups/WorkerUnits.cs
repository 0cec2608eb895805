using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;

namespace Coreutil.Fleet.Backups;

/// <summary>
/// Runs each task as a unit of the machine's manager. So the task outlasts fleetd, and the manager thaws the writers however it ends.
/// </summary>
/// <param name="directory">A private directory in memory, so that a full disk loses no result.</param>
/// <param name="stateDirectory">Keeps the marks of the copies, and the cache of restic.</param>
public sealed class WorkerUnits(IUnitManager manager, string directory, string stateDirectory, TimeProvider time) : IDataWorker
{
    private const string Heading = "# fleetd runs this unit for Backup=.\n";
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _statePause = TimeSpan.FromSeconds(2);

    /// <summary>Returns the present value of a secret, or null if it is not set.</summary>
    public required Func<string, CancellationToken, Task<byte[]?>> ReadSecret { get; init; }

    /// <summary>Returns the cgroup in which a unit works, or null if it does not run.</summary>
    public required Func<string, CancellationToken, Task<string?>> FindGroup { get; init; }

    public required Func<EngineClient> UseEngine { get; init; }

    public LastingVolumes? ImageVolumes { get; init; }

    private DataLocator Locator => new(UseEngine, ImageVolumes, time);

    /// <summary>True for the file of such a unit, which lies among those of the fleet's units.</summary>
    public static bool Is(string loaded) => loaded.StartsWith(Heading, StringComparison.Ordinal);

    public bool IsPausing(DataTask task) => FolderOf(task).IsPausing;

    public Task<PlaceSight?> LookAsync(DataPlace place, CancellationToken cancel) => Locator.LookAsync(place, cancel);

    public Task SyncAsync(DataPlace[] places, CancellationToken cancel) => Locator.SyncAsync(places, cancel);

    public async Task<DataResult> RunAsync(DataTask task, string[] writers, CancellationToken cancel)
    {
        var folder = FolderOf(task);
        if (await IsDownAsync(task, cancel) && folder.ReadResult() is null)
        {
            await StartAsync(await MakeOrderAsync(task, writers, cancel), cancel);
        }

        for (long asked = time.GetTimestamp(); ; await Task.Delay(_poll, time, cancel))
        {
            bool hasEnded = false;
            if (time.GetElapsedTime(asked) >= _statePause)
            {
                (hasEnded, asked) = (await IsDownAsync(task, cancel), time.GetTimestamp());
            }

            var result = folder.ReadResult();
            if (result is not null || hasEnded)
            {
                return result ?? new($"{NameOf(task)} has ended without a result: see its journal");
            }
        }
    }

    public async Task KeepAsync(IEnumerable<DataTask> tasks, CancellationToken cancel)
    {
        // A machine that never had a task need not ask its manager.
        if (!Directory.Exists(directory) && !Directory.Exists(stateDirectory))
        {
            return;
        }

        var wanted = tasks.Select(NameOf).ToHashSet();
        var loaded = (await manager.ReadLoadedUnitsAsync(cancel)).Where(unit => Is(unit.Value)).Select(unit => unit.Key);
        foreach (string name in loaded.Except(wanted))
        {
            await manager.UnloadAsync(name, cancel);
        }

        foreach (var folder in Directory.CreateDirectory(directory, Disk.Private).GetDirectories().Where(one => !wanted.Contains(one.Name)))
        {
            folder.Delete(recursive: true);
        }
    }

    private static string NameOf(DataTask task) => $"fleet-data-{UnitText.HashOf($"{task.Unit} {task.Id}")[..12]}.service";

    private WorkFolder FolderOf(DataTask task) => new(Path.Combine(directory, NameOf(task)));

    private async Task<bool> IsDownAsync(DataTask task, CancellationToken cancel) =>
        (await manager.ReadStatesAsync([NameOf(task)], cancel)).GetValueOrDefault(NameOf(task), UnitState.NotFound).Activity.IsDown();

    private async Task<WorkOrder> MakeOrderAsync(DataTask task, string[] writers, CancellationToken cancel)
    {
        var order = new WorkOrder(task, stateDirectory) { SearchPath = Environment.GetEnvironmentVariable("PATH") };
        if (task.Secret is { } secret)
        {
            order = order with { Secret = await ReadSecret(secret, cancel) ?? throw new IOException(SecretVersion.WhyMissing(secret)) };
        }

        // Single files go to a directory of the user's choice, on a machine that may have no copy.
        bool receives = task.Action is DataAction.Check or DataAction.Download;
        foreach (string key in task.Options.Path is null ? task.Data : [])
        {
            order = order with { Paths = [.. order.Paths, await Locator.LocateAsync(DataPlace.Parse(key), receives, cancel)] };
        }

        if (task.Action is DataAction.Backup or DataAction.FinalBackup or DataAction.Verify)
        {
            order = order with { ImageVolumes = await Locator.ListImageVolumesAsync(task, cancel) };
        }

        try
        {
            var paused = task.Action == DataAction.Backup && task.Pause > TimeSpan.Zero ? writers : [];
            string?[] groups = await Task.WhenAll(paused.Select(unit => FindGroup(unit, cancel)));
            return order with { Groups = [.. groups.OfType<string>().Distinct()] };
        }
        catch (IOException failure)
        {
            return order with { FreezeError = failure.Message };
        }
    }

    private async Task StartAsync(WorkOrder order, CancellationToken cancel)
    {
        var (name, folder) = (NameOf(order.Task), FolderOf(order.Task));
        Directory.CreateDirectory(directory, Disk.Private);
        folder.WriteOrder(order);
        string program = LoadedText.Quote(Environment.ProcessPath ?? "coreutil");
        string command = $"@{program} coreutil data-task {LoadedText.Quote(folder.Location)}";

        // Without dependencies, no slow unit of the host holds the start back.
        string text = $"""
            {Heading}[Unit]
            Description={order.Task.Action} of the data of {order.Task.Unit}
            DefaultDependencies=no
            Conflicts=shutdown.target
            Before=shutdown.target

            [Service]
            ExecStart={command}
            {(order.Groups.Length > 0 ? $"ExecStopPost={command} --thaw" : "")}
            TimeoutStopSec=10

            """;
        await manager.LoadAsync(name, text, cancel);
        await manager.ReloadAsync(cancel);
        await manager.StartAsync(name, cancel);
    }
}
