using Coreutil.FunctionalTests.Backups;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>The guide to failover and the database of examples/postgres. <see cref="LossTests"/> measures the times.</summary>
public sealed class FailoverTests
{
    [Fact]
    [Lengthy]
    public async Task The_site_of_the_guide_keeps_its_rows_through_a_power_cut_a_reboot_and_two_mistakes()
    {
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await site.AwaitArchiveAsync();
        await site.FollowAsync("See what a failure would cost", "Go back in time", "Bring back a dropped table");
        await site.First.TypeAsync("""
            runuser -u nobody -- etcdctl set /service/other 1
            runuser -u nobody -- etcdctl rm /patroni/pg/pg/leader 2>&1 | grep 'is protected'
            curl -s -w '%{http_code}' -X PATCH -d '{"ttl": 99}' 10.0.0.2:8008/config | grep 401
            """);
        await site.Outside.TypeAsync("for port in 5433 8008; do curl -sm 1 10.0.0.2:$port && exit 1 || [ $? = 28 ]; done");

        int primary = await site.FindAsync("primary");
        Assert.Equal("Promotion", $"{(await site.ForecastAsync(primary))?["recovery"]}");
        var boot = await site.Faults[primary].CutPowerAsync();
        Report($"power cut of the primary: {await site.MeasurePauseAsync(Now):0.0} s");
        await boot();
        await site.SettleAsync();
        Assert.NotEqual(primary, await site.FindAsync("primary"));

        await site.FollowAsync("Reboot");
        await DatabaseCheckTests.StopPostmasterAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task Clients_of_etcd_continue_staging_runs_beside_production_and_a_machine_is_replaced_for_good()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await DeployUnpreparedAsync(site);
        await site.DeployAsync();
        await site.First.TypeAsync("""
            runuser -u nobody -- sh -ec 'etcdctl set /greeting again; etcdctl3 put bare-key 2; etcdctl3 lease grant 5; etcdctl3 lock x true'
            coreutil setup backup
            """);
        await site.First.UntilAsync("grep again /run/greeting");

        await RestoreRelatedTableAsync(site);
        await DeployStagingAsync(site);
        await ReplaceAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task A_container_of_the_guide_takes_the_place_of_the_program_and_follows_the_primary()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await ServeImageAsync(site);
        await site.DeployAsync();
        await site.FollowAsync("Use a container instead");
        await site.First.TypeAsync("docker ps | grep feeds-web");
        await DatabaseCheckTests.StopPostmasterAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    /// <summary>The host outside stands in for Docker Hub.</summary>
    private static async Task ServeImageAsync(FailoverSite site)
    {
        await site.Outside.TypeAsync("""
            printf '%s\n' 'version: 0.1' 'http: { addr: ":5000" }' \
              'storage: { filesystem: { rootdirectory: /var/lib/docker-registry } }' >/etc/docker/registry/config.yml
            systemctl restart docker-registry
            """);
        await Task.WhenAll(site.Members.Select(number => site[number].TypeAsync("""
            echo '{ "insecure-registries": ["10.0.0.8:5000"], "registry-mirrors": ["http://10.0.0.8:5000"] }' >/etc/docker/daemon.json
            systemctl enable --now docker
            """)));
        await site.First.TypeAsync("""
            image=10.0.0.8:5000/miniflux/miniflux:2.2.0
            /tests/Coreutil.FunctionalTests/Documents/pack-image miniflux | docker import -c 'CMD ["miniflux"]' - $image
            docker push $image
            docker rmi $image
            """);
    }

    /// <summary>The database refuses to start while a member leaves its keys open. The guide then makes the second attempt.</summary>
    private static async Task DeployUnpreparedAsync(FailoverSite site)
    {
        await site.First.TypeAsync("""
            mkdir -p /etc/confd/{conf.d,templates}
            printf '[template]\nsrc = "greeting.tmpl"\ndest = "/run/greeting"\nkeys = ["/greeting"]\n' >/etc/confd/conf.d/greeting.toml
            echo '{{getv "/greeting"}}' >/etc/confd/templates/greeting.tmpl
            etcdctl set /greeting hello
            coreutil setup --enable-v3
            fleetctl drain n3
            """);
        await site.First.FailsAsync("examples/postgres/prepare.sh pg", "n3 is drained, and the first preparation needs each member");
        await site.First.TypeAsync("""
            fleetctl undrain n3; examples/postgres/prepare.sh pg
            fleetctl drain n3; examples/postgres/prepare.sh pg 2>&1 | grep 'WARNING: n3 is drained'; fleetctl undrain n3
            echo -n first | fleetctl secret set pg-password
            """);
        await site[3].TypeAsync("sed -i /PROTECTED_KEYS/d /etc/default/etcd; coreutil setup --rolling");
        await site.First.FailsAsync($"{Deploy} --app pg", "run prepare.sh");
        await site.First.TypeAsync("fleetctl destroy --app pg; fleetctl secret rm pg-password");
    }

    private static async Task RestoreRelatedTableAsync(FailoverSite site)
    {
        const string Restore = "fleetctl run --app pg --set DB_PORT=5433 examples/postgres-restore/restore.service --set TABLE=";
        await site.SqlAsync("""
            CREATE TABLE days (id int PRIMARY KEY) PARTITION BY RANGE (id);
            CREATE TABLE early PARTITION OF days FOR VALUES FROM (0) TO (9);
            CREATE TABLE visits (day int REFERENCES days);
            CREATE VIEW total AS SELECT count(*) FROM days;
            INSERT INTO days VALUES (1), (2);
            INSERT INTO visits VALUES (1)
            """);
        await site.First.TypeAsync("fleetctl run --app pg dump");
        await site.First.FailsAsync($"{Restore}days", "already exists");
        await site.SqlAsync("DROP TABLE days CASCADE; INSERT INTO visits VALUES (3)");
        await site.First.FailsAsync($"{Restore}typo", "does not exist");

        Assert.Contains("holds only for new rows", await site.First.TypeAsync($"{Restore}days"), StringComparison.Ordinal);
        Assert.Equal("2\n1\n3", await site.SqlAsync("TABLE total; TABLE visits"));
        await site.First.FailsAsync("fleetctl exec --app pg db psql app -c 'INSERT INTO visits VALUES (4)'", "violates foreign key");
    }

    private static async Task DeployStagingAsync(FailoverSite site)
    {
        const string Staging = $"{Deploy} --app staging --set DB_PORT=5434";
        await site.First.TypeAsync("examples/postgres/prepare.sh staging; echo -n other | fleetctl secret set staging-password");
        await site.First.FailsAsync(Staging, "port 8008 of CheckPrimary= collides");
        await site.First.TypeAsync($"{Staging} --set API_PORT=8009");
        await site.First.TypeAsync("""
            write='etcdctl -u $PATRONI_ETCD_USERNAME:$PATRONI_ETCD_PASSWORD set --ttl 1 $0 1'
            fleetctl exec --app staging db sh -c "$write" /patroni/staging/own
            fleetctl exec --app staging db sh -c "$write" /patroni/pg/pg/leader 2>&1 | grep 'Insufficient credentials'
            fleetctl exec --app staging db patronictl list | grep 'Sync Standby'
            fleetctl run --app pg dump && fleetctl data backup --app pg dump
            fleetctl data restore --from pg-dump staging-dump
            fleetctl run --app staging --set DB_PORT=5434 --set TABLE=all examples/postgres-restore/restore.service
            """);
        Assert.Equal("ann", await site.SqlAsync("SELECT username FROM users", "staging"));
        await site.First.TypeAsync("fleetctl destroy --app staging");
    }

    /// <summary>The dead machine also has the dumps. These are the steps of the example's README.</summary>
    private static async Task ReplaceAsync(FailoverSite site)
    {
        const string Units = "fleetctl list-units --no-legend --fields unit,machine";
        int dead = (await site.First.ShellAsync($"{Units} | grep pg-dump.service")).Trim()[^1] - '0';
        string instance = (await site.First.ShellAsync($"{Units} | grep 10.0.0.{dead} | grep -o 'pg-db@.'")).Trim();
        await site.Faults[dead].CutPowerAsync();
        site.Members.Remove(dead);
        await site.AwaitRowAsync();
        await site.First.UntilAsync("fleetctl status | grep '1 lost'");

        await site.First.TypeAsync($"coreutil setup remove --yes --force n{dead}");
        var spare = await site.BootAsync(4);
        await site.Bucket.AdmitAsync(spare);
        await spare.TypeAsync($"{(await SetupTests.InviteAsync(site.First, 1))[0]} {site.OptionsOf(4)}");
        site.Members.Add(4);
        await site.First.TypeAsync($"fleetctl data use --empty --app pg {instance}");
        await site.First.TypeAsync("fleetctl data restore --app pg dump");
        await site.SettleAsync();
        await site.First.TypeAsync("""
            examples/postgres/prepare.sh --rotate pg
            examples/postgres/new-login.sh pg
            echo -n second | fleetctl secret set pg-password
            """);
        await site.SettleAsync();
        await site.First.TypeAsync("fleetctl run --app pg dump && fleetctl data backup --app pg dump");

        // Commits now need the new machine.
        int other = site.Members[1];
        await site.Faults[other].CutPowerAsync();
        await site.AwaitRowAsync();
    }
}
