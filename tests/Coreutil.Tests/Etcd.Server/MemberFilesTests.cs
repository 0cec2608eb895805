using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>A data directory in the formats of other releases.</summary>
public sealed class MemberFilesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-files-").FullName;

    public MemberFilesTests()
    {
        Directory.CreateDirectory(Snapshots);
        Directory.CreateDirectory(Segments);
        File.WriteAllText($"{Data}/member/lock", "");
    }

    private string Data => $"{_directory}/data";

    private string Snapshots => $"{Data}/member/snap";

    private string Segments => $"{Data}/member/wal";

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("command", "has command format 7, this release reads 2 to 6")]
    [InlineData("snapshot", "has snapshot format 4, this release reads 2 to 3")]
    [InlineData("log", "has log format 2, this release reads 1")]
    public async Task Data_of_a_newer_release_is_refused_and_none_of_its_damage_is_repaired(string kind, string reason)
    {
        WriteNewerData(kind);
        var before = FilesBelow(Data);
        var config = new EtcdConfig { DataDirectory = Data, ListenClientUrls = [], ListenPeerUrls = [] };
        Func<Task>[] uses =
        [
            () => EtcdServer.StartAsync(config, NullLogger.Instance, TimeProvider.System, default),
            () => EtcdServer.StartAsync(config with { ForcesNewCluster = true }, NullLogger.Instance, TimeProvider.System, default),
            () => Task.Run(() => DataDirectoryBackup.Copy(Data, "", $"{_directory}/backup", "")),
        ];

        foreach (var use in uses)
        {
            var refusal = await Assert.ThrowsAsync<EtcdStartException>(use);
            Assert.Contains($"{reason}: use the release that wrote it", refusal.Message, StringComparison.Ordinal);
            Assert.Equal(before, FilesBelow(Data));
        }

        Assert.Empty(FilesBelow($"{_directory}/backup"));
    }

    [Fact]
    public async Task A_backup_from_a_newer_member_is_refused_and_not_called_incomplete()
    {
        using var sent = new MemoryStream("coreutil snap 4\nwith another checksum"u8.ToArray());

        var refusal = await Assert.ThrowsAsync<EtcdStartException>(
            () => DataDirectoryBackup.ReceiveAsync(sent, $"{_directory}/backup", default));

        Assert.Contains("has snapshot format 4", refusal.Message, StringComparison.Ordinal);
    }

    // No entry follows the snapshot, so no command of format 2 is applied at the start.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_forced_cluster_takes_over_the_settings_in_a_snapshot_only_if_release_d8eabb7_wrote_it(bool isOld)
    {
        var settings = Set("/_etcd/config", """{"activeSize":5}""");
        var store = new KeyStore(StoreView.Empty);
        store.Apply(settings);
        WriteLog(isOld ? EncodeInFormat2(default, settings) : Encode(default, settings));
        SnapshotFile.Write(Snapshots, new StoreSnapshot(new LogPosition(1, 1), store.View, []));
        var config = new EtcdConfig { DataDirectory = Data };
        using var data = DataDirectory.Open(config);

        ForcedCluster.Make(data, config, NullLogger.Instance);

        var forced = SnapshotFile.ReadNewest(Snapshots, SnapshotCodec.Read).Snapshot!;
        Assert.Equal(isOld ? 5 : AdminConfig.Default.ActiveSize, AdminConfig.Of(forced.View).ActiveSize);
    }

    private static string[] FilesBelow(string directory) =>
    [
        .. Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
            .Order(StringComparer.Ordinal)
            .Select(path => $"{path} {Crc32C.Compute(0, File.ReadAllBytes(path))}"),
    ];

    /// <summary>Also leaves everything that a start repairs: an unfinished snapshot, a damaged one and a torn batch.</summary>
    private void WriteNewerData(string kind)
    {
        byte[] command = Encode(default, Set("/k"));
        WriteLog(kind == "command" ? [7, .. command[1..]] : command);
        string segment = Assert.Single(Directory.GetFiles(Segments));
        if (kind == "log")
        {
            File.WriteAllBytes(segment, WalBatch.Encode([new WalRecord(WalRecordType.Header, 0, 0, new byte[] { 2 })], 0).Bytes);
        }

        if (kind == "snapshot")
        {
            File.WriteAllText($"{Snapshots}/1-1.snap", "coreutil snap 4\nwith another checksum");
        }

        byte[] log = File.ReadAllBytes(segment);
        int end = WalBatch.Aligned(log.AsSpan().LastIndexOfAnyExcept((byte)0) + 1);
        File.WriteAllBytes(segment, [.. log[..end], .. "cwb1"u8]);
        File.WriteAllText($"{Snapshots}/1-2.snap", "damaged");
        File.WriteAllText($"{Snapshots}/1-3.snap.tmp", "unfinished");
    }

    private void WriteLog(byte[] command)
    {
        using var directory = new WalDirectory(Segments);
        var (log, _) = WriteAheadLog.Open(directory, "1/1", default);
        log.Append(new HardState(1, null, 1), [new Entry(1, 1, EntryKind.Command, command)]);
    }
}
