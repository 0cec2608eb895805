using Coreutil.FunctionalTests.Fleet;
using Coreutil.FunctionalTests.Metrics;

namespace Coreutil.FunctionalTests.Alerts;

/// <summary>Alerts on upstream etcd 3.5 behind a proxy that hides its members, for <c>./build.sh soak --target alerts</c>.</summary>
public sealed class ForeignStoreAlertTests
{
    [Fact]
    public async Task Members_that_cannot_be_listed_are_reported_although_fleetd_is_killed_meanwhile()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target alerts runs this test");
        using var directory = new TemporaryDirectory();
        var (proxyAddress, metrics, port) = ($"127.0.0.1:{FreePorts.Next()}", $"127.0.0.1:{FreePorts.Next()}", FreePorts.Next());
        await using var store = await FleetCluster.StartAsync(directory, StoreKind.Etcd35, machines: 0);
        await using var proxy = await StartProxyAsync(directory.Path, proxyAddress, store.Etcd);
        await using var receiver = await Daemon.StartAsync(
            PeerFiles.Command("socat"),
            [$"TCP-LISTEN:{port},bind=127.0.0.1,fork", $"EXEC:{AlertSite.Receiver} {directory.Path}"],
            () => Daemon.SucceedsAsync($"http://127.0.0.1:{port}/"));
        await using var prometheus = await Prometheus.StartAsync(directory["prometheus"], metrics);
        string[] options = [$"--metrics-listen={metrics}", "--secret-key-file=/etc/os-release", "--agent-ttl=30s", "--etcd-api=v3"];
        await using var machine = new FleetMachine(directory["m1"], new('a', 32), $"http://{proxyAddress}", options);
        await machine.StartAsync();
        await machine.UntilRegisteredAsync();
        long begun = AlertSite.Now;
        await File.WriteAllTextAsync(directory["pager"], $"ALERT_URL=http://127.0.0.1:{port}/", TestContext.Current.CancellationToken);
        (await machine.FleetctlAsync("secret", "set", "pager", directory["pager"])).Of("secret set");
        (await machine.FleetctlAsync("alerts", "enable", "pager")).Of("alerts enable");

        await Task.Delay(TimeSpan.FromMinutes(3), TestContext.Current.CancellationToken);
        await machine.EndAsync("KILL");
        await machine.StartAsync();

        await machine.Process.UntilAsync(IsToldAsync, TimeSpan.FromMinutes(4), "the receiver lacks EtcdMembersUnknown");
        AlertSite.Note($"EtcdMembersUnknown: {AlertSite.Now - begun} s");

        // Prometheus has begun its delay anew at the scrape that failed.
        await Task.Delay(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken);
        await prometheus.UntilFiringAsync(
            "No machine can read the health of etcd's members, so their alarms go unnoticed. See 'etcdctl cluster-health'.");

        async Task<bool> IsToldAsync() =>
            (await File.ReadAllTextAsync(directory["POST"])).Contains("FIRING EtcdMembersUnknown", StringComparison.Ordinal);
    }

    private static Task<Daemon> StartProxyAsync(string directory, string address, string etcd)
    {
        string[] command = ProxyCommands.Nginx(directory, workers: 1, $$"""
            proxy_http_version 1.1; proxy_buffering off; proxy_request_buffering off; proxy_read_timeout 1h;
            server {
              listen {{address}};
              location ~ /cluster/member/ { return 403 '{"code":7,"message":"etcdserver: permission denied"}'; }
              location / { proxy_pass {{etcd}}; }
            }
            """);
        return Daemon.StartAsync(PeerFiles.Command(command[0]), command[1..], () => Daemon.SucceedsAsync($"http://{address}/version"));
    }
}
