using System.Text;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Backups;

/// <summary>A store for one version of the real restic. Each machine is a directory with the unit's data in "db".</summary>
internal sealed class RealStore(string version) : IDisposable
{
    public static readonly DataTask Backup = new("1", DataAction.Backup, "db.service", ["state:db"])
    {
        Secret = "vault",
        Keep = BackupSettings.DefaultKeep,
        MayCreate = true,
        Owner = new(["aaaaaaaa"]),
        DataId = "rows",
    };

    public static readonly DataTask Verify = Backup with { Action = DataAction.Verify };

    public string Program { get; } = PeerFiles.Cached($"restic-{version}/usr/bin/restic");

    public string Root { get; } = Directory.CreateTempSubdirectory("store").FullName;

    public string Address { get => field ?? $"{Root}/store"; set; }

    private byte[] Secret => Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY={Address}\nRESTIC_PASSWORD=opensesame");

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public Restic NewRestic(TimeProvider? time = null) =>
        new(new("vault", Secret, "db.service"), $"{Root}/cache", time ?? TimeProvider.System, Cancel) { Program = Program };

    public Task<string> ShellAsync(string script) =>
        new FileTools(TimeProvider.System, Cancel).RunAsync("bash", "-ec", $"cd {Root}; mkdir -p m1/db m2/db\n{script}");

    public async Task<DataResult> RunAsync(DataTask task, string machine = "m1")
    {
        var result = await TryAsync(task, machine);
        Assert.True(result.Error is null, result.Error);
        return result;
    }

    public async Task<DataResult> FailsAsync(DataTask task, string expected, string machine = "m1")
    {
        var result = await TryAsync(task, machine);
        Assert.True(result.Error?.Contains(expected, StringComparison.Ordinal), result.Error ?? "it has succeeded");
        return result;
    }

    /// <summary>Returns the result of the download.</summary>
    public async Task<DataResult> RestoreAsync(DataTask task, string machine)
    {
        var result = await RunAsync(task with { Action = DataAction.Download }, machine);
        await RunAsync(task with { Action = DataAction.Install }, machine);
        return result;
    }

    public void Dispose() => Directory.Delete(Root, recursive: true);

    private Task<DataResult> TryAsync(DataTask task, string machine)
    {
        var order = new WorkOrder(task, $"{Root}/{machine}/state") { Paths = [$"{Root}/{machine}/db"], Secret = Secret };
        return new DataWork(Root, TimeProvider.System) { ResticProgram = Program }.RunAsync(order, Cancel);
    }
}
