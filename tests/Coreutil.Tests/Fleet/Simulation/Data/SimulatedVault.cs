using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Tests.Fleet.Simulation.Data;

/// <summary>The repositories and the disks of a simulation. A volume or directory holds one number.</summary>
internal sealed class SimulatedVault(TimeProvider time)
{
    private static readonly TimeSpan _workTime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<(string Machine, string Unit), int[]> _downloads = [];
    private readonly Dictionary<(string Machine, string Unit), int> _generations = [];

    /// <summary>The names are those of <see cref="SimulatedUnit.Data"/>.</summary>
    public Dictionary<(string Machine, string Data), int> Disks { get; } = [];

    public List<(string Unit, DataSnapshot Snapshot, int[] Content)> Saved { get; } = [];

    /// <summary>The results that tasks get in place of their work.</summary>
    public Dictionary<DataAction, DataResult> Failures { get; } = [];

    /// <summary>The machine of each attempt to open or create a repository for a deployment.</summary>
    public List<string> Probes { get; } = [];

    /// <summary>Each task that has come to its end.</summary>
    public List<DataTask> Tasks { get; } = [];

    /// <summary>The directories that are missing on each machine.</summary>
    public HashSet<string> Vanished { get; } = [];

    /// <summary>The directories that are still there on each machine, but have no files.</summary>
    public HashSet<string> Emptied { get; } = [];

    /// <summary>The paths outside the data that have files.</summary>
    public HashSet<string> FilledPaths { get; } = [];

    public TimeSpan Pause { get; set; } = _workTime;

    public bool HasDownloads => _downloads.Count > 0;

    /// <summary>Says whether a program has written to a volume or directory that <see cref="Disks"/> lacks.</summary>
    public Func<(string Machine, string Data), bool> WasUsed { get; init; } = _ => false;

    /// <summary>Stands for the disk at the end of a run.</summary>
    public Func<DataPlace[], Task> Sync { get; set; } = _ => Task.CompletedTask;

    public IDataWorker WorkerOn(string machine) => new Worker(this, machine, time);

    private static (string, string) DiskOf(string machine, DataPlace place) =>
        (machine, place.Kind == DataKind.Volume ? place.Name : $"/var/lib/{place.Name}");

    private PlaceSight Look(string machine, DataPlace place) => Vanished.Contains(place.Key)
        ? new(null, HasFiles: false)
        : new(new(Birth: "1.0", Inode: 1), HasFiles: !Emptied.Contains(place.Key) && HasFiles(DiskOf(machine, place)));

    private bool HasFiles((string, string) disk) => Disks.ContainsKey(disk) || WasUsed(disk);

    private DataResult CarryOut(DataTask task, string machine)
    {
        var places = task.Data.Select(DataPlace.Parse);
        (string, string)[] disks = [.. places.Select(one => DiskOf(machine, one))];
        switch (task.Action)
        {
            case DataAction.Backup or DataAction.FinalBackup:
                int generation = _generations.GetValueOrDefault((machine, task.Unit), 1);
                var made = new DataSnapshot($"{Saved.Count + 1:x8}", time.GetUtcNow(), generation, Files: 1, Bytes: 4, TimeSpan.Zero)
                {
                    Cluster = task.Owner.Cluster,
                    DataId = task.DataId,
                };
                Saved.Add((task.Unit, made, [.. disks.Select(disk => Disks.GetValueOrDefault(disk))]));
                string? lacking = task.Bounds.WritablePaths.Intersect(FilledPaths).Except(task.Bounds.OmittedPaths).FirstOrDefault();
                return new() { Snapshot = made, Snapshots = List(task.Unit), Gap = lacking is null ? null : $"it lacks {lacking}" };
            case DataAction.Verify when task.Options.IsSample:
                return new() { Check = new() };
            case DataAction.Check or DataAction.Verify or DataAction.Download:
                return Read(task, machine);
            case DataAction.Install when _downloads.Remove((machine, task.Unit), out int[]? content):
                disks.Zip(content).ToList().ForEach(pair => Disks[pair.First] = pair.Second);
                _generations[(machine, task.Unit)] = task.Generation;
                Vanished.ExceptWith(task.Data);
                return new();
            case DataAction.Probe:
                Probes.Add(machine);
                return new();
            case DataAction.Discard:
                _downloads.Remove((machine, task.Unit));
                return new();
            default:
                return new();
        }
    }

    private DataResult Read(DataTask task, string machine)
    {
        if (Array.Find(List(task.Source ?? task.Unit), one => one.Id == (task.Snapshot ?? one.Id)) is not { } found)
        {
            return new("there is no such snapshot");
        }

        if (task.Action == DataAction.Download)
        {
            _downloads[(machine, task.Unit)] = Saved.Find(saved => saved.Snapshot == found).Content;
        }

        return new() { Snapshot = found, Check = task is { Action: DataAction.Verify, Options.Path: null } ? new() : null };
    }

    private DataSnapshot[] List(string unit) =>
        [.. Saved.Where(saved => saved.Unit == unit).Select(saved => saved.Snapshot).OrderByDescending(one => (one.Generation, one.Time))];

    private sealed class Worker(SimulatedVault vault, string machine, TimeProvider time) : IDataWorker
    {
        private readonly HashSet<DataTask> _running = [];

        public async Task<DataResult> RunAsync(DataTask task, string[] writers, CancellationToken cancel)
        {
            _running.Add(task);
            await Task.Delay(task.Action == DataAction.Backup ? vault.Pause : _workTime, time, cancel);
            _running.Remove(task);
            vault.Tasks.Add(task);
            return vault.Failures.GetValueOrDefault(task.Action) ?? vault.CarryOut(task, machine);
        }

        public Task<PlaceSight?> LookAsync(DataPlace place, CancellationToken cancel) =>
            Task.FromResult<PlaceSight?>(vault.Look(machine, place));

        public Task SyncAsync(DataPlace[] places, CancellationToken cancel) => vault.Sync(places);

        public bool IsPausing(DataTask task) => task.Action == DataAction.Backup && _running.Contains(task);

        public Task KeepAsync(IEnumerable<DataTask> tasks, CancellationToken cancel)
        {
            _running.IntersectWith(tasks);
            return Task.CompletedTask;
        }
    }
}
