using System.Diagnostics;
using System.Text.RegularExpressions;
using Coreutil.Etcd.Server.Import;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fuzz;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcdctl3;

// docs/reference/etcd-moves.md, "From a snapshot of etcd 3".
public sealed class UpstreamSnapshotTests : Etcdctl3Bench
{
    private const string AsRoot = "--user root:word";

    private string Saved => PathOf("saved.db");

    private string Restore => $"snapshot restore {Saved} --data-dir {Member.Data}";

    [Theory]
    [SlowTest]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task The_result_answers_like_the_one_of_upstream_etcd(EtcdVersion version)
    {
        await SaveAsync(version);
        await using var upstream = await RestoreUpstreamAsync(version);

        var restored = await RunAsync(Own, $"etcdctl3 {Restore}");
        await StartAsync();

        Assert.Contains("The role guest is now guest-users", restored.Error, StringComparison.Ordinal);
        string[] questions = ["user list", "user get ann", "role get app", "role get guest", "lease list", "get \u0001 --from-key -w json"];
        foreach (string question in questions.Select(one => $"{one} {AsRoot}"))
        {
            string ours = await CtlAsync(Own, question.Replace("guest", "guest-users", StringComparison.Ordinal));
            string theirs = await CtlAsync(upstream.Url, question);
            Assert.Equal(WithoutHeader(theirs), WithoutHeader(ours).Replace("-users", "", StringComparison.Ordinal));
        }

        Assert.Equal(await RevisionAsync(upstream.Url) + 1_000_000_000, await RevisionAsync(Own));
        Assert.Equal("/app/a\n2\n", await CtlAsync(Own, "get /app/a --user ann:other"));
        AssertFails(await RunAsync(Own, "etcdctl3 put /app/a 3 --user ann:other"), 1, "permission denied");
        AssertFails(await RunAsync(Own, "etcdctl3 get /app/a"), 1, "user name is empty");
    }

    [Fact]
    [SlowTest]
    public async Task A_lease_begins_anew_with_the_cluster_and_then_ends()
    {
        await using var upstream = await StartUpstreamAsync();
        using var source = ClientOf(upstream.Url);
        await source.PutAsync("long", lease: (await source.GrantAsync(3600, id: 1)).ID);

        // It must outlast the save and the first read, also on a busy machine.
        await source.PutAsync("short", lease: (await source.GrantAsync(10, id: 2)).ID);
        await CtlAsync(upstream.Url, $"snapshot save {Saved}");

        await CtlAsync(Own, Restore);
        await StartAsync();

        Assert.Equal(2, (await Client.GetAsync("short"))!.Lease);
        await UntilAsync(async () => await Client.GetAsync("short") is null);
        Assert.Matches(@"remaining\(35\d\ds\), attached keys\(\[long\]\)", await CtlAsync(Own, "lease timetolive 1 --keys"));
    }

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task A_store_without_any_write_is_restored_also_after_a_failed_attempt(EtcdVersion version)
    {
        await using var upstream = await StartUpstreamAsync(version);
        await CtlAsync(upstream.Url, $"snapshot save {Saved}");
        AssertFails(await RunAsync(Own, $"etcdctl3 {Restore} --wal-dir {Saved}/wal"), 1, Saved);

        await CtlAsync(Own, Restore);
        await StartAsync();

        Assert.Equal(1_000_000_001, await RevisionAsync(Own));
    }

    [Fact]
    public async Task All_members_get_the_same_store_from_one_file()
    {
        await SaveAsync(EtcdVersion.V35);

        var (first, second) = (SavedFile.Read(Saved, false, _ => { }), SavedFile.Read(Saved, false, _ => { }));

        Assert.Equal(StoreSnapshot.ChecksumOf(first.Snapshot.View), StoreSnapshot.ChecksumOf(second.Snapshot.View));
        Assert.Matches("^[0-9a-f]+, 40[0-9], ", await CtlAsync(Own, $"snapshot status {Saved}"));
    }

    [Fact]
    public async Task A_damaged_file_leaves_nothing_and_a_plain_copy_of_the_database_needs_the_flag()
    {
        await SaveAsync(EtcdVersion.V34);
        byte[] intact = await File.ReadAllBytesAsync(Saved);
        byte[] flipped = [.. intact];
        flipped[intact.AsSpan().IndexOf("vvvv"u8)] ^= 1;

        foreach (byte[] damaged in (byte[][])[flipped, intact[..^1], intact[..16384], new byte[8192], []])
        {
            await File.WriteAllBytesAsync(Saved, damaged);
            AssertFails(await RunAsync(Own, $"etcdctl3 {Restore} --skip-hash-check"), 1, "is damaged or incomplete");
            Assert.False(Path.Exists(Member.Data));
        }

        await File.WriteAllBytesAsync(Saved, intact[..^32]);
        AssertFails(await RunAsync(Own, $"etcdctl3 {Restore}"), 1, "add --skip-hash-check");
        await CtlAsync(Own, $"{Restore} --skip-hash-check");
        await StartAsync();
        Assert.Equal("/app/a\n2\n", await CtlAsync(Own, $"get /app/a {AsRoot}"));
    }

