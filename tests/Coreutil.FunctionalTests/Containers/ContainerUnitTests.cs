using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Containers.EngineSetup;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>
/// docs/reference/container-files.md on a worker. The member builds with another engine, and runs nothing. Podman is called docker.
/// </summary>
public sealed class ContainerUnitTests
{
    private const string Deploy = "fleetctl deploy --wait 0s --app shop /app 2>&1";
    private const string Odd = "a \"b\" 'c' $d ${E} `f` \\g %h ;\nsecond line";

    // "build VERSION TAG" puts a layer on BusyBox. The image does not run as root, and declares a volume.
    private const string Tools = $$"""
        mkdir /image/bin; for name in $(/image/busybox --list); do ln -s /busybox /image/bin/$name; done
        install -d -o 1000 /image/data
        tar -C /image -c . | docker import -c 'USER 1000' -c 'VOLUME /data' - box
        install /dev/stdin /usr/bin/build <<'END'
        cd $(mktemp -d); echo $1 >index.html; printf 'FROM box\nCOPY index.html /\n' >Dockerfile; docker build -q -t $2 .
        END
        perl -e 'print "ci:", crypt("pass:word", q($2y$05$) . "." x 22), "\n"' >/etc/docker/registry/users
        AUTH='auth: { htpasswd: { realm: test, path: /etc/docker/registry/users } }'
        {{StartRegistry}}
        docker login -u ci -p pass:word {{Registry}}
        build web-1 web; build db-1 {{Registry}}/db; docker push {{Registry}}/db
        echo FLEET_CONTAINER_ENGINE=none >>/etc/default/fleet
        coreutil setup --ingress
        """;

    private const string Files = $$"""
        set -e
        mkdir /app; cd /app; echo shipped >'my conf'; printf 'FROM_FILE=yes\r\n' >plain.vars; echo '!plain.vars' >.fleetignore
        fleetctl secret set odd </root/odd
        head -n 1 /root/odd | fleetctl secret set line
        echo ci:wrong | fleetctl secret set registry
        cat >db.container <<'END'
        [Container]
        Image={{Registry}}/db
        Entrypoint=["httpd", "-f"]
        Exec=-p 8080
        Volume=data.volume:/data
        Network=front
        Network=back
        StopTimeout=0
        HealthCmd=["cat", "/index.html"]
        HealthInterval=2s
        [Service]
        Restart=always
        [X-Fleet]
        ImageLogin=registry
        Port=8080
        END
        cat >web@.container <<'END'
        [Container]
        Image=localhost/web
        Exec=httpd -f -p ${PORT}
        Environment="TEXT=a \"b\" 'c' $d ${E} `f` \\g %%h ;\nsecond line"
        EnvironmentFile=plain.vars
        Secret=odd,type=env,target=ODD odd odd,target=own,uid=1000,mode=0400
        Secret=line,type=env,target=DOCKER_API_VERSION line,type=env,target=CONTAINER_HOST
        Volume=./my conf:/conf:ro
        ReadOnly=true
        StopTimeout=0
        [Service]
        Restart=always
        [X-Fleet]
        Instances=1
        Port=auto
        Check=/
        AnnounceDelaySec=0
        Connect=db:8080
        Route=http://shop.test
        END
        printf '%s\n' [Container] Image=localhost/web 'Exec=touch /data/tick' Volume=data:/data >tick.container
        printf '%s\n' [Timer] OnActiveSec=1 AccuracySec=1 >tick.timer
        """;

    private NspawnHost _member = null!;
    private NspawnHost _worker = null!;

