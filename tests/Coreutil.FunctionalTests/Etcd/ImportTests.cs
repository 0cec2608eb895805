using System.Globalization;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>The way of docs/guides/from-etcd2.md from a backup of upstream's etcdctl to a cluster of three.</summary>
public sealed class ImportTests : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<Daemon> _members = [];
    private readonly List<string> _peers = [];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_members.Select(member => member.DisposeAsync().AsTask()));
        _directory.Dispose();
    }

    [Fact]
    public async Task A_backup_of_upstream_etcd_becomes_a_cluster_of_three_with_the_same_indexes()
    {
        string upstream = DebianEtcd.Find(program: "etcdctl");
        string before = await WriteOldStoreAsync();
        string[] backup = ["backup", "--data-dir", _directory["old"], "--backup-dir", _directory["backup"]];
        (await Published.RunAsync(upstream, backup, environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "2" })).Of("backup");

        var import = await Published.RunAsync(Published.Link("etcdctl"), ["import-data", _directory["backup"], _directory["m0"]]);

        Assert.Contains("keys: 3 (hidden: 1)", import.Of("import-data"), StringComparison.Ordinal);
        Assert.Contains("a backup of etcd 3 lacks the changes of the members", import.Error, StringComparison.Ordinal);
        string first = await StartMemberAsync(NewPeerUrl(), "--force-new-cluster");
        for (int number = 1; number < 3; number++)
        {
            string peer = NewPeerUrl();
            await _members[0].UntilAsync(
                async () => (await EtcdctlAsync(first, $"member add m{number} {peer}")).ExitCode == 0,
                TimeSpan.FromMinutes(1),
                "the member is not added");
            string added = await StartMemberAsync(peer, "--initial-cluster-state=existing");
            Assert.Equal(before, await ListAsync(added));
        }
    }

    private static string NewPeerUrl() => $"http://127.0.0.1:{FreePorts.Next()}";

    private static Task<Outcome> EtcdctlAsync(string url, string command) => Published.RunAsync(
        Published.Link("etcdctl"), ["--no-sync", "--timeout", "30s", "--total-timeout", "30s", "--endpoint", url, .. command.Split(' ')]);

    private static async Task<string> ListAsync(string url) =>
        await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/keys/app?recursive=true&sorted=true&quorum=true"))
        + await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/keys/app/_lock"));

    /// <summary>Without the indexes that the backup lacks, the swap would be refused, and the entry would get another name.</summary>
    private async Task<string> WriteOldStoreAsync()
    {
        var (old, url) = await Daemon.StartAsync(new DebianEtcd { HasV2 = true }, _directory["old"]);
        await using (old)
        {
            string set = (await EtcdctlAsync(url, "-o extended set /app/counter 1")).Of("set");
            ulong index = ulong.Parse(set.Split('\n')[2]["Modified-Index: ".Length..], CultureInfo.InvariantCulture);
            string[] commands = [$"set --swap-with-index {index} /app/counter 2", "mk --in-order /app job", "set /app/_lock me"];
            foreach (string command in commands)
            {
                (await EtcdctlAsync(url, command)).Of(command);
            }

            return await ListAsync(url);
        }
    }

    private async Task<string> StartMemberAsync(string peer, string flag)
    {
        string name = $"m{_members.Count}";
        _peers.Add($"{name}={peer}");
        string[] flags = ["--name", name, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, flag];
        string cluster = $"--initial-cluster={string.Join(',', _peers)}";
        var (member, url) = await Daemon.StartEtcdAsync(_directory[name], arguments: [.. flags, cluster]);
        _members.Add(member);
        return url;
    }
}
