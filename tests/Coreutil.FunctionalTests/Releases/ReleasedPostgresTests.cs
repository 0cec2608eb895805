using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's examples/postgres recovers from the archive that <c>scripts/record-postgres.sh</c> has recorded.</summary>
public sealed class ReleasedPostgresTests
{
    /// <summary>The bucket also gets a second archive of the application, so that the recorded key has to name the right one.</summary>
    private const string StartBucket = """
        cp -R /mnt/store /srv
        for part in /srv/store/backups/pgbackrest/pg/{archive,backup}; do cp -R $part/* $part/other; done
        echo 127.0.0.1 localhost bucket.test >/etc/hosts
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bucket.test -keyout bucket.key -out /srv/bucket.pem
        systemd-run /root/rclone serve s3 --addr 127.0.0.1:9000 --cert /srv/bucket.pem --key $PWD/bucket.key \
          --auth-key ann,s3cret /srv/store
        """;

    /// <summary>The one machine has room for only one instance, whose commits must then wait for no standby.</summary>
    private const string CopyRecipe = """
        cp -R recipe postgres
        sed -i s/^Instances=3/Instances=1/ postgres/db@.service
        sed -i /synchronous_mode/s/true/false/ postgres/patroni/patroni.yml
        """;

    public static TheoryData<string> Releases => ReleasedData.Since("0.7.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_recovery_has_the_rows_of_the_backup_and_of_the_log_and_the_settings(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);
        await host.TypeAsync($"""
            {StartBucket}
            {CopyRecipe}
            coreutil setup --address 127.0.0.2
            fleetctl secret set vault </mnt/vault.env
            etcdctl load </mnt/keys
            """);
        await host.UntilAsync("curl -sS --noproxy '*' --cacert /srv/bucket.pem https://bucket.test:9000");

        await host.TypeAsync("postgres/recover.sh pg copy latest --wait 0s --expire 1d");

        string answers = await host.ShellAsync("fleetctl exec --app copy db psql -At -c 'TABLE notes' -c 'SHOW work_mem' app");
        Assert.Equal("in the backup\nin the log\n9MB\n", answers);
    }

    /// <summary>The host has the record in /mnt.</summary>
    private static Task<NspawnHost> BootAsync(ReleasedData data)
    {
        string root = $"{CacheDirectory.Of("bookworm-failover")}:{NspawnHost.Root}";
        NspawnHost.SkipUnlessPossible(root);
        string[] binds =
        [
            $"{Published.Binary}:/usr/bin/coreutil",
            $"{PeerFiles.Cached("rclone/bin/rclone")}:/root/rclone",
            $"{Published.Root}/examples/postgres:/root/recipe",
            $"{data["postgres"]}:/mnt",
        ];
        return NspawnHost.StartAsync(data["host"], _ => Task.CompletedTask, runsDocker: true, root: root, binds: binds);
    }
}