    [Theory]
    [InlineData("Docker")]
    [InlineData("Docker with containerd")]
    [InlineData("Podman")]
    [Repetitions]
    public async Task An_application_runs_on_each_engine(string engine)
    {
        // Most other tests of this folder run their containers on Docker.
        Repetition.LeaveToLongRun(when: engine != "Podman");
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(network.BootAsync(1, binds: FindBinds()), network.BootAsync(2, binds: FindBinds()));
        (_member, _worker) = (hosts[0], hosts[1]);
        var (running, building) = engine switch
        {
            "Docker" => (EngineSetup.Docker, Podman),
            "Podman" => (Podman, EngineSetup.Docker),
            _ => (DockerWithContainerd, EngineSetup.Docker),
        };
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("coreutil --install /usr/bin")));
        await Task.WhenAll(_member.ShellAsync($"{building}\n{Tools}"), _worker.ShellAsync(running));
        await _worker.ShellAsync((await SetupTests.InviteAsync(_member, 1, "--worker"))[0]);
        await File.WriteAllTextAsync(_member.Inside("/root/odd"), Odd);
        await _member.ShellAsync(Files);

        await DeployAtFourthAttemptAsync();
        await LeaveOrphanAsync();
        await CheckInsideAsync();
        await CheckCommandsAsync();
        await MoveTagsAndRollBackAsync();
        await CheckCareAsync();
        await CheckKillsAsync();
        await CheckEtcdAtBridgeAsync(engine == "Podman" ? _member : _worker);
    }

    private async Task DeployAtFourthAttemptAsync()
    {
        await SaysAsync($"! {Deploy}", "cannot pull", "the secret of ImageLogin=");
        await _member.ShellAsync("echo ci:pass:word | fleetctl secret set registry");
        await SaysAsync($"! {Deploy}", "shop-web@.service keeps data in /data");
        await _member.ShellAsync("echo ImageVolumes=same-image >>/app/web@.container");
        await SaysAsync($"! {Deploy}", "shares Volume=shop-data with shop-tick.service");
        Assert.Equal("", await _member.ShellAsync("fleetctl list-unit-files --no-legend"));

        await _member.ShellAsync(@"printf '%s\n' [X-Fleet] MachineOf=db.container >>/app/tick.container");
        await SaysAsync(Deploy, "is done");
        await _member.UntilAsync("curl -sf -H 'Host: shop.test' 10.0.0.1 | grep -x web-1");
        await SaysAsync("fleetctl why shop-web@1.container", "it has no container engine");

        await _member.ShellAsync(@"printf 'ci:pass:word\r\n' | fleetctl secret set registry");
        await SaysAsync(Deploy, "Nothing to do");
    }

    /// <summary>Imitates what a crash leaves of an uploaded image. It must be gone at the end.</summary>
    private Task<string> LeaveOrphanAsync() => _worker.ShellAsync("""
        id=$(tar -C /image -c . | docker import - orphan); tag=localhost/fleet-image/orphan:${id:7:24}; docker tag orphan $tag
        docker create --label fleet-machine=$(cat /etc/machine-id) $tag /busybox
        """);

    private async Task CheckInsideAsync()
    {
        const string Show = """printf %s "$TEXT" "$ODD"; cat /run/secrets/odd /run/secrets/own /conf; echo $FROM_FILE; touch /tmp/a""";
        string seen = await _member.ShellAsync($"fleetctl exec shop-web@1 sh -ec '{Show}; wget -q -O- db:8080'");
        Assert.Equal($"{Odd}{Odd}{Odd}{Odd}shipped\nyes\ndb-1\n", seen);
        Assert.Equal(Odd.Split('\n')[0], await _member.ShellAsync("""fleetctl exec shop-web@1 sh -c 'printf %s "$CONTAINER_HOST"'"""));
        Assert.Equal("1000\n7\n", await _member.ShellAsync("fleetctl exec shop-db id -u && fleetctl exec --user 7 shop-db id -u"));
        await _member.UntilAsync("fleetctl exec shop-db ls /data/tick");
        Assert.Equal("2\n", await _member.ShellAsync("fleetctl exec shop-db ip -o -4 address | grep -c eth"));
        await _worker.ShellAsync("docker port systemd-shop-db | grep -F 10.0.0.2: && ! docker port systemd-shop-db | grep -F 0.0.0.0");
        Assert.Equal("", await _worker.ShellAsync("find /run /root -name config.json -path '*login*'"));
    }

    private async Task CheckCommandsAsync()
    {
        await _member.ShellAsync("""
            printf '%s\n' [Container] Image=localhost/web 'Exec=sh -c "cat index.html; exit 7"' \
              [X-Fleet] ImageVolumes=discard >/job.container
            """);
        var job = await _member.RunAsync("fleetctl run /job.container", TimeSpan.FromMinutes(2));
        Assert.Equal((7, "web-1\n"), (job.ExitCode, job.Output));

        await _member.ShellAsync("""
            cd $(mktemp -d); tar -C /image -cf layer bin; sum=$(sha256sum layer | cut -c1-64)
            echo '{ "architecture": "s390x", "os": "linux", "rootfs": { "type": "layers", "diff_ids": ["sha256:'$sum'"] } }' >config
            echo '[{ "Config": "config", "Layers": ["layer"], "RepoTags": ["localhost/other:1"] }]' >manifest.json
            tar -c * | docker load && docker tag localhost/other:1 web
            """);
        await SaysAsync($"! {Deploy}", "is for s390x, and the machines have");
    }

    /// <summary>The first process of a container ignores a signal for which it has no handler.</summary>
    private async Task CheckKillsAsync()
    {
        await _member.ShellAsync($"""
            set -e; mkdir /busy; cd /busy
            printf '%s\n' [Container] Image={Registry}/db 'Exec=sleep 1d' StopTimeout=1 \
              [X-Fleet] ImageLogin=registry ImageVolumes=same-image >box.container
            printf '%s\n' [Service] "ExecStart=/bin/sh -c 'trap \"\" TERM; sleep 1d'" TimeoutStopSec=1 >plain.service
            fleetctl deploy --wait 1s /busy/*
            """);
        await SaysAsync("fleetctl restart plain 2>&1", "plain.service on", "raise TimeoutStopSec=");
        await SaysAsync("fleetctl unload box plain 2>&1", "raise StopTimeout=", "raise TimeoutStopSec=");
        await _member.ShellAsync("fleetctl destroy box plain");
    }

    private async Task MoveTagsAndRollBackAsync()
    {
        const string Versions = "for unit in web@1 db; do fleetctl exec shop-$unit cat index.html; done";
        const string OwnImage = $"docker images -q {Registry}/db:latest";
        string own = await _worker.ShellAsync($"tar -C /image -c . | docker import - {Registry}/db >&2; {OwnImage}");
        await _member.ShellAsync($"build web-2 web && build db-2 {Registry}/db && docker push {Registry}/db");
        await _member.ShellAsync("fleetctl exec shop-web@1 touch /data/first");
        string told = await _member.ShellAsync(Deploy);
        Assert.Matches(@"Uploaded localhost/web:latest \([0-9.]+ ?K", told);
        Assert.Contains("shop-web@1.service leaves the volume fleet-volume_shop-web-1-data_", told, StringComparison.Ordinal);
        Assert.Equal("", await _member.ShellAsync("fleetctl exec shop-web@1 ls /data"));
        Assert.Equal("web-2\ndb-2\n", await _member.ShellAsync(Versions));

        await _worker.ShellAsync($"docker rmi $({TagsOf("db")}; {TagsOf("web")}); test $({TagsOf("db")} | wc -l) = 1");
        await _member.ShellAsync("fleetctl rollback --wait 0s --app shop");
        Assert.Equal("web-1\ndb-1\n", await _member.ShellAsync(Versions));
        Assert.Equal("first\n", await _member.ShellAsync("fleetctl exec shop-web@1 ls /data"));
        Assert.Equal(own, await _worker.ShellAsync(OwnImage));
        Assert.Equal(own, await _worker.ShellAsync($"docker images -q {Registry}/db"));
    }

    private async Task CheckCareAsync()
    {
        string volumes = await _worker.ShellAsync("docker volume ls -q | sort");
        await _member.ShellAsync("fleetctl stop shop-web@1");
        await _worker.ShellAsync($"for n in 1 2 3 4; do docker tag {Registry}/db localhost/fleet-image/old:$n; done");
        await _worker.UntilAsync("! docker ps -a | grep shop-web");
        await _worker.ShellAsync($"docker rmi $({TagsOf("web")})");
        await _worker.ShellAsync("systemctl start shop-tick && systemctl show -p Result shop-tick | grep success");
        await _worker.ShellAsync(TagsOf("web"));
        await _worker.UntilAsync($"test $({TagsOf("old")} | wc -l) = 2");

        await _member.ShellAsync("fleetctl destroy --app shop");
        await _worker.UntilAsync($"docker image inspect {Registry}/db && test -z \"$(docker ps -aq)\"");
        Assert.Contains("shop-data\n", volumes, StringComparison.Ordinal);
        Assert.Equal(volumes, await _worker.ShellAsync("docker volume ls -q | sort"));
    }

    private static async Task CheckEtcdAtBridgeAsync(NspawnHost host)
    {
        const string Post = "docker run --rm -v /image:/i any /i/busybox wget -qO- --post-data value=1 172.17.0.1:4001/v2/keys";
        await host.ShellAsync("tar -cT /dev/null | docker import - any");
        string told = await host.ShellAsync("coreutil setup --etcd-for-containers docker0 2>&1");
        Assert.Contains("write all but those of fleet", told, StringComparison.Ordinal);
        await host.UntilAsync($"{Post}/queue");
        await host.ShellAsync($"{Post}/_coreos.com/fleet/queue 2>&1 | grep 403");
        await host.ShellAsync($"coreutil setup --etcd-for-containers '' && {Post}/queue 2>&1 | grep refused");
    }

    private static string TagsOf(string image) => "docker images --format '{{.Repository}}:{{.Tag}}' | grep fleet-image/" + image;

    private async Task SaysAsync(string command, params string[] parts)
    {
        string output = await _member.ShellAsync($"set -o pipefail; ({command}) | tee /dev/stderr");
        Assert.All(parts, part => Assert.True(output.Contains(part, StringComparison.Ordinal), output));
    }
}
