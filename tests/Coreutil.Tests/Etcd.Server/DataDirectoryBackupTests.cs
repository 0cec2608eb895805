using System.Text;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>Copies of a data directory whose log has several segments.</summary>
public sealed class DataDirectoryBackupTests : IDisposable
{
    private const int SmallSegment = 4096;
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-backup-").FullName;

    public DataDirectoryBackupTests()
    {
        Directory.CreateDirectory(Segments);
        Directory.CreateDirectory(Snapshots);
    }

    private string Segments => $"{_directory}/data/member/wal";

    private string Snapshots => $"{_directory}/data/member/snap";

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // A snapshot may have replaced the first segments of the log. Then the remaining segments are copied.
    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public void A_copy_contains_every_entry_and_no_ID_of_its_member(int covered)
    {
        Write(entries: 42, covered);

        DataDirectoryBackup.Copy($"{_directory}/data", "", $"{_directory}/copy", "");

        var snapshot = SnapshotFile.ReadNewest($"{_directory}/copy/member/snap", SnapshotCodec.Read).Snapshot ?? StoreSnapshot.Empty;
        using var directory = new WalDirectory($"{_directory}/copy/member/wal");
        var (log, content) = WriteAheadLog.Open(directory, "", snapshot.Position);
        Assert.Equal((ulong)covered, snapshot.Position.Index);
        Assert.Equal(Enumerable.Range(covered + 1, 42 - covered).Select(Payload), content.Entries.Select(entry => entry.Payload.ToArray()));
        Assert.Equal(new HardState(1, null, 41), content.State);
        Assert.EndsWith(MemberIdentity.OfBackup, log.Writer, StringComparison.Ordinal);
        Assert.DoesNotContain("1", log.Writer.Split('/'));
        Assert.All(
            Directory.GetFiles($"{_directory}/copy", "*", SearchOption.AllDirectories),
            file => Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file)));
    }

    // The running member is still writing this batch and has not acknowledged it.
    [Fact]
    public void An_incomplete_batch_is_omitted()
    {
        Write(entries: 42);
        string last = Directory.GetFiles(Segments).Order(StringComparer.Ordinal).Last();
        byte[] bytes = File.ReadAllBytes(last);
        File.WriteAllBytes(last, bytes[..(bytes.AsSpan().LastIndexOf("42"u8) + 1)]);

        DataDirectoryBackup.Copy($"{_directory}/data", "", $"{_directory}/copy", $"{_directory}/log");

        using var directory = new WalDirectory($"{_directory}/log");
        Assert.Equal(41, WriteAheadLog.Open(directory, "", default).Content.Entries.Count);
    }

    [Fact]
    public void An_unusable_directory_is_refused_with_the_reason()
    {
        AssertRefused("holds no log");

        Write(entries: 42);
        Directory.CreateDirectory($"{_directory}/copy/member/snap/other");
        AssertRefused("copy/member/snap is not empty: it holds other");
        Directory.Delete($"{_directory}/copy", recursive: true);

        string second = Directory.GetFiles(Segments).Order(StringComparer.Ordinal).ElementAt(1);
        byte[] bytes = File.ReadAllBytes(second);
        bytes[20] ^= 1;
        File.WriteAllBytes(second, bytes);
        AssertRefused($"{Segments}, {Path.GetFileName(second)} is damaged at byte 0");
    }

    private void AssertRefused(string cause)
    {
        var refusal = Assert.Throws<EtcdStartException>(() => DataDirectoryBackup.Copy($"{_directory}/data", "", $"{_directory}/copy", ""));
        Assert.Contains(cause, refusal.Message, StringComparison.Ordinal);
        if (Directory.Exists($"{_directory}/copy/member/wal"))
        {
            Directory.Delete($"{_directory}/copy/member/wal", recursive: true);
        }
    }

    private void Write(int entries, int covered = 0)
    {
        using var directory = new WalDirectory(Segments);
        var (log, _) = WriteAheadLog.Open(directory, "1/1", after: default, SmallSegment);
        for (int index = 1; index <= entries; index++)
        {
            log.Append(new HardState(1, null, (ulong)index - 1), [new Entry((ulong)index, 1, EntryKind.Command, Payload(index))]);
        }

        if (covered > 0)
        {
            SnapshotFile.Write(Snapshots, new StoreSnapshot(new LogPosition(1, (ulong)covered), StoreView.Empty, []));
            log.DeleteThrough((ulong)covered);
        }

        Assert.InRange(directory.List().Count, 2, 9);
    }

    private static byte[] Payload(int index) => [StoreCommandCodec.Format, .. Encoding.ASCII.GetBytes($"{index}")];
}
