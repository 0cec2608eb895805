using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Backups.BackupSite;

namespace Coreutil.FunctionalTests.Backups;

public sealed class VolumeMoveTests
{
    [Fact]
    [Lengthy]
    public async Task A_volume_moves_from_Docker_to_a_worker_with_Podman_and_comes_back_before_its_removal()
    {
        const string InDocker = "/var/lib/docker/volumes/shop-data/_data/log";
        const string InPodman = "/var/lib/podman/volumes/shop-data/_data/log";
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(BootAsync(network, 1), BootAsync(network, 2), StartStoreAsync(network));
        var (member, worker) = (hosts[0], hosts[1]);
        await Task.WhenAll(member.ShellAsync(EngineSetup.Docker), worker.ShellAsync(EngineSetup.Podman));
        await member.TypeAsync($"""
            tar -C /image -c . | docker import -c 'VOLUME /extra' - localhost/box
            printf '%s\n' [Container] Image=localhost/box Volume=data:/data 'Exec=/busybox sh /count /data/log /busybox' \
              [X-Fleet] Backup=vault ImageVolumes=same-image >db.container
            coreutil setup; {SetVault}
            fleetctl deploy --wait 0s --app shop db.container
            truncate -s 8M {InDocker}.sparse
            """);
        await worker.ShellAsync((await SetupTests.InviteAsync(member, 1, "--worker"))[0]);

        await member.TypeAsync("fleetctl exec shop-db /busybox cp /count /extra/file");
        await member.FailsAsync("fleetctl data move --app shop db n2", "would leave behind the image's volume /extra");
        await member.TypeAsync("fleetctl exec shop-db /busybox rm /extra/file");
        Assert.Contains("with a pause of", await member.TypeAsync("time fleetctl data move --app shop db n2"), StringComparison.Ordinal);
        await AssertContinuesAsync(member, InDocker, worker, InPodman);
        Assert.Equal("8388608 0\n", await worker.ShellAsync($"stat -c '%s %b' {InPodman}.sparse"));

        await member.FailsAsync("coreutil setup remove --yes n2", "--with-data");
        string removal = await member.TypeAsync("coreutil setup remove --yes --with-data n2");
        Assert.Matches("(?s)with a pause of.*Set the earlier files aside", removal);
        await AssertContinuesAsync(worker, InPodman, member, InDocker);
    }
}
