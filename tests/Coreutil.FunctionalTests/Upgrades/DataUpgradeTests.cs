using Coreutil.FunctionalTests.Backups;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>docs/reference/data.md. The data lies on a worker that keeps the earlier release while the member is upgraded.</summary>
[NeedsEarlierRelease]
public sealed class DataUpgradeTests
{
    [Fact]
    public async Task A_worker_of_the_earlier_release_saves_and_restores_data_for_an_upgraded_member()
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var hosts = await Task.WhenAll(
            EarlierRelease.BootAsync(network, 1, BackupSite.ResticOf(1)), EarlierRelease.BootAsync(network, 2, BackupSite.ResticOf(2)));
        var (member, worker) = (hosts[0], hosts[1]);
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
}
