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
        _vault.On("dump", "echo authority");
    }

    private string Variables => $"{_vault.Root}/cluster.env";

    public void Dispose() => _vault.Dispose();

    [Fact]
    public async Task An_upgraded_cluster_is_one_cluster()
    {
        _vault.Lists(Snapshot(1), Snapshot(2) with { Cluster = "a" }, Snapshot(3) with { Cluster = "a" });

        Assert.Equal("00000003", await FetchAsync());
        Assert.Equal("00000001", await FetchAsync(snapshot: "00000001"));
    }

    [Fact]
    public async Task The_later_backups_of_a_cluster_that_went_back_are_not_passed_over()
    {
        _vault.Lists(Snapshot(1), Snapshot(2) with { Cluster = "a" }, Snapshot(3), Snapshot(4));

        await RefusesAsync("went back to 0.5.0.*\n  --cluster a .*\n  --snapshot 00000004 ");
        Assert.Equal("00000004", await FetchAsync(snapshot: "00000004"));
    }

    [Fact]
    public async Task A_drill_never_passes_for_its_original()
    {
        _vault.Lists(Snapshot(1) with { Cluster = "a" }, Snapshot(2) with { Cluster = "b", Ancestor = "a" });

        await RefusesAsync("several clusters.*\n  --cluster b .*restored from a\n  --cluster a ");
        Assert.Equal("00000001", await FetchAsync(cluster: "a"));
    }

    [Fact]
    public async Task Clusters_without_tags_are_told_apart_by_their_authorities()
    {
        _vault.Lists(Snapshot(1), Snapshot(2));
        Assert.Equal("00000002", await FetchAsync());

        _vault.On("dump", "echo $5");

        await RefusesAsync("--snapshot 00000002.*\n  --snapshot 00000001");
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
