using System.Diagnostics;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Durability;

/// <summary>docs/reference/faults.md, "A damaged file".</summary>
public sealed class DamageTests
{
    private const string Etcd = "/var/lib/etcd/member";
    private const string Fleet = "/var/lib/fleet";
    private const string Cluster = "/var/lib/coreutil/cluster";
    private const string Cache = "/var/cache/fleet";
    private const string DiskId = $"{Fleet}/disk-id";
    private const string CopyMark = $"{Fleet}/data/*.copy";
    private const string Backup = "fleetctl data backup site-db";

    /// <summary>Changes a bit in the middle of the file. It skips zeros, which mean nothing between the batches of a log.</summary>
    private const string Flip = """
        perl -e 'open F, "+<", shift or die; $_ = join "", <F>; chop while substr($_, -1) eq "\0"; $at = int length($_) / 2;
          $at++ while substr($_, $at, 1) eq "\0";
          seek F, $at, 0; print F chr(1 ^ ord substr $_, $at, 1)' $file
        """;

    private static readonly Dictionary<string, string> _damages =
        new() { ["flip"] = Flip, ["empty"] = ": >$file", ["delete"] = "rm $file" };

    /// <summary>The snapshot comes first, because a refilled member has none at first.</summary>
    private static readonly string[] _kinds =
    [
        $"{Etcd}/snap/*.snap", $"{Etcd}/snap/log-place", $"{Etcd}/lock", $"{Etcd}/wal/*.wal",
        $"{Cluster}/authority.pem", $"{Cluster}/trusted.pem", $"{Cluster}/member.pem", $"{Cluster}/roster.json", $"{Cluster}/address",
        $"{Cluster}/joined", $"{Cluster}/token", $"{Cluster}/spare", $"{Cluster}-members.json", $"{Cluster}-started/*",
        $"{Cache}/tree-*/files/run", $"{Cache}/tree-*/manifest", $"{Cache}/tree-*/size", $"{Cache}/download-*/files",
        $"{Fleet}/uploads/*", $"{Fleet}/instance", $"{Fleet}/registry", $"{Fleet}/launched", $"{Fleet}/previews", $"{Fleet}/deadlines",
        $"{Fleet}/data/*.seen", CopyMark, $"{Fleet}/data/guards/*/*.guard", $"{Fleet}/container-engine",
        $"{Fleet}/docker-attach", $"{Fleet}/last-backup", DiskId,
    ];

    [Fact]
    [Lengthy]
    public async Task A_flipped_log_and_a_lost_file_of_a_tree_heal_and_a_crashed_database_waits_for_its_disk()
    {
        await using var site = await DamageSite.CreateAsync();
        await site.DeployAsync();

        // Damage in a part of the log that a snapshot covers would lose nothing.
        await site.RebootAfterAsync($"rm {Etcd}/snap/*.snap; file=$(ls {Etcd}/wal/*.wal)\n{Flip}\nrm {Cache}/tree-*/files/run");

        Assert.True(await site.HealsAsync(seconds: 90));
        await site.First.UntilAsync("fleetctl alerts | grep 'EtcdMemberRefilled.*n2'");

        await site.Victim.ShellAsync("mount -t tmpfs none /var/lib/disk && systemctl kill --signal KILL site-db");
        await site.First.UntilAsync("fleetctl status | grep 'site-db.*vanished'");

        // One of systemd's own restarts would find the disk without fleet, and the unit would count as restarting for a minute.
        await site.Victim.UntilAsync("systemctl is-active site-db | grep -xE 'failed|inactive'");
        await site.Victim.ShellAsync("umount /var/lib/disk");

        Assert.True(await site.HealsAsync(seconds: 60));
        await site.AssertNoWrongStartAsync();
    }

