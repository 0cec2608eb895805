using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.FunctionalTests.Metrics;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Alerts;

/// <summary>
/// Causes each alert, for <c>./build.sh soak --target alerts</c>. Delays of up to ten minutes are real, and longer ones are backdated in
/// the registry. <see cref="ForeignStoreAlertTests"/> has EtcdMembersUnknown.
/// </summary>
public sealed class AlertSoakTests
{
    private const string SmallStore = """
        mkdir -p -m 700 /var/lib/private /etc/systemd/system/etcd.service.d
        [ $(hostname) != n3 ] || mount -t tmpfs -o size=64m,mode=700 tmpfs /var/lib/private
        printf '[Service]\nEnvironment=ETCD_QUOTA_BACKEND_BYTES=4000000\n' >/etc/systemd/system/etcd.service.d/quota.conf
        """;

    private const string Confd = """
        mkdir -p /etc/confd/conf.d /etc/confd/templates
        printf '[template]\nsrc = "a"\ndest = "/run/a"\nkeys = ["/a"]\n' >/etc/confd/conf.d/a.toml
        echo '{{getv "/a"}}' >/etc/confd/templates/a
        etcdctl set /a 1
        systemctl restart confd
        """;

    // The unit is only loaded, so its route raises no other alert.
    private const string MissingCertificate = """
        web other any Route=https://other.test RouteCertificate=unset
        fleetctl load --no-block other.service
        """;

    private const string ShortCertificate = """
        fleetctl secret set tls tls.pem
        web old n2 Route=https://old.test RouteCertificate=tls
        fleetctl load --no-block old.service
        """;

    // The unit "idle" writes no file, so its backup does not count as failed.
    private const string BadBackups = """
        printf '%s\n' RESTIC_REPOSITORY=/srv/vault RESTIC_PASSWORD=password | fleetctl secret set vault
        mkdir /srv/vault /var/lib/saved; touch /srv/vault/saved.service; date >/var/lib/saved/file
        for name in saved idle; do
          unit $name 'ExecStart=/bin/sleep infinity' StateDirectory=$name [X-Fleet] Backup=vault MachineMetadata=n2=yes
          fleetctl start $name.service
        done
        """;

    private const string DamagedBackup = """
        unit torn 'ExecStart=/bin/sleep infinity' StateDirectory=torn [X-Fleet] Backup=vault MachineMetadata=n2=yes
        fleetctl deploy --wait 0s torn.service; date >/var/lib/torn/file; fleetctl data backup torn
        rm /srv/vault/torn.service/data/*/*; ! fleetctl data verify torn
        """;

    // The databases get n1, because the others are drained meanwhile.
    private const string GoodWork = """
        for version in $(seq 0 10); do web shop any Route=http://shop.test; fleetctl deploy --wait 1s shop.service; done
        fleetctl drain n2; fleetctl drain n3
        for mode in strict true; do
          unit db-$mode 'ExecStart=/bin/sleep infinity' StateDirectory=$mode [X-Fleet] Sticky=$mode
          fleetctl start db-$mode.service
        done
        fleetctl undrain n2; fleetctl undrain n3
        web shop n2 Route=http://shop.test; web api n2 Route=http://api.test
        for name in one two; do
          unit $name 'ExecStartPre=/bin/test ! -e /run/%N' 'ExecStart=/bin/sleep infinity' [X-Fleet] MachineMetadata=n2=yes
        done
        fleetctl deploy --wait 1s shop.service api.service one.service two.service
        fleetctl stop api; sleep 40; fleetctl start api
        """;

    private readonly Dictionary<string, long> _causedAt = [];
    private AlertSite _site = null!;

    [Fact]
    public async Task The_receiver_and_Prometheus_name_the_same_alerts_although_the_leader_dies()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target alerts runs this test");
        await using var site = _site = new(await HostNetwork.StartAsync());
        await site.StartAsync();
        await site.RunAsync(2, $"{MissingCertificate}\ndate -d '3 days ago' +%s >/var/lib/fleet/last-backup");
        await CauseAsync(2, Start("nowhere", "ExecStart=/bin/true", host: "none"), "FleetUnitNotRunning");
        await Task.WhenAll(site.RunAsync(2, Confd), site.RunAsync(3, Confd));
        await site.Network["n2"].StartInsideAsync("while sleep 0.5; do curl -m 2 -H Host:shop.test 10.0.0.2/up; done");
        await site.RunAsync(2, GoodWork);
        Assert.Empty(site.Told);
        Assert.Empty((await site.ReadPrometheusAsync()).Except(["BackupIsOld", "CertificateFails"]));
        AlertSite.Note("ten good deployments, two drains and a stop: 0 messages");

