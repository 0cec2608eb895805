using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>A data directory of upstream etcd looks like coreutil's. The server recognises it and does not write to it.</summary>
public sealed class OriginalDataTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("etcd-data-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Theory]
    [InlineData("member/wal/0000000000000000-0000000000000000.wal", "upstream etcd")]
    [InlineData("member/snap/db", "etcd 3")]
    [InlineData("log", "etcd 0.4")]
    public void A_data_directory_of_upstream_etcd_is_refused_unchanged(string file, string named)
    {
        byte[] frame = [4, 0, 0, 0, 0, 0, 0, 0, 0x08, 0x04, 0x10, 0x00];
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_path, file))!);
        File.WriteAllBytes(Path.Combine(_path, file), frame);
        File.WriteAllText(Path.Combine(_path, "conf"), "{}");
        string[] before = Tree();

        var refusal = Assert.Throws<EtcdStartException>(() => DataDirectory.Open(new EtcdConfig { DataDirectory = _path }));

        Assert.Contains(named, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, Tree());
    }

    [Theory]
    [InlineData(0x00)]
    [InlineData(0x84)]
    public void The_refusal_of_a_log_of_etcd_2_or_3_names_the_import(byte padding)
    {
        string wal = Directory.CreateDirectory($"{_path}/wal").FullName;
        File.WriteAllBytes($"{wal}/0000000000000000-0000000000000000.wal", [4, 0, 0, 0, 0, 0, 0, padding, 0x08, 0x04, 0x10, 0x00]);
        var config = new EtcdConfig { DataDirectory = _path, WalDirectory = wal };

        var refusal = Assert.Throws<EtcdStartException>(() => DataDirectory.Open(config));

        Assert.EndsWith($"etcdctl import-data --wal-dir {wal} {_path} NEW-DIRECTORY", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_database_that_a_mistaken_start_of_etcd_3_has_left_does_not_hide_the_own_data()
    {
        string before;
        await using (var first = await EtcdServerTests.StartAsync(_path, isForced: false, out _))
        {
            before = first.MemberId;
        }

        await File.WriteAllBytesAsync($"{_path}/member/snap/db", new byte[4096], TestContext.Current.CancellationToken);

        await using var second = await EtcdServerTests.StartAsync(_path, isForced: false, out _);
        Assert.Equal(before, second.MemberId);
    }

    [Fact]
    public void An_unfinished_import_does_not_start_as_an_empty_store()
    {
        Directory.CreateDirectory(Path.Combine(_path, OriginalData.UnfinishedImport));

        var refusal = Assert.Throws<EtcdStartException>(() => DataDirectory.Open(new EtcdConfig { DataDirectory = _path }));

        Assert.Contains("an import that has not finished", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_empty_directory_is_initialised()
    {
        using var opened = DataDirectory.Open(new EtcdConfig { DataDirectory = _path });

        Assert.True(Directory.Exists(opened.WalPath));
    }

    private string[] Tree() => [.. Directory.EnumerateFileSystemEntries(_path, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)];
}
