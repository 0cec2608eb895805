namespace Coreutil.FunctionalTests.Fleet;

/// <summary>
/// The registry of a running fleet moves to another etcd, as docs/guides/move-registry.md describes. No unit may notice it.
/// </summary>
public sealed class FleetMoveTests : IDisposable
{
    private static readonly string[] _units = ["s@1.service", "s@2.service", "s@3.service", "all.service"];
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Lengthy]
    public async Task A_registry_moves_to_etcd_3_and_back_without_disturbing_a_unit()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory);
        await cluster.WriteUnitAsync("s@.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        string all = await cluster.WriteUnitAsync("all.service", "[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nGlobal=true\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", _directory["s@1.service"], _directory["s@2.service"], _directory["s@3.service"], all)).ExitCode);
        await cluster[0].Process.UntilAsync(async () => (await cluster.MainPidsAsync(_units)).Count == 6, TimeSpan.FromSeconds(30), "not all units run");
        var before = await cluster.MainPidsAsync(_units);

        var (etcd3, url) = await Daemon.StartAsync(new DebianEtcd(), _directory["etcd3"]);
        await using (etcd3)
        {
            await MoveAsync(cluster, cluster.Etcd, url);
            await UntilUndisturbedAsync(cluster, before);

            // The engine works on the new store.
            Assert.Equal(0, (await cluster[0].FleetctlAsync("start", _directory["s@4.service"])).ExitCode);
            Assert.Equal(0, (await cluster[0].FleetctlAsync("destroy", "s@4.service")).ExitCode);

            await MoveAsync(cluster, url, cluster.Etcd);
            await UntilUndisturbedAsync(cluster, before);
        }
    }

    // With --v2-deprecation=write-only, etcd 3.5 checks its v2 store like 3.6 (etcd-io/etcd, server/storage/util.go).
    [Fact]
    public async Task After_a_move_from_v2_to_v3_the_v2_store_is_empty_and_passes_the_check_of_etcd_3_6()
    {
        var both = new DebianEtcd(EtcdVersion.V35) { HasV2 = true, Flags = ["--snapshot-count=1"] };
        var (etcd, url) = await Daemon.StartAsync(both, _directory["etcd"]);
        try
        {
            await using var machine = new FleetMachine(_directory["m"], new string('a', 32), url);
            await machine.StartAsync();
            await machine.UntilRegisteredAsync();
            await File.WriteAllTextAsync(_directory["a.service"], "[Service]\nExecStart=/bin/sleep 1000\n");
            Assert.Equal(0, (await machine.FleetctlAsync("start", _directory["a.service"])).ExitCode);
            var before = await machine.MainPidsAsync("a.service");
            Assert.Single(before);
            await EtcdctlAsync("--endpoints", url, "set", "/app/greeting", "hello");

            await MoveToV3Async(machine, url);

            string left = (await EtcdctlAsync("--endpoints", url, "--etcd-api", "v2", "dump")).Output;
            Assert.EndsWith("{\"end\":true,\"records\":0}\n", left, StringComparison.Ordinal);
            var hidden = await Published.RunAsync(Published.Link("etcdctl"), ["--endpoints", url, "--etcd-api=v2", "ls", "/_coreos.com"]);
            Assert.Contains("Key not found", hidden.Error, StringComparison.Ordinal);

            await etcd.EndAsync("TERM");
            var onlyV3 = both with { HasV2 = false, Flags = ["--v2-deprecation=write-only"] };
            var (upgraded, _) = await Daemon.StartAsync(onlyV3, _directory["etcd"]);
            await etcd.DisposeAsync();
            etcd = upgraded;
            await machine.UntilRegisteredAsync();
            Assert.Equal("hello\n", (await EtcdctlAsync("--endpoints", url, "get", "/app/greeting")).Output);
            Assert.Equal(before, await machine.MainPidsAsync("a.service"));
        }
        finally
        {
            await etcd.DisposeAsync();
        }
    }

    // The operator could not reach this machine. Its units start elsewhere later, so it must stop them.
    [Theory]
    [InlineData(StoreKind.BuiltIn)]
    [InlineData(StoreKind.Etcd3)]
    public async Task A_fenced_machine_that_was_left_behind_stops_its_units(StoreKind store)
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, store, machines: 2, "--fence=true", "--fence-margin=1s");
        string unit = await cluster.WriteUnitAsync("a.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Assert.Equal(0, (await cluster[0].FleetctlAsync("start", unit)).ExitCode);

        await CloseAsync(cluster.Etcd, "http://new:2379");

        await cluster[0].Process.UntilAsync(
            async () => (await cluster.MainPidsAsync("a.service")).Count == 0, TimeSpan.FromSeconds(30), "the unit is not stopped");

        // A normal end would try for a minute to tell the closed registry about it.
        await cluster[0].EndAsync("KILL");
        await cluster[1].EndAsync("KILL");
    }

    /// <summary>Removes a registry, and puts a key in the place of its machines, so that none can register there again.</summary>
    private static async Task CloseAsync(string from, string to)
    {
        Outcome closed;
        do
        {
            await EtcdctlAsync("--endpoints", from, "rm", "--recursive", "/_coreos.com/fleet");
            closed = await Published.RunAsync(Published.Link("etcdctl"), ["--endpoints", from, "set", "/_coreos.com/fleet/machines", $"moved to {to}"]);
        }
        while (closed.ExitCode != 0);
    }

    private async Task MoveToV3Async(FleetMachine machine, string url)
    {
        string[] v2 = ["--endpoints", url, "--etcd-api", "v2"];
        string[] v3 = ["--endpoints", url, "--etcd-api", "v3"];
        await machine.EndAsync("TERM");
        await File.WriteAllTextAsync(_directory["keys"], (await EtcdctlAsync([.. v2, "dump", "/", "/_coreos.com/fleet"])).Output);
        await EtcdctlAsync([.. v3, "load", _directory["keys"]]);
        await CloseAsync(url, "v3");
        await machine.StartAsync();
        await machine.UntilRegisteredAsync();
        await EtcdctlAsync([.. v2, "rm", "--recursive", "/_coreos.com/fleet"]);
        await EtcdctlAsync([.. v2, "rmdir", "/_coreos.com"]);
        await EtcdctlAsync([.. v2, "rm", "--recursive", "/app"]);

        // etcd checks its last snapshot, and takes one after more than --snapshot-count writes.
        await EtcdctlAsync([.. v3, "set", "/app/first", "1"]);
        await EtcdctlAsync([.. v3, "set", "/app/second", "2"]);
    }

    private async Task MoveAsync(FleetCluster cluster, string from, string to)
    {
        foreach (var machine in cluster.Machines)
        {
            Assert.Equal(0, await machine.EndAsync("TERM"));
        }

        var dumped = await EtcdctlAsync("--endpoints", from, "dump", "/_coreos.com/fleet");
        await File.WriteAllTextAsync(_directory["registry"], dumped.Output);
        await CloseAsync(from, to);
        await Published.RunAsync(Published.Link("etcdctl"), ["--endpoints", to, "rm", "/_coreos.com/fleet/machines"]);
        await EtcdctlAsync("--endpoints", to, "load", _directory["registry"]);
        foreach (var machine in cluster.Machines)
        {
            await machine.StartAsync($"--etcd-servers={to}");
        }
    }

    private static async Task UntilUndisturbedAsync(FleetCluster cluster, SortedDictionary<string, string> before)
    {
        foreach (var machine in cluster.Machines)
        {
            await machine.UntilRegisteredAsync();
        }

        // By this time the engine would have moved units.
        await Task.Delay(TimeSpan.FromSeconds(8));
        Assert.Equal(before, await cluster.MainPidsAsync(_units));
    }

    private static async Task<Outcome> EtcdctlAsync(params string[] arguments)
    {
        var done = await Published.RunAsync(Published.Link("etcdctl"), arguments);
        Assert.True(done.ExitCode == 0, $"{string.Join(' ', arguments)}: {done.Error}");
        return done;
    }
}
