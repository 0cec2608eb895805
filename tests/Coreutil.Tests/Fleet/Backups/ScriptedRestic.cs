using System.Text;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Tests.Fleet.Backups;

/// <summary>A directory with the data of a unit, and a restic whose answers the test chooses. DataWorkTests has the real one.</summary>
internal sealed class ScriptedRestic : IDisposable
{
    public const string Saves = """echo '{"snapshot_id":"0123abcd4567"}'""";

    public ScriptedRestic(string repository = "db.service", SnapshotOwner? owner = null)
    {
        Store = $"{Root}/store/{repository}";
        Directory.CreateDirectory(Store);
        Directory.CreateDirectory(Data);
        File.WriteAllText($"{Data}/file", "present");
        Restic = new(new("vault", Secret, repository), $"{Root}/cache", Time, TestContext.Current.CancellationToken)
        {
            Program = $"{Repository.Root}/tests/Coreutil.Tests/Fleet/Backups/restic.sh",
            Owner = owner ?? new([]),
        };
        Lists();
        On("backup", Saves);
        On("forget", "");
        On("check", "");
    }

    public string Root { get; } = Directory.CreateTempSubdirectory("restic").FullName;

    public string Data => $"{Root}/db";

    public SteppedTime Time { get; } = new();

    public Restic Restic { get; }

    public string Calls => File.ReadAllText($"{Store}/calls");

    private byte[] Secret => Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY={Root}/store\nRESTIC_PASSWORD=opensesame");

    private string Store { get; }

    public static DataSnapshot Snapshot(int day) =>
        new($"{day:x8}", DateTimeOffset.UnixEpoch.AddDays(day), Generation: 1, Files: 1, Bytes: 7, TimeSpan.Zero);

    public static async Task FailsAsync(Task work, string pattern) =>
        Assert.Matches(pattern, (await Assert.ThrowsAnyAsync<IOException>(() => work)).Message);

    public WorkOrder OrderOf(DataTask task) => new(task, $"{Root}/state") { Paths = [Data], Secret = Secret };

    /// <summary>Does all that the process of a task does between its order and its result.</summary>
    public Task<DataResult> WorkAsync(WorkOrder order) =>
        new DataWork(Root, Time) { ResticProgram = Restic.Program }.RunAsync(order, TestContext.Current.CancellationToken);

    public void On(string command, string script) => File.WriteAllText($"{Store}/{command}", script);

    public void Lists(params DataSnapshot[] snapshots)
    {
        On("snapshots", $"echo '[{string.Join(',', snapshots.Select(JsonOf))}]'");

        static string JsonOf(DataSnapshot one) =>
            $$"""{"id":"{{one.Id}}","tags":["{{string.Join("\",\"", SnapshotList.TagsOf(one).Split(','))}}"]}""";
    }

    public void Dispose() => Directory.Delete(Root, recursive: true);
}
