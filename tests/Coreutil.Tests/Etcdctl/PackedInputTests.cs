using System.Formats.Tar;
using System.IO.Compression;
using Coreutil.Applets.Etcdctl;
using Coreutil.Cluster.Backups;
using Coreutil.Core.Packing;

namespace Coreutil.Tests.Etcdctl;

/// <summary>A command that reads a snapshot, a backup or a dump does not call a packed file damaged.</summary>
public sealed class PackedInputTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("packed").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("etcdctl3 snapshot restore FILE --data-dir NEW", "gzip -dc <FILE >unpacked")]
    [InlineData("etcdctl3 snapshot status FILE", "gzip -dc <FILE >unpacked")]
    [InlineData("etcdctl backup --snapshot FILE NEW", "gzip -dc <FILE >unpacked")]
    [InlineData("etcdctl import --snap FILE", "gzip -dc <FILE >unpacked")]
    [InlineData("etcdctl backup --data-dir FILE --backup-dir NEW", "tar -xf FILE")]
    [InlineData("etcdctl import-data FILE NEW", "tar -xf FILE")]
    public async Task Each_command_tells_how_to_unpack_its_input(string line, string command)
    {
        string file = Write("saved.gz", Gzip());

        var run = await ProgramRun.OfAsync(Fill(line));

        Assert.NotEqual(0, run.Code);
        Assert.Contains($"{file} is compressed with gzip: unpack it with '{Fill(command)}'", run.Error, StringComparison.Ordinal);

        string Fill(string text) =>
            text.Replace("FILE", file, StringComparison.Ordinal).Replace("NEW", $"{_directory}/new", StringComparison.Ordinal);
    }

    [Fact]
    public void The_restore_of_a_cluster_tells_how_to_unpack_its_backup()
    {
        var refusal = Assert.Throws<BackupException>(() => new BackupDirectory(Write("b", Gzip())).FindNewest(DateTimeOffset.UnixEpoch));

        Assert.Contains("unpack it with 'tar -xf", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "is compressed with gzip: unpack it with 'gzip -dc")]
    [InlineData(false, "the dump is compressed with gzip: unpack it first")]
    public async Task A_packed_dump_is_named_in_a_file_and_in_a_pipe(bool isFile, string advice)
    {
        using var input = new DumpReader(isFile ? File.OpenRead(Write("dump", Gzip())) : new MemoryStream(Gzip()));

        var refusal = await Assert.ThrowsAsync<FormatException>(() => input.ReadAsync(Cancel));

        Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
    }

    // The first bytes of what xz, zstd, pzstd, bzip2 and gzip write.
    [Theory]
    [InlineData("s", "FD377A585A000004", "xz -dc <")]
    [InlineData("s", "28B52FFD0458", "zstd -dc <")]
    [InlineData("s", "502A4D1804000000", "zstd -dc <")]
    [InlineData("s", "425A683931415926", "bzip2 -dc <")]
    [InlineData("s.tar.gz", "1F8B0800", "tar -xf ")]
    [InlineData("s.tgz", "1F8B0800", "tar -xf ")]
    [InlineData("s.gz", "00000000", null)]
    [InlineData("s.gz", "", null)]
    public void The_first_bytes_tell_the_format(string name, string head, string? command) =>
        Assert.Equal(command, PackedFile.Explain(Write(name, Convert.FromHexString(head)))?.Split('\'')[1].Split('/')[0]);

    [Fact]
    public async Task A_snapshot_in_an_archive_is_not_called_damaged()
    {
        string folder = Directory.CreateDirectory($"{_directory}/folder").FullName;
        Write("folder/db", [1, 2, 3]);
        await ZipFile.CreateFromDirectoryAsync(folder, $"{_directory}/z", Cancel);
        await TarFile.CreateFromDirectoryAsync(folder, $"{_directory}/t", includeBaseDirectory: false, Cancel);

        var zip = await ProgramRun.OfAsync($"etcdctl3 snapshot restore {_directory}/z --data-dir {_directory}/new");
        var tar = await ProgramRun.OfAsync($"etcdctl3 snapshot restore {_directory}/t --data-dir {_directory}/new");

        Assert.Contains("is compressed with zip: unpack it with 'unzip ", zip.Error, StringComparison.Ordinal);
        Assert.Contains("is an archive of tar: unpack it with 'tar -xf ", tar.Error, StringComparison.Ordinal);
    }

    private static byte[] Gzip()
    {
        using var packed = new MemoryStream();
        using (var packing = new GZipStream(packed, CompressionLevel.Fastest))
        {
            packing.Write("content"u8);
        }

        return packed.ToArray();
    }

    private string Write(string name, byte[] bytes)
    {
        string path = Path.Combine(_directory, name);
        File.WriteAllBytes(path, bytes);
        return path;
    }
}
