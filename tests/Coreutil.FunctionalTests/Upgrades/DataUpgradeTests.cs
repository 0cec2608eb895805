using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Containers;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>docs/reference/data.md. The data lies on a worker that keeps the earlier release while the member is upgraded.</summary>
public sealed class DataUpgradeTests
{
    private const string Run = "systemctl show -p MainPID,InvocationID shop-notes";

    [Fact]
    public async Task A_worker_of_the_earlier_release_saves_and_restores_data_for_an_upgraded_member()
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var hosts = await Task.WhenAll(
            EarlierRelease.BootAsync(network, 1, BackupSite.ResticOf(1)), EarlierRelease.BootAsync(network, 2, BackupSite.ResticOf(2)));
        var (member, worker) = (hosts[0], hosts[1]);
        bool hasBackups = (await member.RunAsync("coreutil fleetctl data --help 2>&1 | grep restore")).ExitCode == 0;
        Assert.SkipUnless(hasBackups, "this release has no Backup=; ./build.sh upgrade 0.5.0 runs this test");
        await member.ShellAsync("coreutil --install /usr/bin; coreutil setup");
        await worker.ShellAsync($"{(await SetupTests.InviteAsync(member, 1, "--worker"))[0]} --metadata role=worker");
        await member.TypeAsync("""
            printf '%s\n' RESTIC_REPOSITORY=/srv/vault RESTIC_PASSWORD=word | fleetctl secret set vault
            printf '%s\n' [Service] StateDirectory=notes 'ExecStartPre=/bin/touch /var/lib/notes/started' 'ExecStart=/bin/sleep 9999' \
              [X-Fleet] Backup=vault MachineMetadata=role=worker >notes.service
            fleetctl deploy --wait 0s notes.service
            """);

        await member.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");
        await worker.ShellAsync("echo saved >/var/lib/notes/text");
        await member.TypeAsync("fleetctl data backup notes");
        await worker.ShellAsync("echo later >/var/lib/notes/text");
        await member.TypeAsync("fleetctl data restore notes");

        Assert.Equal("saved\n", await worker.ShellAsync("cat /var/lib/notes/text"));
    }

    [Fact]
    public async Task The_record_gets_a_running_service_and_the_volume_of_a_destroyed_container()
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        await using var network = await EarlierRelease.StartNetworkAsync();
        var member = await EarlierRelease.BootAsync(network, 1, "/bin/busybox:/image/busybox");
        bool isAffected = (await member.ShellAsync("coreutil --version")).StartsWith("coreutil 0.4.0\n", StringComparison.Ordinal);
        Assert.SkipUnless(isAffected, "./build.sh upgrade 0.4.0 runs this test");
        var worker = await EarlierRelease.BootAsync(network, 2);
        await Task.WhenAll(member.ShellAsync("systemctl start docker"), worker.ShellAsync("systemctl start docker"));
        await member.ShellAsync($"{DataTests.Files}\ncoreutil --install /usr/bin; coreutil setup");
        await worker.ShellAsync((await SetupTests.InviteAsync(member, 1, "--worker"))[0]);
        await member.ShellAsync($"fleetctl drain 10.0.0.1 && {DataTests.Deploy} && fleetctl undrain 10.0.0.1 && fleetctl destroy shop-db");
        string run = await worker.ShellAsync(Run);

        await member.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");

        await DataTests.UntilListedAsync(member, "state:notes 10.0.0.2 current -", "volume:shop-data 10.0.0.2 current -");
        await member.ShellAsync(DataTests.Deploy);
        await worker.UntilAsync("systemctl is-active shop-db");
        string refusal = await member.ShellAsync($"sed -i s/Sticky=true/Sticky=strict/ /app/notes.service; ! {DataTests.Deploy} 2>&1");
        Assert.Contains("too old", refusal, StringComparison.Ordinal);
        Assert.Equal(run, await worker.ShellAsync(Run));
    }
}
