using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Shared;
using Google.Protobuf;

namespace Coreutil.Tests.Etcdctl3;

public sealed class SnapshotTests : Etcdctl3Bench
{
    [Fact]
    public async Task A_failed_or_interrupted_save_keeps_the_last_file_and_damage_is_found()
    {
        await StartAsync();
        string file = PathOf("saved.db");
        string ofKilledSave = $"{file}.0badcafe.part";
        await File.WriteAllTextAsync(ofKilledSave, "");
        File.SetLastWriteTimeUtc(ofKilledSave, DateTime.UtcNow.AddDays(-1));
        await CtlAsync(Own, "put a 1", $"snapshot save {file}");
        await Member.StopAsync();

        AssertFails(await RunAsync(Own, $"etcdctl snapshot save {file} --command-timeout 1ms"), 5, "no snapshot was saved");
        Assert.Equal(130, (await RunAsync(Own, $"etcdctl snapshot save {file}", signal: new(canceled: true))).Code);
        Assert.Equal([file], Directory.GetFiles(PathOf(""), "saved*"));
        Assert.Matches("^[0-9a-f]+, 2, 1, ", await CtlAsync(Own, $"snapshot status {file}"));

        byte[] bytes = await File.ReadAllBytesAsync(file);
        bytes[100] ^= 1;
        await File.WriteAllBytesAsync(file, bytes);
        AssertFails(await RunAsync(Own, $"etcdctl snapshot status {file}"), 1, "is damaged");
        AssertFails(await RunAsync(Own, $"etcdctl snapshot restore {file} --data-dir {PathOf("new")}"), 1, "is damaged");
        Assert.False(Path.Exists(PathOf("new")));
    }

    [Fact]
    public async Task Members_that_restore_one_file_form_a_cluster_with_a_later_revision()
    {
        await StartAsync();
        await CtlAsync(Own, "put a 1", $"snapshot save {PathOf("saved.db")}");
        await using LoneMember one = new(), two = new();
        var (first, second) = (DebianEtcd.FreeUrl(), DebianEtcd.FreeUrl());

        await CtlAsync(Own, RestoreOf(one, "one", first), RestoreOf(two, "two", second));
        AssertFails(await RunAsync(Own, $"etcdctl3 {RestoreOf(one, "one", first)}"), 1, "is not empty");
        await Task.WhenAll(StartAtAsync(one, "one", new(first)), StartAtAsync(two, "two", new(second)));
        await UntilAsync(async () => (await RunAsync(one.Url, "etcdctl3 endpoint health")).Code == 0);

        Assert.Contains("\"revision\":1000000003", await CtlAsync(one.Url, "put b 2 -w json"), StringComparison.Ordinal);
        Assert.Equal("a\n1\nb\n2\n", await CtlAsync(two.Url, "get a c"));

        string RestoreOf(LoneMember member, string name, string peer) =>
            $"snapshot restore {PathOf("saved.db")} --name {name} --data-dir {member.Data} "
            + $"--initial-advertise-peer-urls {peer} --initial-cluster one={first},two={second}";

        static Task StartAtAsync(LoneMember member, string name, Uri peer) =>
            member.StartAsync(member.Config with { Name = name, ListenPeerUrls = [peer], InitialAdvertisePeerUrls = [peer] });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(600)]
    [InlineData(512 + 32)]
    public async Task An_incomplete_snapshot_does_not_replace_the_last_one(int bytes)
    {
        await File.WriteAllTextAsync(PathOf("saved.db"), "last", Cancel);
        var part = new SnapshotResponse { Blob = ByteString.CopyFrom(new byte[bytes]) };
        await using var member = await ScriptedRpc.StartAsync((_, _) => [part]);

        AssertFails(await RunAsync(member.Url, $"etcdctl3 snapshot save {PathOf("saved.db")}"), 5, "incomplete snapshot");

        Assert.Equal("last", await File.ReadAllTextAsync(PathOf("saved.db"), Cancel));
    }

