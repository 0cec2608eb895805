using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>Starts of a member with damaged files or a new address, as etcd(1) describes them in RECOVERY.</summary>
public sealed partial class RecoveryTests : IAsyncLifetime
{
    private const int Written = 14;
    private readonly LoneMember _member = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Segments => $"{_member.Data}/member/wal";

    private string Segment => Directory.GetFiles(Segments, "*.wal").Single();

    private string Snapshot => SnapshotFile.Files($"{_member.Data}/member/snap").First();

    private EtcdConfig Forced => _member.Config with { ForcesNewCluster = true };

    /// <summary>A new member writes four entries of its own, so the snapshot has the first eight keys.</summary>
    public async ValueTask InitializeAsync()
    {
        await _member.StartAsync(_member.Config with { SnapshotCount = 12, SnapshotsFollowStoreSize = false });
        for (int number = 1; number <= Written; number++)
        {
            await _member.SetAsync($"/k{number:00}");
        }

        await _member.StopAsync();
        Assert.Equal(12ul, SnapshotFile.IndexOf(Snapshot));
    }

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    // A link to itself stands for any other failure of the lock, such as a read-only disk.
    [Fact]
    public void Only_a_held_lock_is_blamed_on_another_process()
    {
        using var held = DataDirectory.Open(_member.Config);
        Assert.Contains("another process", Refusal(), StringComparison.Ordinal);

        File.Delete($"{_member.Data}/member/lock");
        File.CreateSymbolicLink($"{_member.Data}/member/lock", "lock");
        Assert.StartsWith("cannot use the data directory", Refusal(), StringComparison.Ordinal);

        string Refusal() => Assert.Throws<EtcdStartException>(() => DataDirectory.Open(_member.Config)).Message;
    }

    [Fact]
    public async Task A_forced_cluster_without_data_warns_that_it_is_empty()
    {
        await using var member = new LoneMember();

        await member.StartAsync(member.Config with { ForcesNewCluster = true });

        Assert.Equal(1, member.Log.Count($"finds no data in {member.Data}"));
    }

    [Fact]
    public async Task Damage_that_a_snapshot_covers_stops_neither_a_start_nor_a_backup()
    {
        Damage("/k03");

        DataDirectoryBackup.Copy(_member.Data, "", $"{_member.Root}/backup", "");
        await _member.StartAsync();

        Assert.Equal(Written, await CountKeysAsync());
        Assert.Equal(1, _member.Log.Count($"{Segment} is damaged at byte"));
        await _member.StartAsync(Forced with { DataDirectory = $"{_member.Root}/backup" });
        Assert.Equal(Written, await CountKeysAsync());
    }

    [Fact]
    public async Task Other_damage_needs_a_flag_that_names_the_loss_and_its_files_are_kept_each_time()
    {
        await _member.StartAsync();
        string before = await _member.Members.IdentifyAsync(Cancel);
        await _member.StopAsync();
        Damage("/k12");
        byte[] damaged = File.ReadAllBytes(Segment);

        string refusal = await RefusalAsync(_member.Config);
        Assert.Contains("loses the entries from 16 to at least 19.", refusal, StringComparison.Ordinal);
        Assert.EndsWith("The readable ones among them change \"/k13\", \"/k14\"", refusal, StringComparison.Ordinal);
        Assert.Equal(refusal, await RefusalAsync(Forced));
        Assert.Equal(refusal, await RefusalAsync(_member.Config with { AcceptsLossAfter = 15 }));
        Assert.Equal(damaged, File.ReadAllBytes(Segment));

        var accepting = Forced with { AcceptsLossAfter = OfferIn(refusal) };
        await _member.StartAsync(accepting);
        Assert.Equal(11, await CountKeysAsync());
        Assert.NotEqual(before, await _member.Members.IdentifyAsync(Cancel));
        Assert.Equal(1, _member.Log.Count("has lost the entries from 16"));

        // The flags stay in the unit file, and the disk fails again.
        await _member.SetAsync("/later");
        await _member.SetAsync("/last");
        await _member.StopAsync();
        Damage("/later");
        await _member.StartAsync(Forced with { AcceptsLossAfter = OfferIn(await RefusalAsync(accepting)) });

        Assert.Equal(11, await CountKeysAsync());
        Assert.Equal(damaged, File.ReadAllBytes(Directory.GetFiles($"{Segments}.damaged", "*.wal").Single()));
        Assert.Single(Directory.GetFiles($"{Segments}.damaged", "*.snap"));
        Assert.Single(Directory.GetFiles($"{Segments}.damaged-2", "*.wal"));
    }

