using System.Globalization;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Containers.EngineSetup;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>docs/reference/container-files.md, "Images". The member builds in containerd's store, and runs nothing.</summary>
public sealed class ImageLayerTests
{
    private const int BaseBytes = 8_000_000;

    private const string Builder = $"""
        {DockerWithContainerd}
        echo FLEET_CONTAINER_ENGINE=none >>/etc/default/fleet
        coreutil setup
        mkdir /app; cd /app
        printf 'FROM box\nCOPY version /\n' >Dockerfile
        printf '%s\n' [Container] Image=localhost/web 'Exec=/busybox sleep 1000' Network=none StopTimeout=0 >web.container
        printf '%s\n' [X-Fleet] Global=true >>web.container
        """;

    private const string DeployWithoutExport = """
        printf '#!/bin/sh\n[ $1 != save ] && exec /usr/bin/docker "$@"' | install -D /dev/stdin /strict/docker
        PATH=/strict:$PATH fleetctl deploy --wait 0s /app/web.container 2>&1 | grep 'Nothing to do'
        """;

    // The image has this machine's platform and s390x. It prints the digest of the configuration for s390x.
    private const string TwoPlatforms = """
        set -e; cd $(mktemp -d); mkdir -p blobs/sha256
        blob() {
          sum=$(sha256sum $1 | cut -c1-64); cp $1 blobs/sha256/$sum
          printf '"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %s' $2 $sum $(stat -c %s $1)
        }
        image() {
          touch $1; tar -cf layer $1; platform='"os": "linux", "architecture": "'$1'"'
          printf '{ %s, "rootfs": { "type": "layers", "diff_ids": ["sha256:%.64s"] } }' "$platform" "$(sha256sum layer)" >config
          printf '{ "schemaVersion": 2, "config": {%s}, "layers": [{%s}] }' "$(blob config config.v1+json)" "$(blob layer layer.v1.tar)" >m
          printf '{ %s, "platform": {%s} }' "$(blob m manifest.v1+json)" "$platform"
        }
        printf '{ "schemaVersion": 2, "manifests": [%s, %s] }' "$(image $(dpkg --print-architecture))" "$(image s390x)" >list
        name='"annotations": { "io.containerd.image.name": "localhost/both:latest" }'
        printf '{ "schemaVersion": 2, "manifests": [{ %s, %s }] }' "$(blob list index.v1+json)" "$name" >index.json
        echo '{ "imageLayoutVersion": "1.0.0" }' >oci-layout
        tar -c blobs index.json oci-layout | docker load >&2
        sha256sum config | cut -c1-64
        """;

    // No test host has another processor, so the registry gets a changed copy of a worker.
    private const string SubmitForOtherProcessor = """
        set -e; cd /app; machines=/_coreos.com/fleet/machines; other=$(printf %032d 9)
        etcdctl get $machines/$WORKER/object | sed "s/$WORKER/$other/; s/$(dpkg --print-architecture)/s390x/" |
          etcdctl --endpoints unix:///run/etcd-root/etcd.sock set $machines/$other/object
        timeout 60 sh -c "until fleetctl list-machines --full | grep $other; do sleep 0.3; done"
        printf '%s\n' [Container] Image=localhost/both [X-Fleet] MachineID=$other >other.container
        printf '%s\n' [Container] Image=localhost/both [X-Fleet] MachineID=$WORKER >usual.container
        fleetctl submit other.container usual.container
        """;

    [Fact]
    [Lengthy]
    public async Task A_machine_gets_its_own_platform_and_only_the_layers_that_it_lacks()
    {
        string[] setups = [Builder, EngineSetup.Docker, DockerWithContainerd, Podman];
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(setups.Select((_, index) => network.BootAsync(index + 1, binds: FindBinds())));
        await Task.WhenAll(hosts.Zip(setups, (host, setup) => host.ShellAsync($"coreutil --install /usr/bin\n{setup}")));
        var (member, workers) = (hosts[0], hosts[1..]);
        var invitations = await SetupTests.InviteAsync(member, workers.Length, "--worker");
        await Task.WhenAll(workers.Zip(invitations, (worker, join) => worker.ShellAsync(join)));
        await member.ShellAsync($"head -c {BaseBytes} /dev/urandom >/image/large; tar -C /image -c . | docker import - box");

        Assert.All(await DeployAsync(member, workers, version: 1), received => Assert.InRange(received, BaseBytes, 2 * BaseBytes));
        Assert.All(await DeployAsync(member, workers, version: 2), received => Assert.InRange(received, 0, BaseBytes / 4));
        await Task.WhenAll(workers.Select(CheckWholeWithoutOldVersionAsync));
        await member.ShellAsync(DeployWithoutExport);

        string config = await member.ShellAsync(TwoPlatforms);
        await member.ShellAsync($"WORKER={await workers[0].ShellAsync("cat /etc/machine-id")}{SubmitForOtherProcessor}");
        string stored = await member.ShellAsync("fleetctl cat other.container");
        Assert.Contains($"Architecture=s390x\nConfig=sha256:{config}", stored, StringComparison.Ordinal);
        await member.ShellAsync("fleetctl cat usual.container | grep -x Architecture=$(dpkg --print-architecture)");
    }

    /// <summary>Returns the bytes that each worker has received.</summary>
    private static async Task<long[]> DeployAsync(NspawnHost member, NspawnHost[] workers, int version)
    {
        long[] before = await Task.WhenAll(workers.Select(ReadReceivedAsync));
        await member.ShellAsync($"cd /app; echo {version} >version; docker build -q -t web . && fleetctl deploy --wait 0s web.container");
        await Task.WhenAll(workers.Select(worker => worker.UntilAsync($"docker exec systemd-web /busybox grep -x {version} /version")));
        long[] after = await Task.WhenAll(workers.Select(ReadReceivedAsync));
        return [.. after.Zip(before, (now, earlier) => now - earlier)];
    }

    private static async Task<long> ReadReceivedAsync(NspawnHost host) =>
        long.Parse(await host.ShellAsync("awk '/host0/ { print $2 }' /proc/net/dev"), CultureInfo.InvariantCulture);

    private static Task<string> CheckWholeWithoutOldVersionAsync(NspawnHost worker) => worker.ShellAsync($$$"""
        set -ex
        new=$(docker ps --no-trunc --format '{{.Image}}')
        docker rmi "$(docker images --format '{{.Repository}}:{{.Tag}}' | grep -vx $new)"
        test $(docker save $new | wc -c) -gt {{{BaseBytes}}}
        """);
}
