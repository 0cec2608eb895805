using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server.Wal;

public sealed class SnapshotFileTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("etcd-snap-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public void A_snapshot_can_be_read_with_its_history()
    {
        var written = Snapshot(index: 7, value: "a\uDCFFb");
        SnapshotFile.Write(_path, written);

        var read = Start()!;

        Assert.Equal(written.Position, read.Position);
        Assert.Equal(written.View.Index, read.View.Index);
        var node = read.View.Keys.Find(["d", "k"])!;
        Assert.Equal("a\uDCFFb", node.Value);
        Assert.Equal(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero), node.Deadline);
        Assert.Equal("true", read.View.Auth.Find(["2", "enabled"])!.Value);
        Assert.Equal(written.History.Select(EventCodec.Decode), read.History.Select(EventCodec.Decode));
        Assert.Equal([false, false, false, true], read.History.Select(encoded => EventCodec.Decode(encoded).Removed is not null));
        Assert.Equal(written.HistoryStartsAfter, read.HistoryStartsAfter);
    }

    // The log before a snapshot is deleted as soon as the snapshot has its name. A power failure after that must not leave an empty file.
    [Fact]
    public void A_snapshot_is_synced_before_it_gets_its_name_and_its_name_is_synced_afterwards()
    {
        var snapshot = Snapshot(index: 7, value: "v");
        string file = Path.Combine(_path, SnapshotFile.NameOf(snapshot.Position));
        var steps = new List<(string Step, long Length)>();

        SnapshotFile.Write(_path, snapshot, new DiskSync(
            staged =>
            {
                staged.Flush();
                steps.Add((File.Exists(file) ? "content, too late" : "content", staged.Length));
            },
            directory => steps.Add((File.Exists(file) ? "name" : "name, too early", new FileInfo(file).Length))));

        long length = new FileInfo(file).Length;
        Assert.Equal([("content", length), ("name", length)], steps);
    }

    // etcd.md §7: a damaged snapshot is renamed, and the previous one is used.
    [Fact]
    public void A_snapshot_with_any_changed_byte_is_replaced_by_the_older_one()
    {
        var older = Snapshot(index: 7, value: "v");
        var newer = Snapshot(index: 9, value: "w");
        SnapshotFile.Write(_path, newer);
        string file = Path.Combine(_path, SnapshotFile.NameOf(newer.Position));
        byte[] whole = File.ReadAllBytes(file);
        for (int position = 0; position < whole.Length; position++)
        {
            SnapshotFile.Write(_path, older);
            byte[] damaged = [.. whole];
            damaged[position] ^= 0x10;
            File.WriteAllBytes(file, damaged);

            Assert.Equal(older.Position, Start()!.Position);
            Assert.Equal(damaged, File.ReadAllBytes(file + ".broken"));
        }
    }

    [Fact]
    public void A_snapshot_cut_at_any_byte_is_renamed()
    {
        var snapshot = Snapshot(index: 7, value: "v");
        SnapshotFile.Write(_path, snapshot);
        string file = Path.Combine(_path, SnapshotFile.NameOf(snapshot.Position));
        byte[] whole = File.ReadAllBytes(file);
        for (int length = 0; length < whole.Length; length++)
        {
            File.WriteAllBytes(file, whole[..length]);

            Assert.Null(Start());
        }
    }

    [Fact]
    public void An_unfinished_snapshot_is_deleted()
    {
        var snapshot = Snapshot(index: 7, value: "v");
        Assert.Throws<IOException>(() => SnapshotFile.Write(_path, snapshot, new DiskSync(_ => throw new IOException("no space"), _ => { })));
        Assert.Empty(Directory.GetFiles(_path));

        // The process ended during the write.
        File.WriteAllText(Path.Combine(_path, SnapshotFile.NameOf(snapshot.Position) + ".tmp"), "half");
        Assert.Null(Start());
        Assert.Empty(Directory.GetFiles(_path));
    }

    [Fact]
    public void An_unknown_format_version_does_not_count_as_damage()
    {
        byte[] body = "coreutil snap 9\nwhatever"u8.ToArray();
        File.WriteAllBytes(Path.Combine(_path, "1-1.snap"), [.. body, .. BitConverter.GetBytes(Crc32C.Compute(0, body))]);

        var refusal = Assert.Throws<WalException>(() => Start());

        Assert.Contains("has snapshot format 9, this release reads 2", refusal.Message, StringComparison.Ordinal);
        Assert.True(File.Exists(Path.Combine(_path, "1-1.snap")));
    }

    [Fact]
    public void Damage_that_makes_another_format_number_counts_as_damage()
    {
        var snapshot = Snapshot(index: 7, value: "v");
        SnapshotFile.Write(_path, snapshot);
        string file = Path.Combine(_path, SnapshotFile.NameOf(snapshot.Position));
        byte[] bytes = File.ReadAllBytes(file);
        bytes["coreutil snap ".Length] = (byte)'3';
        File.WriteAllBytes(file, bytes);

        Assert.Null(Start());
        Assert.True(File.Exists(file + ".broken"));
    }

    [Theory]
    [InlineData(128)]
    [InlineData(65_440)] // the next fields cross the end of a part
    [InlineData(3_000_000)]
    public void A_snapshot_keeps_values_of_any_size(int size)
    {
        var written = Snapshot(index: 7, value: new string('v', size));
        SnapshotFile.Write(_path, written);

        var read = Start()!;

        Assert.Equal(size, read.View.Keys.Find(["d", "k"])!.Content.Length);
        Assert.Equal(StoreSnapshot.ChecksumOf(written.View), StoreSnapshot.ChecksumOf(read.View));
    }

    /// <summary>Does the same with the snapshots as the start of a member.</summary>
    private StoreSnapshot? Start()
    {
        var (snapshot, damaged) = SnapshotFile.ReadNewest(_path, SnapshotCodec.Read);
        SnapshotFile.CleanUp(_path, damaged);
        return snapshot;
    }

    private static StoreSnapshot Snapshot(ulong index, string value)
    {
        var now = new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
        var store = new KeyStore(StoreView.Empty);
        StoreCommand[] commands =
        [
            new(StoreAction.Set, "/d/k", now) { Value = value, Deadline = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero) },
            new(StoreAction.Set, "/2/enabled", now) { Space = StoreSpace.Auth, Value = "true" },
            new(StoreAction.Set, "/gone/x", now) { Value = "x" },
            new(StoreAction.Delete, "/gone", now) { IsRecursive = true },
        ];
        var history = commands.SelectMany(command => store.Apply(command).Events).ToArray();
        return new StoreSnapshot(new LogPosition(1, index), store.View, [.. history.Select(EventCodec.Encode)]);
    }
}