    // Without its checksum, the damage reaches the reader of the pages.
    [Fact]
    public async Task No_mutation_of_a_database_ends_in_another_way_than_a_store_or_a_refusal()
    {
        await SaveAsync(EtcdVersion.V35);
        byte[] intact = (await File.ReadAllBytesAsync(Saved))[..^32];
        int[] used = [.. Enumerable.Range(0, intact.Length).Where(place => place % 4096 < 64 || intact[place] is not (0 or (byte)'v'))];
        var outcomes = new HashSet<bool>();

        FuzzRounds.Run(share: 300, (random, seed) =>
        {
            byte[] mutated = [.. intact];
            for (int count = 1 << random.Next(6); count > 0; count--)
            {
                mutated[used[random.Next(used.Length)]] = (byte)random.GetItems([0, 1, 2, 0x7F, 0x80, 0xFF, random.Next(256)], 1)[0];
            }

            File.WriteAllBytes(Saved, mutated);
            var failure = Record.Exception(() => StoreSnapshot.ChecksumOf(SavedFile.Read(Saved, true, _ => { }).Snapshot.View));
            Assert.True(failure is null || failure.Message.Contains("is damaged", StringComparison.Ordinal), $"seed {seed}: {failure}");
            outcomes.Add(failure is null);
        });

        Assert.Equal(2, outcomes.Count);
    }

    private static string WithoutHeader(string output) => Regex.Replace(output, "\"header\":{.*?},", "");

    private static async Task<long> RevisionAsync(Uri url) =>
        (long)System.Text.Json.Nodes.JsonNode.Parse(await CtlAsync(url, $"get a -w json {AsRoot}"))!["header"]!["revision"]!;

    /// <summary>
    /// The store has branches, a value of several pages, a key that came back, and a compaction that has removed a delete.
    /// </summary>
    private async Task SaveAsync(EtcdVersion version)
    {
        await using var source = await StartUpstreamAsync(version);
        using var client = ClientOf(source.Url);
        await Task.WhenAll(Enumerable.Range(0, 390).Select(number => client.PutAsync($"/many/{number % 300}")));
        await client.PutAsync("leased", lease: (await client.GrantAsync(3600, id: 7)).ID);
        await CtlAsync(source.Url, "put /app/a 1", "put /app/a 2", "put /app x", $"put large {new string('v', 9000)}");
        await CtlAsync(source.Url, "put back 1", "del back", "put back 2", "del /many/1 --prefix", "put last 1");
        await client.CompactAsync((await client.DeleteAsync("last")).Header.Revision);
        await CtlAsync(source.Url, "put /after 1", "del /many/2", "role add app", "role add guest", "role add root");
        await CtlAsync(source.Url, "role grant-permission app read /app/ --prefix", "role grant-permission app write a c");
        await CtlAsync(source.Url, "role grant-permission guest read /app/a", "user add root:word", "user grant-role root root");
        await CtlAsync(source.Url, "user add ann:other", "user grant-role ann app", "user grant-role ann guest");
        await CtlAsync(source.Url, "user add a/b --no-password", "auth enable", $"snapshot save {Saved} {AsRoot}");
    }

    private async Task<RealEtcd> RestoreUpstreamAsync(EtcdVersion version)
    {
        var etcd = new DebianEtcd(version) { Flags = ["--data-dir", PathOf("upstream"), "--election-timeout", "500"] };
        string[] call =
        [
            "snapshot", "restore", Saved, "--data-dir", PathOf("upstream"), "--name", "m", "--initial-cluster", $"m={etcd.PeerUrl}",
            "--initial-advertise-peer-urls", etcd.PeerUrl,
        ];
        var start = new ProcessStartInfo(DebianEtcd.Find(version, "etcdctl"), call) { RedirectStandardError = true };
        using var restoring = Process.Start(start)!;
        string log = await restoring.StandardError.ReadToEndAsync();
        await restoring.WaitForExitAsync();
        Assert.True(restoring.ExitCode == 0, log);
        return await RealEtcd.StartAsync(etcd);
    }
}
