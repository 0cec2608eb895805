using Coreutil.FunctionalTests.Backups;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>docs/internals/data-model.md. The engine makes the records of applications that the earlier release has deployed.</summary>
public sealed class ApplicationUpgradeTests
{
    private const string Runs = "systemctl show -p Id,InvocationID 'shop-*' 'pr-*' 'blog-*' 'pair-*' | sort; cat /root/migrations";
    private const string Records = "coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock ls /_coreos.com/fleet/x-apps | wc -l";

    private const string Files = """
        mkdir old shop pr blog pair
        unit() { printf '%s\n' [Service] "${@:2}" >$1; }
        run='ExecStart=/bin/sleep 9999'
        unit old/db.service "$run" StateDirectory=shop-db [X-Fleet] Backup=vault
        unit old/migrate.service Type=oneshot 'ExecStart=/bin/sh -c "echo ran >>/root/migrations"' [X-Fleet] Once=true
        unit shop/web@.service "$run" [X-Fleet] Instances=1
        cp old/db.service shop/postgres.service
        unit pr/web.service "$run" StateDirectory=pr-web
        unit pair/a.service "$run" StateDirectory=pair
        unit pair/b.service "$run" StateDirectory=pair
        unit blog/web.service 'ExecStart=/bin/sh -c "test ! -e /root/broken && exec sleep 9999"'
        """;

    [Fact]
    public async Task No_unit_restarts_and_the_rules_remember_what_the_earlier_release_has_done()
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1, BackupSite.ResticOf(1));
        await host.ShellAsync("coreutil --install /usr/bin; coreutil setup");
        await host.TypeAsync($"""
            {Files}
            printf '%s\n' RESTIC_REPOSITORY=/srv/vault RESTIC_PASSWORD=word | fleetctl secret set vault
            fleetctl deploy --wait 0s --app shop old shop/web@.service
            echo saved >/var/lib/shop-db/text; fleetctl data backup shop-db
            fleetctl deploy --wait 0s --app shop --prune shop
            fleetctl scale --app shop web 3
            fleetctl deploy --wait 0s --app pr --expire 1h pr
            fleetctl deploy --wait 0s --app pair pair
            fleetctl deploy --wait 0s --app blog blog
            touch broken; echo Environment=RELEASE=2 >>blog/web.service
            fleetctl deploy --wait 2s --timeout 10s --app blog blog || fleetctl history --app blog | grep halted
            """);
        string runs = await host.ShellAsync(Runs);

        await host.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");
        await host.UntilAsync($"test $({Records}) = 4");

        await host.TypeAsync("fleetctl deploy --wait 0s --app shop old/migrate.service");
        await host.FailsAsync("fleetctl deploy --app shop /root/old/db.service", "shares StateDirectory=shop-db with shop-postgres");
        await host.TypeAsync("fleetctl destroy shop-migrate");
        await host.UntilAsync($"test \"$({Runs})\" = '{runs.TrimEnd()}'");
        await host.TypeAsync("""
            fleetctl stop pair-a; fleetctl start pair-a; systemctl is-active pair-a; systemctl is-active pair-b
            echo later >/var/lib/shop-db/text; fleetctl data restore shop-postgres; grep saved /var/lib/shop-db/text
            fleetctl destroy --app pr; test ! -e /var/lib/pr-web
            rm broken; fleetctl deploy --wait 0s --app blog blog
            """);
    }
}
