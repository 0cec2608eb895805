using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>docs/reference/previews.md, on a member with Docker and a worker with Podman.</summary>
public sealed class PreviewTests
{
    private const string Project = """
        set -e; mkdir /app /image/own; cd /app
        tar -C /image -c . | docker import -c 'VOLUME /own' - box
        box() { printf '%s\n' [Container] Image=localhost/box StopTimeout=0 "$@" ImageVolumes=same-image; }
        box 'Exec=/busybox httpd -f -p 80' Volume=web:/web Volume=/srv:/files:ro \
          [X-Fleet] Port=80 Route=https://@APP@.example.com MachineMetadata=role=member >web.container
        box 'Exec=/busybox sleep 9999' Volume=db:/db [X-Fleet] MachineMetadata=role=worker >db.container
        box 'Exec=/busybox touch /own/ran /web/ran' Volume=web:/web [X-Fleet] Once=true MachineOf=web.service >job.container
        printf '%s\n' [Service] DynamicUser=yes StateDirectory=@APP@/state CacheDirectory=@APP@ \
          'ExecStart=/bin/sh -c "ln -sf /srv $STATE_DIRECTORY/ && exec sleep 9999"' [X-Fleet] MachineMetadata=role=worker >plain.service
        """;

    private const string OtherPreview = """
        mkdir /other; printf '%s\n' [Service] StateDirectory=@APP@ 'ExecStart=/bin/sleep 9999' \
          [X-Fleet] MachineMetadata=role=worker >/other/own.service
        """;

    // The volumes of the preview a-b and of the application a get the same names, on a machine with each engine.
    private const string Rivals = """
        set -ef; mkdir /a /a-b
        for role in member worker; do
          box() { printf '%s\n' [Container] Image=localhost/box StopTimeout=0 Tmpfs=/own "$@" [X-Fleet] MachineMetadata=role=$role; }
          box "Volume=$role:/data" 'Exec=/busybox sleep 9999' >/a-b/$role.container
          box "Volume=b-$role:/data" 'Exec=/busybox sleep 9999' >/a/$role.container
        done
        fleetctl deploy --wait 0s --app a-b --expire 1h /a-b
        for role in member worker; do fleetctl exec a-b-$role /busybox touch /data/row; done
        fleetctl deploy --wait 0s --app a /a 2>&1 | grep 'volume:a-b-member is set aside as volume:a-b-aside-'
        for role in member worker; do fleetctl exec a-$role /busybox test ! -e /data/row; done
        """;

    private const string HangingRemoval = """
        printf '%s\n' '#!/bin/sh' 'touch /run/removing; while [ -e /run/removing ]; do sleep 0.1; done; exec /bin/rm "$@"' |
          install /dev/stdin /usr/local/bin/rm
        """;

    private const string AllKeys = "etcdctl ls --recursive /_coreos.com/fleet";

    // The departures expire by themselves, the record of an application goes with its history, and the other keys are rings or caches.
    private const string ListKeys = $"{AllKeys} | grep -E 'x-previews/|x-data/|pr-' | grep -vE 'x-departed/|x-apps/'";
    private const string ListFiles = "find /var/{lib,cache,log} /run/fleet -name '*pr-[0-9]*' -o -name '*.seen' -o -path '*/volumes/*/*'";

    // etcd's log grows with each write, until a snapshot cuts it.
    private const string Measure =
        "du -sck --exclude=etcd/member /var/lib/{docker,podman,fleet,private} /var/cache 2>/dev/null | tail -n 1 | cut -f1";