    [Fact]
    public async Task A_save_is_private_and_keeps_the_parts_of_a_running_save_and_of_other_files()
    {
        await StartAsync();
        string[] kept = [PathOf("a.db.0badcafe.part"), PathOf("b.db.0badcafe.part"), PathOf("a.db.original.part")];
        Array.ForEach(kept, part => File.WriteAllText(part, ""));
        Array.ForEach(kept[1..], part => File.SetLastWriteTimeUtc(part, DateTime.UnixEpoch));

        await CtlAsync(Own, $"snapshot save {PathOf("a.db")}");

        Assert.All(kept, part => Assert.True(File.Exists(part)));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(PathOf("a.db")));
    }

    [Fact]
    public async Task A_restore_takes_a_new_disk_a_separate_log_and_a_higher_revision()
    {
        await StartAsync();
        await CtlAsync(Own, "put a 1", $"snapshot save {PathOf("saved.db")}");
        Directory.CreateDirectory(PathOf("disk/lost+found"));
        string restore = $"snapshot restore {PathOf("saved.db")} --data-dir {PathOf("disk")}";
        AssertFails(await RunAsync(Own, $"etcdctl3 {restore} --wal-dir {Member.Data}"), 1, "is not empty");
        AssertFails(await RunAsync(Own, $"etcdctl3 {restore} --initial-cluster other={DebianEtcd.FreeUrl()}"), 1, "default");
        AssertFails(await RunAsync(Own, $"etcdctl3 {restore} --bump-revision=-1"), 128, "must be from 0");

        await CtlAsync(Own, $"{restore} --wal-dir {PathOf("log")} --bump-revision 500");

        await Member.StartAsync(Config with { DataDirectory = PathOf("disk"), WalDirectory = PathOf("log") });
        Assert.Matches("\"revision\":1000000502.*\"count\":1", await CtlAsync(Own, "get a -w json"));
    }

    [Fact]
    public async Task Another_file_token_or_revision_makes_a_cluster_that_no_earlier_member_can_join()
    {
        await StartAsync();
        await CtlAsync(Own, $"snapshot save {PathOf("a.db")}", "put a 1", $"snapshot save {PathOf("b.db")}");
        var clusters = new HashSet<ulong>();

        foreach (string source in (string[])["a.db", "b.db", "a.db --initial-cluster-token other", "a.db --bump-revision 1"])
        {
            string directory = PathOf($"restored{clusters.Count}");
            await CtlAsync(Own, $"snapshot restore {PathOf(source)} --data-dir {directory}");
            await Member.StartAsync(Config with { DataDirectory = directory });
            using var client = Connect();

            Assert.True(clusters.Add((await client.StatusAsync()).Header.ClusterId), source);
        }
    }

    [Fact]
    public async Task A_failed_restore_leaves_no_data_and_a_private_directory_in_which_etcd_does_not_start()
    {
        await StartAsync();
        var (file, target) = (PathOf("a.db"), PathOf("new"));
        await CtlAsync(Own, $"snapshot save {file}");

        Assert.Equal(1, (await RunAsync(Own, $"etcdctl3 snapshot restore {file} --data-dir {target} --wal-dir {file}/log")).Code);

        Assert.Empty(Directory.GetFiles(target, "*", SearchOption.AllDirectories));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(target));
        await Assert.ThrowsAsync<EtcdStartException>(() => Member.StartAsync(Config with { DataDirectory = target }));
    }

    [Fact]
    public async Task A_second_save_replaces_the_first()
    {
        await StartAsync();

        await CtlAsync(Own, $"snapshot save {PathOf("a.db")}", "put a 1", $"snapshot save {PathOf("a.db")}");

        Assert.Matches("^[0-9a-f]+, 2, 1, ", await CtlAsync(Own, $"snapshot status {PathOf("a.db")}"));
    }
}