    [Fact]
    public async Task An_image_whose_load_a_power_cut_has_interrupted_is_loaded_again()
    {
        SkipUnlessSoaking("damage");
        await using var site = await DamageSite.CreateAsync();
        await site.DeployAsync();
        await site.Victim.ShellAsync("""
            mv /usr/bin/docker /usr/bin/docker.real; touch /run/armed
            printf '%s\n' '#!/bin/sh' 'docker.real "$@" || exit' \
              'case "$* " in *" load "*) [ ! -e /run/armed ] || { touch /run/loaded; sleep 100; } ;; esac' >/usr/bin/docker
            chmod +x /usr/bin/docker; sync --file-system /root
            """);
        await site.First.TypeAsync("seq 5000000 >/image/large; tar -C /image -c . | docker import - localhost/box");

        var deployment = site.First.TypeAsync("fleetctl deploy --app site site");
        await site.Victim.UntilAsync("[ -e /run/loaded ]");
        var boot = await site.Faults[2].CutPowerAsync();
        await boot();

        await deployment;
        Assert.Equal("5000000\n", await site.Victim.UntilAsync("docker exec $(docker ps -q) /busybox tail -n 1 /large"));
    }

    [Fact]
    public async Task A_member_that_has_started_with_a_damaged_certificate_gets_the_restored_one()
    {
        SkipUnlessSoaking("damage");
        await using var site = await DamageSite.CreateAsync();
        await site.DeployAsync();

        // One bit breaks the certificate's list of purposes. etcd still starts with that file, and only the other members refuse it.
        await site.RebootAfterAsync($"""
            file={Cluster}/member.pem
            body=$(sed '1d; /END CERTIFICATE/,$d' $file | base64 -d | perl -0777 -pe 's/\x05\x07\x03\x02/\x05\x07\x03\x82/' | base64 -w 64)
            printf '%s\n' "$(head -n 1 $file)" "$body" "$(sed -n '/END CERTIFICATE/,$p' $file)" >$file
            """);

        Assert.True(await site.HealsAsync(seconds: 90));
        await site.Victim.ShellAsync("journalctl -b -u fleet | grep 'etcd has started with the damaged file'");
    }

    [Theory]
    [InlineData("flip")]
    [InlineData("empty")]
    [InlineData("delete")]
    public async Task Each_kind_of_file_heals_or_raises_an_alert_with_a_command_that_works(string damage)
    {
        SkipUnlessSoaking("damage");
        await using var site = await DamageSite.CreateAsync();
        await site.DeployAsync();
        foreach (string kind in _kinds.Where(kind => Cells.Selects($"{kind}/{damage}")))
        {
            Report($"| {kind} | {damage} | {await JudgeAsync(site, kind, _damages[damage])} |");
        }

        await site.First.TypeAsync("fleetctl apps | grep preview; fleetctl restart site-web");
    }

    private static async Task<string> JudgeAsync(DamageSite site, string kind, string damage)
    {
        // The file of a running program cannot be written, but its copy can.
        await site.RebootAfterAsync($"file=$(ls -d {kind} | tail -n 1); cp -p \"$file\" $file.copy; mv $file.copy $file\n{damage}");
        var watch = Stopwatch.StartNew();

        // A text that is no ID still proves that the disk is the same.
        bool hasNewDisk = kind == DiskId && (await site.Victim.RunAsync($"grep -xE '[[:alnum:]]+' {DiskId}")).ExitCode == 0;
        string? cure = hasNewDisk ? await site.FollowAlertAsync("FleetUnitWaitsForData", "data use --force") : null;
        if (!await site.HealsAsync(seconds: 90))
        {
            Assert.Fail(await site.Victim.ShellAsync("journalctl -b -u etcd -u fleet -n 60"));
        }

        double seconds = watch.Elapsed.TotalSeconds;
        await site.AssertNoWrongStartAsync();

        // Without the mark, nothing shows that the files continue the snapshots, so the user must say that.
        if (kind == CopyMark)
        {
            await site.First.FailsAsync(Backup, "accept these files");
            cure = await site.FollowAlertAsync("FleetBackupFailed", "data backup --force");
        }

        await site.First.TypeAsync(Backup);
        return cure is null ? $"heals in {seconds:0} s" : $"an alert leads to '{cure}'";
    }
}
