using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>docs/internals/data-model.md. The engine migrates what the earlier release has deployed, and there are two ways back.</summary>
[NeedsEarlierRelease]
public sealed class ApplicationUpgradeTests
{
    private const string Runs = "systemctl show -p Id,InvocationID 'shop-*' 'pr-*' 'blog-*' 'pair-*' | sort; cat /root/migrations";
    private const string Etcdctl = "coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock";
    private const string Records = $"{Etcdctl} ls /_coreos.com/fleet/x-apps | wc -l";

    private const string Keys = "etcdctl ls --recursive /_coreos.com/fleet";
    private const string IsMigrated = $"{Keys} | grep saved-records/0 && ! {Keys} | grep -E '/x-app$|x-previews/.*/object'";
    private const string Apps = "fleetctl apps --fields app,running,expires";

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
        string apps = await host.ShellAsync(Apps);

        await UpgradeAsync(host);

        Assert.Equal(apps, await host.ShellAsync(Apps));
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

    [Fact]
    [Lengthy]
    public async Task The_earlier_release_gets_its_records_back_from_a_downgrade_or_from_the_saved_ones()
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1);
        await host.ShellAsync("coreutil --install /usr/bin; coreutil setup");
        await host.TypeAsync($"""
            {Files}
            fleetctl deploy --wait 0s --app shop shop/web@.service; fleetctl deploy --wait 0s --app pr --expire 1h pr
            """);
        await UpgradeAsync(host);
        await host.TypeAsync("fleetctl deploy --wait 0s --app blog blog; fleetctl deploy --wait 0s --app pr --expire 9h pr");
        var (runs, apps) = (await host.ShellAsync($"touch /root/migrations; {Runs}"), await host.ShellAsync(Apps));

        await host.ShellAsync("coreutil setup downgrade 0.7.0");
        await GoBackAsync(host);
        Assert.Equal(apps, await host.UntilAsync(Apps));
        await host.TypeAsync("fleetctl scale --app shop web 2; fleetctl destroy shop-web@2");

        // The key would hold the migration back for a day.
        await host.ShellAsync($"{Etcdctl} rm /_coreos.com/fleet/x-registry/records");
        await UpgradeAsync(host);
        await GoBackAsync(host);
        await host.ShellAsync("sleep 15");
        await host.FailsAsync("etcdctl get /_coreos.com/fleet/lease/engine-leader", "Key not found");
        string guide = await File.ReadAllTextAsync($"{Published.Root}/docs/guides/upgrade.md", TestContext.Current.CancellationToken);
        await host.TypeAsync(guide.Split("### From the saved records")[1].Split("\n\n")[2]);

        await host.UntilAsync($"test \"$({Runs})\" = '{runs.TrimEnd()}'");
        await host.TypeAsync("fleetctl scale --app shop web 2; fleetctl destroy --app blog; fleetctl apps | grep ^pr");
    }

    private static async Task UpgradeAsync(NspawnHost host)
    {
        await host.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");
        await host.UntilAsync(IsMigrated);
    }

    private static async Task GoBackAsync(NspawnHost host)
    {
        await EarlierRelease.InstallOverAsync(host);
        await host.ShellAsync("systemctl restart etcd fleet");
    }
}
