using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>Changes of a running database of examples/postgres: its recipe, its settings, its databases and its major version.</summary>
public sealed class RecipeUpdateTests
{
    private const string DeployOld = "fleetctl deploy --app pg --set-file old.values examples/postgres";

    [Fact]
    public async Task A_database_of_0_6_takes_the_new_recipe_then_pgBackRest_other_settings_and_more_databases()
    {
        SkipUnlessSoaking("postgres");
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await OnMembersAsync(site, "mv /usr/bin/pgbackrest /root");
        await site.Laptop.TypeAsync($"{SiteLaptop.UnpackRecipes}; examples/postgres/prepare.sh pg | grep 'apt install pgbackrest'");
        await site.Laptop.TakeRecipesOfAsync("0.6.0");
        await site.Laptop.TypeAsync($"cp examples/postgres/postgres.values old.values; {DeployOld}");
        await site.SaveProgramOf07Async();
        await site.FollowAsync("Keep the address");
        await site.StartWriterAsync();
        await site.Laptop.TypeAsync("fleetctl exec --app pg db patronictl edit-config --force -q -p wal_keep_size=512MB -p work_mem=9MB");

        double begun = Now;
        await site.Laptop.TypeAsync($"rm -r examples; {SiteLaptop.UnpackRecipes}; {DeployOld}");
        Report($"from the recipe of 0.6.0: {await site.MeasurePauseAsync(begun):0.0} s");
        await site.Laptop.TypeAsync("fleetctl run --app pg archive | grep 'Off: pgBackRest is missing'");
        Assert.Equal("off\n0", await site.SqlAsync("SHOW archive_mode; SHOW archive_timeout"));
        await site.Laptop.TypeAsync($"{DeployOld} --set BACKUP=none; fleetctl run --app pg archive | grep 'Off: BACKUP names no secret'");

        await OnMembersAsync(site, "mv /root/pgbackrest /usr/bin");
        await ChangeSettingsAsync(site);
        await site.AwaitArchiveAsync();
        await AddDatabasesAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task A_site_of_0_7_takes_the_new_recipe_and_then_new_passwords_without_a_failed_visit()
    {
        SkipUnlessSoaking("postgres");
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.Laptop.TakeRecipesOfAsync("0.7.0");
        await site.Laptop.TypeAsync($"examples/postgres/prepare.sh pg; cp examples/postgres/postgres.values old.values; {DeployOld}");
        await site.SaveProgramOf07Async();
        await site.FollowAsync("Keep the address");
        await site.StartWriterAsync();

        double begun = Now;
        await site.Laptop.TypeAsync($"rm -r examples; {SiteLaptop.UnpackRecipes}; {DeployOld}");
        Report($"from the recipe of 0.7.0: {await site.MeasurePauseAsync(begun):0.0} s");
        await site.SettleAsync();
        await site.AwaitArchiveAsync();
        Assert.Equal("1s", await site.SqlAsync("SELECT setting FROM pg_file_settings WHERE name = 'log_min_duration_statement'"));

        await ChangePasswordsAsync(site);
        await DatabaseCheckTests.CancelCommitAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task A_major_upgrade_loses_no_write_also_if_its_first_attempt_fails()
    {
        const string Upgrade = "fleetctl run --app pg17 --set FROM=pg --set FROM_PORT=5433 --set DB_PORT=5434 "
            + "examples/postgres-upgrade/upgrade.service";
        SkipUnlessSoaking("postgres");
        await using var site = await CreateOnDebian13Async(hasOldVersion: true);
        await site.FormClusterAsync();
        await site.Laptop.TypeAsync($"{SiteLaptop.UnpackRecipes}; examples/postgres/prepare.sh pg; {Deploy} --app pg --set VERSION=15");
        await site.FollowAsync("Connect your program", "Keep the address");
        await site.StartWriterAsync();
        await site.FollowAsync("Bring back a dropped table");
        await site.Laptop.FailsAsync($"{Deploy} --app pg --set VERSION=17", "the data is of PostgreSQL 15");
        await site.Laptop.TypeAsync($"examples/postgres/prepare.sh pg17; {Deploy} --app pg17 --set DB_PORT=5434 --set API_PORT=8009");

        // PostgreSQL 17 has no adminpack.
        await site.SqlAsync("CREATE DATABASE second OWNER probe");
        await site.SqlAsync("CREATE EXTENSION adminpack", database: "second");
        await site.Laptop.FailsAsync(Upgrade, "pg takes clients again");
        await site.AwaitRowAsync();
        await site.SqlAsync("DROP EXTENSION adminpack", database: "second");

        double begun = Now;
        await site.Laptop.TypeAsync($"""
            {Upgrade}
            fleetctl deploy --app feeds --set DB=pg17 --set DB_PORT=5434 --set HOST=feeds.example.com feeds
            """);
        Report($"major upgrade: {await site.MeasurePauseAsync(begun):0.0} s");
        await site.Laptop.FailsAsync(Upgrade, "has tables already");
        Assert.StartsWith("17.", await site.SqlAsync("SHOW server_version", "pg17", database: "second"), StringComparison.Ordinal);
        await site.Laptop.TypeAsync("fleetctl destroy --app pg");
        await site.AwaitRowAsync();
        await site.AssertNoRowIsLostAsync("pg17");
    }

    private static Task<string[]> OnMembersAsync(FailoverSite site, string command) =>
        Task.WhenAll(site.Members.Select(number => site[number].ShellAsync(command)));

    /// <summary>Miniflux keeps no idle connection here, so each visit logs in.</summary>
    private static async Task ChangePasswordsAsync(FailoverSite site)
    {
        const string Logins = "SELECT count(*) FILTER (WHERE rolcanlogin), count(*) FROM pg_roles WHERE rolname ~ '^app_'";
        double begun = Now;
        await site.FollowAsync("Connect your program");
        await site.Laptop.TypeAsync("""
            examples/postgres/new-login.sh pg
            sed -i '/^DynamicUser/a Environment=DATABASE_MIN_CONNS=0' feeds/web@.service
            fleetctl deploy --app feeds --set DB=pg --set DB_PORT=5433 --set HOST=feeds.example.com feeds
            echo second | fleetctl secret set pg-password
            examples/postgres/new-login.sh pg
            """);
        await site.AwaitRowAsync();
        Assert.Empty(site.ReadFailedVisits(begun));
        Assert.Equal("1|2", await site.SqlAsync(Logins));
    }

    private static async Task ChangeSettingsAsync(FailoverSite site)
    {
        const string Show = "SHOW wal_keep_size; SHOW work_mem; SHOW max_connections";
        const string Edit = @"s/^\( *\)wal_keep_size: 1GB/\1wal_keep_size: 2GB\n\1max_connections: 520/";
        await site.Laptop.TypeAsync($"sed -i '{Edit}' examples/postgres/patroni/patroni.yml; {DeployOld}");
        Assert.Equal("512MB\n9MB\n520", await site.SqlAsync(Show));
        await site.Laptop.TypeAsync("fleetctl exec --app pg db patronictl show-config | grep 'primary_start_timeout: 15'");
    }

    private static async Task AddDatabasesAsync(FailoverSite site)
    {
        const string Databases = $"{DeployOld} --set 'DATABASES=app:pg_trgm shop:citext,uuid-ossp'";
        string asShop = $"fleetctl exec --app pg db env PGPASSWORD=teapot psql -At -h 10.0.0.{await site.FindAsync("primary")} -U shop";
        await site.Laptop.FailsAsync(Databases, "the user shop has no password");
        await site.Laptop.TypeAsync("echo shop=teapot | fleetctl secret set pg-passwords");
        await site.Laptop.FailsAsync($"{DeployOld} --set DATABASES=shop:typo --set PASSWORDS=pg-passwords", "lacks the extension typo");
        await site.Laptop.TypeAsync($"{Databases} --set PASSWORDS=pg-passwords");

        await site.Laptop.TypeAsync($"""
            {asShop} -c "CREATE TABLE cups AS SELECT 'Blue'::citext AS name, uuid_generate_v4()"
            fleetctl run --app pg dump
            {asShop} -c "DROP TABLE cups"
            fleetctl run --app pg --set DB_PORT=5433 --set DATABASE=shop --set TABLE=cups examples/postgres-restore/restore.service
            fleetctl run --app pg --set DB_PORT=5433 --set DATABASE=shop --set TABLE=all examples/postgres-restore/restore.service
            {asShop} -c "SELECT name FROM cups WHERE name = 'blue'" | grep Blue
            """);
        Assert.Equal("f|1", await site.SqlAsync("SELECT has_database_privilege('app', 'shop', 'CONNECT'), similarity('a', 'a')"));
    }
}