    [Theory]
    [InlineData(null, "holds no log")]
    [InlineData("", ".wal is empty or no log of coreutil's etcd")]
    [InlineData("text of another program", ".wal is empty or no log of coreutil's etcd")]
    public async Task A_lost_log_is_named_and_the_snapshot_can_start_without_it(string? content, string cause)
    {
        if (content is null)
        {
            Directory.Delete(Segments, recursive: true);
        }
        else
        {
            File.WriteAllText(Segment, content);
        }

        string refusal = await RefusalAsync(_member.Config);
        await _member.StartAsync(Forced with { AcceptsLossAfter = OfferIn(refusal) });

        Assert.Contains(cause, refusal, StringComparison.Ordinal);
        Assert.Equal(8, await CountKeysAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_without_a_snapshot_does_not_start_empty_in_another_wal_dir(bool isOfEarlierRelease)
    {
        File.Delete(Snapshot);
        if (isOfEarlierRelease)
        {
            File.Delete($"{_member.Data}/member/snap/log-place");
        }

        var moved = _member.Config with { WalDirectory = $"{_member.Root}/fast" };
        Assert.Contains($"has written it to {Segments}", await RefusalAsync(moved), StringComparison.Ordinal);

        File.Move(Segment, $"{moved.WalDirectory}/{Path.GetFileName(Segment)}");
        await _member.StartAsync(moved);
        Assert.Equal(Written, await CountKeysAsync());
        await _member.StopAsync();
        Assert.Contains($"has written it to {moved.WalDirectory}", await RefusalAsync(_member.Config), StringComparison.Ordinal);

        Directory.Delete(moved.WalDirectory, recursive: true);
        Assert.Contains("although the member has written one there", await RefusalAsync(moved), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_lost_last_segment_is_reported_by_a_backup_and_by_a_start()
    {
        await _member.StartAsync();
        for (int number = 0; Directory.GetFiles(Segments, "*.wal").Length == 1; number++)
        {
            await _member.Keys.SetAsync($"/large{number}", new string('x', 3 << 20), new(), Cancel);
        }

        await _member.StopAsync();
        File.Delete(Directory.GetFiles(Segments, "*.wal").Max(StringComparer.Ordinal)!);

        string warning = Assert.Single(DataDirectoryBackup.Copy(_member.Data, "", $"{_member.Root}/backup", ""));
        await _member.StartAsync();

        Assert.Contains("is full, and no file follows it", warning, StringComparison.Ordinal);
        Assert.Equal(1, _member.Log.Count(warning));
    }

    [Fact]
    public async Task An_empty_snapshot_and_a_foreign_file_are_named()
    {
        string snapshot = Snapshot;
        File.WriteAllText(snapshot, "");
        File.WriteAllText($"{Segments}/notes.wal", "text");
        Assert.StartsWith("notes.wal is no segment", await RefusalAsync(_member.Config), StringComparison.Ordinal);
        File.Delete($"{Segments}/notes.wal");

        await _member.StartAsync();

        Assert.Equal(1, _member.Log.Count($"{snapshot} is empty"));
        Assert.Equal(Written, await CountKeysAsync());
    }

    [Fact]
    public async Task A_new_peer_address_is_reported_and_a_forced_start_takes_it()
    {
        var moved = _member.Config with { InitialAdvertisePeerUrls = [new("http://127.0.0.2:2380")] };
        await _member.StartAsync(moved);
        string id = await _member.Members.IdentifyAsync(Cancel);
        Assert.Equal(1, _member.Log.Count("at http://localhost:2380,http://localhost:7001"));
        Assert.Equal(1, _member.Log.Count($"etcdctl member update {id} http://127.0.0.2:2380"));

        foreach (var config in (EtcdConfig[])[moved with { ForcesNewCluster = true }, moved, Forced])
        {
            await _member.StartAsync(config);

            var self = Assert.Single(await _member.Members.ListAsync(Cancel));
            Assert.Equal((id, "http://127.0.0.2:2380"), (self.IdText, Assert.Single(self.PeerUrls)));
            Assert.Equal(0, _member.Log.Count("etcdctl member update"));
        }
    }

    [GeneratedRegex(@"--accept-loss-after=(\d+)")]
    private static partial Regex Offer();

    private static ulong OfferIn(string refusal) => ulong.Parse(Offer().Match(refusal).Groups[1].Value, provider: null);

    private async Task<string> RefusalAsync(EtcdConfig config) =>
        (await Assert.ThrowsAsync<EtcdStartException>(() => _member.StartAsync(config))).Message;

    private async Task<int> CountKeysAsync() => (await _member.Keys.GetAsync("/", new(IsQuorum: true), Cancel)).Node.Nodes.Length;

    private void Damage(string key)
    {
        byte[] bytes = File.ReadAllBytes(Segment);
        bytes[bytes.AsSpan().IndexOf(Encoding.ASCII.GetBytes(key))] ^= 1;
        File.WriteAllBytes(Segment, bytes);
    }
}