        await CauseFaultsAsync();
        await ExpectAsync([.. _causedAt.Keys]);
        await AssertSameAlertsAsync(neverSent: "FleetdDown");
        Assert.InRange(site.Told.First(told => told.Name == "RouteIsDown").Time - _causedAt["RouteIsDown"], 0, 90);

        string[] ofOtherTests =
        [
            "AlertsNotDelivered", "CertificateMissing", "ConnectIsBlocked", "EtcdDiskIsFull", "EtcdHasAlarm", "EtcdMembersUnknown",
            "FleetClusterDown", "FleetRegistryUnreachable", "FleetTimerOverdue", "FleetUnitHasWarning", "FleetUnitUnhealthy",
            "FleetNoPrimary", "FleetUnitHasOnlyCopy", "IngressIsDown", "InstanceUnreachable", "OutOfMemory",
            "DaemonRestarted", "FleetMachineStalled", "FleetPrimaryChanged", "LinkIsDown", "ServiceUnreachable", "ClockIsWrong",
            "EtcdMemberRefilled", "EtcdMemberDiverged", "PortsAreOpen", "NetworkIsPublic",
        ];
        Assert.Empty(Prometheus.AlertNames.Except(await site.ReadPrometheusAsync()).Except(ofOtherTests));
    }

    [Fact]
    public async Task A_full_store_is_reported_and_the_heartbeat_stops_without_a_receiver_or_a_quorum()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target alerts runs this test");
        await using var site = _site = new(await HostNetwork.StartAsync());
        await site.StartAsync(SmallStore);
        await site.RunAsync(2, "coreutil setup backup");

        await CauseAsync(3, "! cat /dev/zero >/var/lib/etcd/ballast", "EtcdDiskIsFull");
        await ExpectAsync("EtcdDiskIsFull");
        await RefuseMessagesAsync();
        await FillStoreAsync();
        await AssertSameAlertsAsync(neverSent: "AlertsNotDelivered");
        await LoseQuorumAsync();
    }

    private static string Start(string name, string lines, string host = "n2") =>
        $"unit {name} {lines} [X-Fleet] MachineMetadata={host}=yes; fleetctl start --no-block {name}.service";

    private static string MakeOldCertificate()
    {
        var now = TimeProvider.System.GetUtcNow();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=old.test", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(now.AddDays(-87), now.AddDays(3));
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    private async Task AssertSameAlertsAsync(string neverSent)
    {
        Assert.Equal(_site.Told.Select(told => told.Name).Union([neverSent]).Order(), (await _site.ReadPrometheusAsync()).Order());

        // Only a new alert may come before its minute. The ways of two messages differ by a few seconds.
        long[] times = [.. _site.Told.Select(told => told.Time).Distinct()];
        var early = times.Zip(times.Skip(1)).Where(pair => pair.Second - pair.First < 55).ToArray();
        Assert.All(early, pair => Assert.InRange(pair.Second - pair.First, 5, long.MaxValue));
        Assert.All(early, pair => Assert.Contains(_site.Told, told => told.Time == pair.Second && told.State == "firing"));
    }

    private async Task CauseFaultsAsync()
    {
        await _site.LetFirstLeadAsync();
        await BackdateAsync("BackupIsOld", "x-alerts/ledger", "BackupIsOld[^}]*since", "58 minutes");
        await BackdateAsync("CertificateFails", "x-alerts/ledger", "CertificateFails[^}]*since", "28 minutes");
        await CauseAsync(2, BadBackups, "FleetBackupFailed");
        await CauseAsync(2, DamagedBackup, "FleetBackupCheckFailed");
        await BackdateAsync("FleetBackupOverdue", "x-backups/idle.service", "owedSince", "1 day");
        await _site.BootAsync(4, "mkdir -p /var/lib/containers; mount -t tmpfs -o nr_inodes=100 tmpfs /var/lib/containers");
        await _site.RunAsync(4, (await SetupTests.InviteAsync(_site.Network["n2"], 1, "--worker"))[0]);
        await CauseAsync(2, Start("broken", "ExecStart=/bin/false"), "FleetUnitFailed");
        await CauseAsync(2, "etcdctl rm /a", "ConfdFails");
        await CauseAsync(3, "systemctl stop confd", "DaemonDown");
        await CauseAsync(2, "rm /srv/shop/up", "RouteIsDown");
        await CauseAsync(1, "sync", "FleetMachineLost", "EtcdMemberUnhealthy", "FleetUnitWaitsForData");
        await _site.Network["n1"].CrashAsync();
        await _site.UntilAsync(2, "fleetctl status | grep ', 1 lost'");

        await CauseAsync(4, "cd /var/lib/containers; touch $(seq 95)", "DiskAlmostFull");
        await CauseAsync(2, "fleetctl unload db-true; sleep 5; fleetctl start db-true", "FleetUnitAwayFromData");
        await CauseAsync(2, Start("shaky", "'ExecStart=/bin/sleep 8' Restart=always"), "FleetUnitRestartsOften");
        await File.WriteAllTextAsync(_site.Network["n2"].Inside("/root/tls.pem"), MakeOldCertificate());
        await CauseAsync(2, ShortCertificate, "CertificateExpires");

        // BusyBox returns 501 for this method.
        await CauseAsync(2, "systemd-run sh -c 'while sleep 1; do curl -X PUT -H Host:api.test 10.0.0.2/up; done'", "RouteFails");
        await CauseAsync(2, "touch /run/one; ! fleetctl restart one", "FleetOperationHalted");
        const string BadRelease = "touch /run/two; sed -i s/infinity/9d/ two.service; ! fleetctl deploy --timeout 20s two.service";
        await CauseAsync(2, BadRelease, "FleetDeploymentHalted");
    }

    private async Task BackdateAsync(string alert, string key, string fieldPattern, string age)
    {
        await _site.UntilAsync(2, $"""
            export ETCDCTL_ENDPOINT=unix:///run/etcd-root/etcd.sock
            key=/_coreos.com/fleet/{key}; old=$(etcdctl get $key)
            new=$(sed -E 's/({fieldPattern}":")[^"]*/\1'$(date -u -d '{age} ago' +%FT%TZ)/ <<<"$old")
            [ "$new" != "$old" ] && etcdctl set --swap-with-value "$old" $key "$new"
            """);
        _causedAt[alert] = AlertSite.Now;
    }

    private async Task RefuseMessagesAsync()
    {
        await File.WriteAllTextAsync(_site.Network.Directory["refuse"], "");
        await _site.RunAsync(3, "rm /var/lib/etcd/ballast");
        await _site.UntilAsync(2, "fleetctl status -o json | grep 'ALERT_URL returns the HTTP status 500'");
        await AssertNoHeartbeatAsync();
        await _site.UntilPrometheusHasAsync("AlertsNotDelivered");

        int heartbeats = _site.Heartbeats;
        File.Delete(_site.Network.Directory["refuse"]);
        await _site.UntilToldAsync("ended", "EtcdDiskIsFull");
        await _site.UntilAsync(() => Task.FromResult(_site.Heartbeats > heartbeats), minutes: 2, "the heartbeat does not return");
    }

    private async Task FillStoreAsync()
    {
        const string Fill = "while curl -sf -o /dev/null 127.0.0.1:2379/v2/keys/big -d value=$(printf %0100000d); do :; done";
        await CauseAsync(2, Fill, "EtcdHasAlarm");
        await ExpectAsync("EtcdHasAlarm");
        await _site.RunAsync(2, "etcdctl rm --recursive /big");
    }

    private async Task LoseQuorumAsync()
    {
        await Task.WhenAll(_site.RunAsync(1, "systemctl stop etcd"), _site.RunAsync(3, "systemctl stop etcd"));
        await _site.UntilAsync(2, "! fleetctl status");
        await AssertNoHeartbeatAsync();
        await _site.UntilPrometheusHasAsync("FleetRegistryUnreachable");

        await Task.WhenAll(Enumerable.Range(1, 3).Select(host => _site.RunAsync(host, "systemctl stop fleet.socket fleet")));
        await _site.UntilPrometheusHasAsync("FleetClusterDown");
    }

    private async Task AssertNoHeartbeatAsync()
    {
        int before = _site.Heartbeats;
        await Task.Delay(TimeSpan.FromSeconds(70), TestContext.Current.CancellationToken);
        Assert.Equal(before, _site.Heartbeats);
    }

    private async Task CauseAsync(int host, string script, params string[] alerts)
    {
        Array.ForEach(alerts, name => _causedAt[name] = AlertSite.Now);
        await _site.RunAsync(host, script);
    }

    private async Task ExpectAsync(params string[] alerts)
    {
        foreach (string name in alerts.OrderBy(name => name == "FleetUnitNotRunning"))
        {
            var told = await _site.UntilToldAsync("firing", name, minutes: 8);
            AlertSite.Note($"{name} {told.Subject}: {told.Time - _causedAt[name]} s");
            await _site.UntilPrometheusHasAsync(name);
        }
    }
}
