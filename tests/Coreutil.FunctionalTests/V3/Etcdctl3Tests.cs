using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.V3;

/// <summary>Debian's etcdctl 3, and with it etcd's client library for Go.</summary>
public sealed partial class Etcdctl3Tests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task It_prints_the_same_for_this_etcd_and_for_a_real_one(EtcdVersion version)
    {
        string etcdctl = DebianEtcd.Find(version, "etcdctl");
        var (real, realUrl) = await Daemon.StartAsync(new DebianEtcd(version), _directory["real"]);
        await using var first = real;
        var (own, ownUrl) = await Daemon.StartEtcdAsync(_directory["own"], arguments: ["--enable-v3"]);
        await using var second = own;

        string[] answers = await Task.WhenAll(RunScriptAsync(etcdctl, realUrl, "everyday"), RunScriptAsync(etcdctl, ownUrl, "everyday"));

        Assert.Equal(answers[0].Split('\n'), answers[1].Split('\n'));
        Assert.Contains("first enters\nfirst leaves\nsecond enters\n", answers[1], StringComparison.Ordinal);
        Assert.Contains("Authentication Disabled", answers[1], StringComparison.Ordinal);
    }

    // Both servers have the same URLs, and so the same IDs.
    [Theory]
    [InlineData("everyday", "Authentication Disabled")]
    [InlineData("forms", "Snapshot saved")]
    public async Task Our_etcdctl3_prints_the_same(string commands, string end)
    {
        var etcd = new DebianEtcd(EtcdVersion.V35) { Flags = ["--election-timeout", "100", "--heartbeat-interval", "10"] };

        string expected = await AskAsync(Etcdctl3.Program, "first");
        string printed = await AskAsync(Published.Link("etcdctl3"), "second");

        Assert.Equal(expected, printed);
        Assert.Contains(end, printed, StringComparison.Ordinal);

        async Task<string> AskAsync(string program, string data)
        {
            await using var server = (await Daemon.StartAsync(etcd, _directory[data])).Daemon;
            return await RunScriptAsync(program, etcd.Url, commands);
        }
    }

    [Fact]
    public async Task Our_etcdctl3_reads_a_snapshot_of_upstream_etcd_alike_and_handles_closed_pipes_and_raw_arguments()
    {
        var (daemon, url) = await Daemon.StartAsync(new DebianEtcd(EtcdVersion.V35), _directory["data"]);
        await using var server = daemon;
        using var client = new V3Client(url);
        await Task.WhenAll(Enumerable.Range(0, 50).Select(number => client.PutAsync($"k{number}", new('x', number * 200))));
        string own = $"{Published.Link("etcdctl3")} --endpoints {url} --command-timeout 30s";
        string status = $"snapshot status {_directory["saved"]} -w";

        await Published.ShellAsync($"{own} snapshot save {_directory["saved"]}");

        Assert.Equal(
            await Published.ShellAsync($"for form in simple json table fields; do {Etcdctl3.Program} {status} $form; done"),
            await Published.ShellAsync($"for form in simple json table fields; do {own} {status} $form; done"));
        Assert.Equal("PUT\n", await Published.ShellAsync($"{own} watch k --prefix --rev 1 | head -1"));
        Assert.Contains("not UTF-8", await Published.ShellAsync($@"! {own} put k $'\xff' 2>&1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_last_member_saves_a_snapshot_without_a_quorum()
    {
        await using var cluster = await TestCluster.StartAsync(2, "--enable-v3");
        string own = $"{Published.Link("etcdctl3")} --endpoints {cluster.Members[0].ClientUrl} --command-timeout 30s";
        await Published.ShellAsync($"until {own} put k v; do sleep 0.2; done");
        await cluster.Members[1].EndAsync("KILL");

        await Published.ShellAsync($"{own} snapshot save {_directory["saved"]}");

        string status = await Published.ShellAsync($"{own} snapshot status {_directory["saved"]} -w json");
        Assert.Contains("\"totalKey\":1,", status, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cluster_without_v3_says_so_and_one_command_switches_it_on()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var (one, other) = (cluster.Members[0], cluster.Members[1]);
        await ClusterTests.PutAsync(one, "old/key", "kept");

        var refused = await Published.RunAsync(Etcdctl3.Program, ["--endpoints", one.ClientUrl, "get", "/old/key"]);
        var enabled = await TestCluster.CtlAsync(one, "enable-v3");

        Assert.Contains("is off in this cluster: switch it on with --enable-v3", refused.Error, StringComparison.Ordinal);
        Assert.Equal((0, "The v3 API is on\n"), enabled);
        Assert.Equal("/old/key\nkept\n", await Etcdctl3.RunAsync(other.ClientUrl, "get", "/old", "--prefix"));
        Assert.Equal(enabled, await TestCluster.CtlAsync(other, "enable-v3"));
    }

    [Fact]
    public async Task It_adds_and_removes_a_member_and_moves_the_leader()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--enable-v3", "--snapshot-count", "5");
        string url = cluster.Members[0].ClientUrl;
        await Etcdctl3.RunAsync(url, "put", "/kept", "1");
        var added = await cluster.AddMachineAsync("m4");

        string advice = await Etcdctl3.RunAsync(url, "member", "add", "m4", "--peer-urls", added.PeerUrl);
        added.Arguments = ["--initial-cluster-state", "existing", "--initial-cluster", InitialCluster().Match(advice).Groups[1].Value];
        added.Start();
        await cluster.UntilHealthyAsync();
        await cluster.UntilAsync(
            async () => (await Etcdctl3.RunAsync(url, "member", "list")).Contains($"{added.ClientUrl}, false", StringComparison.Ordinal),
            TimeSpan.FromSeconds(30),
            "the new member gets no vote");
        string id = (await Etcdctl3.RunAsync(added.ClientUrl, "endpoint", "status")).Split(", ")[1];
        await Etcdctl3.RunAsync((await cluster.LeaderAsync()).ClientUrl, "move-leader", id);

        Assert.Matches(
            @$"^{added.ClientUrl}, {id}, 3\.5\.24, [^,]+, true, false", await Etcdctl3.RunAsync(added.ClientUrl, "endpoint", "status"));
        using var hashes = JsonDocument.Parse(await Etcdctl3.RunAsync(url, "endpoint", "hashkv", "--cluster", "-w", "json"));
        var all = hashes.RootElement.EnumerateArray()
            .Select(member => member.GetProperty("HashKV").GetProperty("hash").GetUInt32()).ToList();
        Assert.Equal(Enumerable.Repeat(all[0], 4), all);
        Assert.Contains($"{id} removed", await Etcdctl3.RunAsync(url, "member", "remove", id), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Its_snapshot_is_restored_with_all_keys_and_a_later_revision()
    {
        var (first, url) = await Daemon.StartEtcdAsync(_directory["first"], arguments: ["--enable-v3"]);
        await using (first)
        {
            using var writer = new V3Client(url);
            await writer.PutAsync("/shared", "1", (await writer.GrantAsync(600)).ID);
            await writer.PutAsync("only-v3", new string('x', 1 << 20));
            await Etcdctl3.RunAsync(url, "snapshot", "save", _directory["saved.db"]);
        }

        await File.WriteAllBytesAsync(_directory["cut.db"], (await File.ReadAllBytesAsync(_directory["saved.db"], Cancel))[512..], Cancel);
        var damaged = await Published.RunAsync(Published.Link("etcdctl"), ["backup", "--snapshot", _directory["cut.db"], _directory["no"]]);
        (await Published.RunAsync(Published.Link("etcdctl"), ["backup", "--snapshot", _directory["saved.db"], _directory["new"]]))
            .Of("backup");
        (var second, url) = await Daemon.StartEtcdAsync(_directory["new"], arguments: ["--force-new-cluster"]);
        await using var restored = second;
        using var client = new V3Client(url);

        Assert.Contains("the file is damaged", damaged.Error, StringComparison.Ordinal);
        Assert.Equal(1 << 20, (await client.GetAsync("only-v3"))!.Value.Length);
        Assert.Matches("\"value\":\"1\".*\"ttl\":", await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/keys/shared"), Cancel));
        Assert.True(await client.PutAsync("/next") > 1_000_000_000);
    }

    [Fact]
    public async Task Over_TLS_it_shares_the_port_with_v2_and_its_certificate_names_the_user()
    {
        var files = new EtcdCertificates(_directory.Path);
        string url = DebianEtcd.FreeUrl("https");
        string[] tls = ["--cacert", files["ca.pem"], "--cert", files["server.pem"], "--key", files["server.key"]];
        await using var daemon = await Daemon.StartAsync(
            Published.Link("etcd"),
            [
                "--enable-v3", "--data-dir", _directory["data"], "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", DebianEtcd.FreeUrl(), .. files.ServerFlags,
            ],
            async () => (await Published.RunAsync("curl", ["-f", .. tls, $"{url}/health"])).ExitCode == 0);
        string[] commands =
        [
            "put /a 1", "user add root:secret", "user add etcd --no-password", "role add reader", "role grant-permission reader read /a",
            "user grant-role etcd reader", "user grant-role root root", "auth enable",
        ];
        foreach (string command in commands)
        {
            await Etcdctl3.RunAsync(url, [.. tls, .. command.Split(' ')]);
        }

        var write = await Published.RunAsync(Etcdctl3.Program, ["--endpoints", url, .. tls, "put", "/a", "2"]);
        var old = await Published.RunAsync("curl", ["-i", "--user", "root:secret", .. tls, $"{url}/v2/keys/a"]);

        Assert.Equal("/a\n1\n", await Etcdctl3.RunAsync(url, [.. tls, "get", "/a"]));
        string[] own = ["--endpoints", url["https://".Length..], "--command-timeout", "30s", .. tls, "get", "/a"];
        Assert.Equal("/a\n1\n", (await Published.RunAsync(Published.Link("etcdctl3"), own)).Of("get"));
        Assert.Contains("permission denied", write.Error, StringComparison.Ordinal);
        Assert.Matches("(?s)^HTTP/1.1 200.*X-Etcd-Index.*\"value\":\"1\"", old.Output);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private async Task<string> RunScriptAsync(string program, string url, string commands)
    {
        string script = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "V3", "etcdctl3");
        var variables = new Dictionary<string, string> { ["spare"] = DebianEtcd.FreeUrl(), ["saved"] = _directory["saved.db"] };
        string[] arguments = [$"{script}.sh", program, url, $"{script}-{commands}.txt"];
        return Changing().Replace((await Published.RunAsync("bash", arguments, TimeSpan.FromMinutes(3), variables)).Output, "");
    }

    /// <summary>Matches the library's log lines, the IDs of members and leases, ports, durations and sizes.</summary>
    [GeneratedRegex(@"(?m)^\{""level"".*\n| *\b[0-9a-f]{12,20}\b|(?<=127\.0\.0\.1:|Size\w*"" ?: ?)\d+|(?<=ook\W+)[\d.]+[µm]?s|\d+ kB")]
    private static partial Regex Changing();

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"(.*)\"")]
    private static partial Regex InitialCluster();
}

/// <summary>The etcdctl of Debian 13.</summary>
internal static class Etcdctl3
{
    public static string Program => DebianEtcd.Find(EtcdVersion.V35, "etcdctl");

    /// <summary>Returns the output. The test fails if the command does.</summary>
    public static async Task<string> RunAsync(string url, params string[] arguments) =>
        (await Published.RunAsync(Program, ["--endpoints", url, "--command-timeout", "30s", .. arguments])).Of(string.Join(' ', arguments));
}
