using System.Diagnostics;
using System.Globalization;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>
/// Two fleetd, confd and etcdctl watch at the first of three members. That member then gets stuck, and stays so until the test ends.
/// </summary>
public sealed class StuckMemberTests(ITestOutputHelper output) : IAsyncDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);
    private readonly Stack<IAsyncDisposable> _started = [];
    private TestCluster _cluster = null!;

    public enum Fault
    {
        Frozen,
        CutOff,
        FullDisk,
    }

    private ClusterMember Stuck => _cluster.Members[0];

    private ClusterMember Healthy => _cluster.Members[1];

    public async ValueTask DisposeAsync()
    {
        while (_started.TryPop(out var last))
        {
            await last.DisposeAsync();
        }
    }

    [Theory]
    [InlineData(StoreKind.BuiltIn, Fault.Frozen)]
    [InlineData(StoreKind.BuiltIn, Fault.CutOff)]
    [InlineData(StoreKind.BuiltIn, Fault.FullDisk)]
    [InlineData(StoreKind.Etcd3, Fault.Frozen)]
    public async Task Every_watch_leaves_the_member_and_gets_each_event_once(StoreKind store, Fault fault)
    {
        _cluster = Keep(await TestCluster.PrepareAsync(3, store == StoreKind.Etcd3 ? DebianEtcd.Find() : null));
        var disk = fault == Fault.FullDisk ? Keep(await SmallDisk.MountAsync(Stuck.DataDirectory, "24m")) : null;
        await StartMembersAsync();
        var relays = _cluster.Members.Skip(1).Select(member => Keep(new LateRelay(member.ClientUrl))).ToList();
        string[] endpoints = [Stuck.ClientUrl, .. relays.Select(relay => relay.Url)];
        string list = string.Join(',', endpoints);
        FleetMachine[] machines = [await StartFleetdAsync(1, list), await StartFleetdAsync(2, list, "--disable-engine=true")];
        await SetAsync("/app/value", "ready");
        await StartConfdAsync(endpoints);
        Daemon[] watchers =
        [
            await StartEtcdctlAsync(list, "watch", "--forever", "/app/value"),
            await StartEtcdctlAsync(list, "exec-watch", "/app/value", "--", "printenv", "ETCD_WATCH_VALUE"),
        ];
        await _cluster.UntilAsync(
            async () => await TrySetAsync("/app/value", "ready") && watchers.All(watcher => Lines(watcher).Contains("ready")),
            _patience,
            "etcdctl does not watch");

        relays.ForEach(relay => relay.Open());
        await BreakAsync(fault, disk);
        var since = Stopwatch.StartNew();
        await SetAsync("/app/value", "1", "--swap-with-value", "ready");
        await SetAsync("/app/value", "2", "--swap-with-value", "1");

        await UntilUnitsRunAsync(machines);
        output.WriteLine($"the units run after {since.Elapsed}");
        await _cluster.UntilAsync(() => Task.FromResult(Rendered() == "2"), _patience, "confd does not render the change");
        output.WriteLine($"confd has rendered after {since.Elapsed}");
        foreach (var watcher in watchers)
        {
            await watcher.UntilAsync(() => Task.FromResult(Lines(watcher).Contains("2")), _patience, "etcdctl misses the change");
        }

        output.WriteLine($"etcdctl has printed after {since.Elapsed}");
        await SetAsync("/app/value", "3", "--swap-with-value", "2");
        foreach (var watcher in watchers)
        {
            await watcher.UntilAsync(() => Task.FromResult(Values(watcher).Length >= 3), _patience, "etcdctl does not continue");

            // The programs of exec-watch run at the same time, so their output has no order.
            Assert.Equal(["1", "2", "3"], Values(watcher).Order(StringComparer.Ordinal));
        }
    }

    private static string[] Lines(Daemon watcher) => watcher.Log.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string[] Values(Daemon watcher) => [.. Lines(watcher).Where(line => line.All(char.IsAsciiDigit))];

    private T Keep<T>(T started)
        where T : IAsyncDisposable
    {
        _started.Push(started);
        return started;
    }

    private Task StartMembersAsync()
    {
        string list = string.Join(',', _cluster.Members.Select(member => $"{member.Name}={member.PeerUrl}"));
        foreach (var member in _cluster.Members)
        {
            member.Arguments = ["--initial-cluster", list];
            member.Start();
        }

        return _cluster.UntilHealthyAsync();
    }

    private async Task<FleetMachine> StartFleetdAsync(int number, string endpoints, params string[] arguments)
    {
        string id = string.Create(CultureInfo.InvariantCulture, $"{number}{new string('a', 31)}");
        var machine = Keep(new FleetMachine(_cluster.Directory($"fleet{number}"), id, endpoints, ["--agent-ttl=10s", .. arguments]));
        await machine.StartAsync();
        await machine.UntilRegisteredAsync();
        return machine;
    }

    private async Task StartConfdAsync(string[] endpoints)
    {
        string root = _cluster.Directory("confd");
        string resource = $"[template]\nsrc = \"value\"\ndest = \"{_cluster.Directory("value")}\"\nkeys = [\"/app\"]\n";
        Directory.CreateDirectory($"{root}/conf.d");
        Directory.CreateDirectory($"{root}/templates");
        await File.WriteAllTextAsync($"{root}/conf.d/value.toml", resource);
        await File.WriteAllTextAsync($"{root}/templates/value", "{{getv \"/app/value\"}}");
        string[] arguments = ["-watch", "-confdir", root, .. endpoints.SelectMany(endpoint => (string[])["-node", endpoint])];
        Keep(await Daemon.StartAsync(Published.Link("confd"), arguments, () => Task.FromResult(Rendered() == "ready")));
    }

    private string? Rendered() => File.Exists(_cluster.Directory("value")) ? File.ReadAllText(_cluster.Directory("value")) : null;

    private async Task<Daemon> StartEtcdctlAsync(string endpoints, params string[] command)
    {
        string[] arguments = ["--no-sync", "--timeout", "10s", "--endpoints", endpoints, .. command];
        return Keep(await Daemon.StartAsync(Published.Link("etcdctl"), arguments, () => Task.FromResult(true)));
    }

    private async Task BreakAsync(Fault fault, SmallDisk? disk)
    {
        if (disk is null)
        {
            await (fault == Fault.Frozen ? Stuck.SignalAsync("STOP") : _cluster.Network.IsolateAsync(0));
            return;
        }

        // The writes must also use up the space that the log has reserved in advance.
        disk.FillUp();
        for (int write = 0; write < 6; write++)
        {
            await _cluster.UntilAsync(WriteBallastAsync, _patience, "the other members do not go on");
        }
    }

    private async Task<bool> WriteBallastAsync()
    {
        try
        {
            return (int)(await ClusterTests.PutAsync(Healthy, "ballast", new string('x', 1_000_000))).Status < 300;
        }
        catch (TaskCanceledException)
        {
            return false;
        }
    }

    /// <summary>Repeats a write until it is done. With a condition it is done only once, even if an answer is lost.</summary>
    private Task SetAsync(string key, string value, params string[] condition) => _cluster.UntilAsync(
        async () => await TrySetAsync(key, value, condition) || (await TestCluster.CtlAsync(Healthy, "get", key)).Output.Trim() == value,
        _patience,
        $"{key} cannot be written");

    private async Task<bool> TrySetAsync(string key, string value, params string[] condition) =>
        (await TestCluster.CtlAsync(Healthy, ["set", key, value, .. condition])).ExitCode == 0;

    /// <summary>This needs the mirror of the leader, the assignment of each machine, and the mirror behind each API.</summary>
    private async Task UntilUnitsRunAsync(FleetMachine[] machines)
    {
        foreach (var machine in machines)
        {
            string unit = _cluster.Directory($"on{machine.Id[0]}.service");
            await File.WriteAllTextAsync(unit, $"[Service]\nExecStart=/bin/sleep 1000\n\n[X-Fleet]\nMachineID={machine.Id}\n");
            await machine.Process.UntilAsync(
                async () => (await machine.FleetctlAsync("start", "--no-block", unit)).ExitCode == 0, _patience, "fleetd takes no unit");
        }

        foreach (var machine in machines)
        {
            await machine.Process.UntilAsync(
                async () => (await machine.FleetctlAsync("list-units", "--no-legend", "--fields=active")).Output == "active\nactive\n",
                _patience,
                "the units do not run");
        }
    }
}
