using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>src/Coreutil.DockerAttach/README.md. Docker's own client is the judge.</summary>
public sealed class AttachTests
{
    private const string Program = "/var/lib/fleet/docker-attach";
    private const string MainName = "cat /proc/$(systemctl show -P MainPID web)/comm";

    private const string Site = """
        coreutil --install /usr/bin; coreutil setup
        mkdir /image/bin; for name in sh sleep seq cat; do ln -s /busybox /image/bin/$name; done
        tar -C /image -c . | docker import - box
        printf '%s\n' [Container] Image=localhost/box 'Exec=sh -c "echo begun; sleep 1000"' StopTimeout=0 Network=none >/root/web.container
        printf '%s\n' [Service] Restart=always >>/root/web.container
        fleetctl deploy --wait 0s /root/web.container
        """;

    // $CLIENT is empty or docker-attach. "both" shows the exit code and the two streams.
    private const string Functions = """
        cd $(mktemp -d); docker="$CLIENT /usr/bin/docker -H unix:///run/docker.sock"; run="$docker run --network none"
        both() { "$@" >out 2>err; echo "code $?"; cksum out err; }
        await() { timeout 60 sh -c "until grep -qs $1 out; do sleep 0.05; done"; }
        lasting='for s in HUP USR1 QUIT 37; do trap "echo got-$s" $s; done
            trap "echo end; exit 3" TERM; echo up; while :; do sleep 0.1; done'
        """;

    private static readonly (string Script, string Shows)[] _cases =
    [
        ("both $run box sh -c 'cat /busybox; seq 50000 >&2; printf last; exit 7'", "code 7"),
        ("both $run box sh -c :", "code 0"),
        ("both $run --dns 127.0.0.1 --no-such-flag box sh", "code 125"),
        ("both $run --pull never absent", "code 125"),
        ("$run box nothing 2>err; echo code $?; grep ^docker: err", "code 127"),
        ("$run box /bin 2>err; echo code $?; grep ^docker: err", "code 126"),
        ("$run --device /nothing --user nobody box sh 2>err; echo code $?; grep ^docker: err", "code 12"),
        ("both $docker start --attach $(docker create --network none box sh -c 'echo a; echo b >&2; exit 9')", "code 9"),
        ("both $docker start --attach absent", "code 1"),
        ("$CLIENT /no/docker -H unix:///run/docker.sock run box 2>err; echo code $?; grep -c '/no/docker: No such file' err", "code 127"),
        ("""
            set -m; $run box sh -c "$lasting" >out & await up
            for s in HUP USR1 QUIT 37; do kill -$s $!; await got-$s; done; kill $!; wait $!; echo code $?; cat out
            """, "code 3\nup\ngot-HUP\ngot-USR1\ngot-QUIT\ngot-37\nend"),
        ("""$run --cidfile id box sh -c "$lasting" >out & await up; docker kill $(cat id) >/dev/null; wait $!; echo code $?""", "code 137"),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Repetitions]
    public async Task A_container_has_the_output_signals_and_exit_codes_that_the_client_gives(bool hasContainerdStore)
    {
        Repetition.LeaveToLongRun(when: hasContainerdStore);
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync($"{(hasContainerdStore ? EngineSetup.DockerWithContainerd : EngineSetup.Docker)}\n{Site}");
        Assert.Equal("docker-attach\n", await host.ShellAsync(MainName));

        foreach (var (script, shows) in _cases)
        {
            await CompareAsync(host, script, shows);
        }

        await CheckUnitAsync(host);
        await CheckEndsOfDockerAsync(host);
    }

    [Fact]
    [Lengthy]
    public async Task A_stop_ends_a_container_that_has_outlived_dockerd_and_no_other()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync($$"""
            set -e; mkdir -p /etc/docker; echo '{ "live-restore": true }' >/etc/docker/daemon.json; systemctl start docker
            {{Site}}
            cd /root; grep -v Restart web.container | tee {kept,stopped,by-hand,wanted}.container >foreign.container
            wants() { printf '%s\n' [Unit] Wants=$2.service [Service] 'ExecStart=/bin/sleep 1000' >$1.service; }
            wants top middle; wants middle wanted
            fleetctl load {by-hand,wanted,foreign}.container middle.service; fleetctl start kept.container stopped.container top.service
            """);
        await host.UntilAsync("test $(docker ps -q | wc -l) = 4");

        // Without the socket's unit, nothing starts dockerd for the commands that clean up.
        await host.ShellAsync("systemctl stop docker.socket docker");
        await host.UntilAsync("systemctl is-failed kept && systemctl is-failed stopped && systemctl is-failed wanted");
        await host.ShellAsync("""
            set -e; systemctl start docker; systemctl start by-hand
            docker run -d --name systemd-foreign --network none box sleep 1000
            docker exec systemd-stopped sh -c :; fleetctl stop stopped
            """);

        // The pause lets that pass of fleetd reach the other containers.
        await host.UntilAsync("! docker ps | grep systemd-stopped");
        await host.ShellAsync("set -e; sleep 3; for name in kept by-hand wanted foreign; do docker exec systemd-$name sh -c :; done");
    }

    private static async Task CompareAsync(NspawnHost host, string script, string shows)
    {
        string[] clients = ["", Program];
        string[] results = await Task.WhenAll(clients.Select(client => host.ShellAsync($"CLIENT={client}\n{Functions}\n{script}")));
        Assert.StartsWith(shows, results[0], StringComparison.Ordinal);
        Assert.Equal(results[0], results[1]);
    }

    private static async Task CheckUnitAsync(NspawnHost host)
    {
        await host.UntilAsync("fleetctl logs web | grep begun && fleetctl exec web cat /proc/1/cmdline | grep -a 1000");

        await host.ShellAsync($"chmod -x {Program}; systemctl restart web");
        await host.UntilAsync($"{MainName} | grep -x docker && docker exec systemd-web sh -c :");

        await host.ShellAsync($"chmod +x {Program}; systemctl restart web");
        await host.UntilAsync($"{MainName} | grep -x docker-attach && docker exec systemd-web sh -c :");
    }

    /// <summary>A dockerd that stops ends its containers first. One that crashes leaves their end unknown.</summary>
    private static async Task CheckEndsOfDockerAsync(NspawnHost host)
    {
        (string Command, int Code)[] ends = [("restart docker", 3), ("kill -s KILL --kill-who=main docker", 125)];
        foreach (var (command, code) in ends)
        {
            string before = await host.ShellAsync("docker ps -qf name=systemd-web");
            string script = $"""$run box sh -c "$lasting" >out & await up; systemctl {command}; wait $!; echo $?""";
            Assert.Equal($"{code}\n", await host.ShellAsync($"CLIENT={Program}\n{Functions}\n{script}"));
            await host.UntilAsync($"docker ps -qf name=systemd-web | grep -vx {before.Trim()}");
        }
    }
}
