using Coreutil.Cluster.Backups;
using Coreutil.Tests.Fleet.Backups;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Cluster.Backups;

// coreutil setup restore --from.
public sealed class BackupDownloadTests : IDisposable
{
    private readonly ScriptedRestic _vault = new("cluster");

    public BackupDownloadTests()
    {
        File.WriteAllText(Variables, $"\uFEFFRESTIC_REPOSITORY={_vault.Root}/store\r\nRESTIC_PASSWORD=\"abc123$#\"\r\n");
        _vault.On("restore", "[ \"$RESTIC_PASSWORD\" = 'abc123$#' ]");
    }

    private string Variables => $"{_vault.Root}/cluster.env";

    public void Dispose() => _vault.Dispose();

    [Fact]
    public async Task The_newest_backup_of_the_only_cluster_is_taken_unless_one_is_named()
    {
        _vault.Lists(Snapshot(2) with { Cluster = "a" }, Snapshot(3) with { Cluster = "a" });

        Assert.Equal("00000003", await FetchAsync());
        Assert.Equal("00000002", await FetchAsync(snapshot: "00000002"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_backup_without_a_cluster_is_not_passed_over(int day)
    {
        _vault.Lists(Snapshot(day), Snapshot(2) with { Cluster = "a" });

        await RefusesAsync($"(?s)name no cluster(?=.*--cluster a )(?=.*--snapshot 0000000{day} )");
        Assert.Equal("00000002", await FetchAsync(cluster: "a"));
    }

    [Fact]
    public async Task A_drill_never_passes_for_its_original()
    {
        _vault.Lists(Snapshot(1) with { Cluster = "a" }, Snapshot(2) with { Cluster = "b", Ancestor = "a" });

        await RefusesAsync("several clusters.*\n  --cluster b .*restored from a\n  --cluster a ");
        Assert.Equal("00000001", await FetchAsync(cluster: "a"));
    }

    [Fact]
    public async Task A_backup_without_a_cluster_is_taken_only_by_its_id()
    {
        _vault.Lists(Snapshot(1), Snapshot(2));

        await RefusesAsync("name no cluster, so choose one:\n  --snapshot 00000002 [^\n]*$");
        Assert.Equal("00000001", await FetchAsync(snapshot: "00000001"));
    }

    [Fact]
    public async Task An_empty_repository_and_a_missing_file_are_named()
    {
        await RefusesAsync("has no backup of a cluster");
        File.Delete(Variables);
        await RefusesAsync("cannot read .*cluster.env");
    }

    private async Task RefusesAsync(string pattern) =>
        Assert.Matches(pattern, (await Assert.ThrowsAsync<BackupException>(() => FetchAsync())).Message);

    private async Task<string> FetchAsync(string? cluster = null, string? snapshot = null)
    {
        var download = new BackupDownload(Variables, $"{_vault.Root}/new", _ => { }, _vault.Time) { ResticProgram = _vault.Restic.Program };
        return Path.GetFileName(await download.RunAsync(cluster, snapshot, TestContext.Current.CancellationToken));
    }
}