    [Fact]
    [Lengthy]
    public async Task The_end_deletes_only_what_the_preview_has_created_also_on_a_machine_that_returns()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.WebRoot);
        var (member, worker) = await BootAsync(network);
        await member.ShellAsync($"docker volume create old-web && {Deploy("old", "1h")} && docker create -v $({OwnVolume}):/x box none");
        await worker.ShellAsync("mkdir /var/cache/old/disk && mount --bind /srv /var/cache/old/disk");

        string farewell = await member.ShellAsync("fleetctl destroy --app old 2>&1");
        Assert.Matches("(?s)n2[^\n]*/var/cache/private/old/disk is a mount point.*These stay:\n  the data volume:old-web on", farewell);
        await member.UntilAsync("test ! -s /var/lib/fleet/previews");
        await member.ShellAsync($"docker rm -v $(docker ps -aq) && docker volume rm old-web \"$({OwnVolume})\"");
        await member.ShellAsync("fleetctl data forget volume:old-web && find /var/lib/fleet -name '*.seen' -delete");

        // While the deletion hangs, the machine still loads another preview, and starts and stops its unit.
        await worker.ShellAsync($"{HangingRemoval}; umount /var/cache/old/disk");
        await worker.UntilAsync("test -e /run/removing");
        await member.ShellAsync($"{OtherPreview}; fleetctl deploy --wait 0s --app pr-2 --expire 1h /other");
        await member.ShellAsync("fleetctl stop pr-2-own");
        await worker.ShellAsync("unlink /usr/local/bin/rm; unlink /run/removing");
        await member.ShellAsync("fleetctl destroy --app pr-2");
        await worker.UntilAsync("! ls -d /var/cache/private/old && ! ls -d /var/cache/old");

        await member.ShellAsync($"{Deploy("pr-1", "1h")} && fleetctl secret list | grep acme-cert.pr-1 && fleetctl run --app pr-1 job");
        Assert.Equal("hi", (await member.ShellAsync("echo hi | fleetctl exec -it pr-1-web /busybox cat")).Trim());
        await member.ShellAsync($"{ListKeys} && {ListFiles} | grep pr-1 && {Deploy("pr-1", "5s")}");
        await worker.CrashAsync();
        await member.UntilAsync("fleetctl history --changes | grep 'expiry.*pr-1'");
        await member.UntilAsync("! fleetctl apps | grep pr-1");
        await worker.RestartAsync();
        await AssertCleanAsync(member, worker);
        await member.UntilAsync("docker images >/run/images && ! grep fleet-image/ /run/images");

        await member.ShellAsync($"{Deploy("kept", "3d")} && {Deploy("kept", "never")}");
        await member.FailsAsync(Deploy("kept", "1h"), "kept is a permanent application");
        await member.ShellAsync("fleetctl destroy --app kept 2>&1 | grep 'the data volume:kept-db on'");
        await worker.UntilAsync("test ! -s /var/lib/fleet/previews && ! systemctl list-units | grep kept");
        await worker.ShellAsync("podman volume exists kept-db && ls /var/lib/kept/state/srv/precious");

        await member.ShellAsync(Rivals);
        await member.ShellAsync(FindRowAside("docker"));
        await worker.ShellAsync(FindRowAside("podman"));
        await member.ShellAsync("fleetctl destroy --app a-b && docker volume inspect a-b-member && ! docker volume ls | grep aside");
        await worker.UntilAsync("podman volume exists a-b-worker && ! podman volume ls | grep aside");
    }

    [Fact]
    public async Task Fifty_previews_leave_the_disks_and_keys_at_their_level()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target laptop runs this test");
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.WebRoot);
        var (member, worker) = await BootAsync(network);
        List<long> sizes = [];
        foreach (int[] batch in Enumerable.Range(1, 50).Chunk(5))
        {
            await Task.WhenAll(batch.Select(number => member.ShellAsync(Deploy($"pr-{number}", "15s"))));
            await member.UntilAsync("! fleetctl apps | grep pr-");
            sizes.Add((await Task.WhenAll(member.ShellAsync(Measure), worker.ShellAsync(Measure))).Sum(long.Parse));
        }

        await AssertCleanAsync(member, worker);
        string keys = await member.ShellAsync($"{AllKeys} | cut -d/ -f4 | sort | uniq -c");
        TestContext.Current.TestOutputHelper!.WriteLine($"KiB after each five: {string.Join(' ', sizes)}\n{keys}");
        Assert.InRange(sizes[^1], 1, sizes[0] + 1024);
    }

    private static string OwnVolume => "docker volume ls -q | grep fleet-volume";

    private static string FindRowAside(string engine) =>
        $"ls \"$({engine} volume inspect -f '{{{{.Mountpoint}}}}' $({engine} volume ls -q | grep aside))/row\"";

    private static string Deploy(string app, string lifetime) => $"fleetctl deploy --wait 0s --app {app} --expire {lifetime} /app";

    private static async Task AssertCleanAsync(NspawnHost member, NspawnHost worker)
    {
        await worker.UntilAsync($"! {ListFiles} | grep . && ls /srv/precious");
        await member.UntilAsync($"! {ListFiles} | grep . && ls /srv/precious && ! {ListKeys}");
    }

    private static async Task<(NspawnHost Member, NspawnHost Worker)> BootAsync(HostNetwork network)
    {
        const string Install = "coreutil --install /usr/bin; touch /srv/precious";
        string[] binds = [.. EngineSetup.FindBinds(), Pebble.Bind];
        var hosts = await Task.WhenAll(network.BootAsync(1, binds: binds), network.BootAsync(2, binds: binds));
        await Pebble.StartAsync(hosts[0], "{old,kept,pr-{1..50}}.example.com");
        await hosts[0].ShellAsync($"""
            {EngineSetup.Docker}
            {Install}; coreutil setup --ingress --acme-email you@example.com --metadata role=member
            {Project}
            """);
        string join = (await SetupTests.InviteAsync(hosts[0], 1, "--worker"))[0];
        await hosts[1].ShellAsync($"{EngineSetup.Podman}\nrm /usr/bin/docker; {Install}; {join} --metadata role=worker");
        return (hosts[0], hosts[1]);
    }
}
