using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Shared;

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
}
