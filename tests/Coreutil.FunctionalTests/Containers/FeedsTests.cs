using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Containers.EngineSetup;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>Runs examples/feeds on three hosts with Docker, in images that have Debian's Miniflux and PostgreSQL.</summary>
public sealed class FeedsTests
{
    private const string Deploy = "fleetctl deploy --wait 1s /root/feeds";
    private const string Production = $"{Deploy} --app feeds --set HOST=feeds.example.com";
    private const string StopDocker = "Stop and start dockerd";
    private const string LoseMachine = "Lose a web machine and the registry";
    private const string AllRouted = @"test $(fleetctl status | grep -cP -- '-web@.service\s+3\s') = 2";

    /// <summary>The ingress repeats no request that it has sent, but sends little more to an instance that stops answering.</summary>
    private const int MostLost = 50;

    private const string MakeImages = $$"""
        set -e
        pack() {
          mkdir -p $1/{etc,tmp,usr/bin}; cp /etc/{passwd,group} $1/etc/; cp /image/busybox $1/usr/bin/sh; ln -s usr/bin $1/bin
          cp --parents -L "${@:2}" $(ldd "${@:2}" | grep -oP '\s\K/\S+' | sort -u) $1; chmod 1777 $1/tmp
        }
        pack /miniflux /usr/local/bin/miniflux
        tar -C /miniflux -c . | docker import -c 'USER nobody' -c 'CMD ["miniflux"]' - miniflux
        pack /postgres /usr/lib/postgresql/15/{bin/{initdb,postgres},lib/{plpgsql,hstore,dict_snowball}.so}
        cp --parents -R /usr/share/{postgresql,zoneinfo} /postgres; install -d -o postgres /postgres/var/lib/postgresql
        cat >/postgres/start <<'END'
        export PATH=/usr/lib/postgresql/15/bin PGDATA=/var/lib/postgresql/18/docker
        if [ ! -e $PGDATA/PG_VERSION ]; then
          echo $POSTGRES_PASSWORD >/tmp/password; initdb --no-sync -E UTF8 --pwfile /tmp/password
          echo host all all all scram-sha-256 >>$PGDATA/pg_hba.conf
        fi
        exec postgres -h '*' -k /tmp
        END
        tar -C /postgres -c . | docker import -c 'USER postgres' -c 'CMD ["sh", "/start"]' - {{Registry}}/library/postgres:18
        {{StartRegistry}}
        docker tag miniflux {{Registry}}/miniflux
        for image in {{Registry}}/{miniflux,library/postgres:18}; do docker push $image; docker rmi $image; done

        # The databases and the ingress are on the host that stays.
        cp -R /examples/feeds /root/; echo MachineMetadata=disk=large >>/root/feeds/db.container
        """;

    private const string StartStaging = $"""
        set -e
        printf '%s\n' POSTGRES_PASSWORD=other 'DATABASE_URL=postgres://postgres:other@db?sslmode=disable' |
          fleetctl secret set staging-login
        {Deploy} --batch 3 --app staging --set HOST=staging.example.com --set IMAGE={Registry}/miniflux
        """;

    // Only one machine has the image of this unit, and its tag moves afterwards.
    private const string StartSingle = $"""
        set -e
        push() (tar -C /image -c . | docker import -c "ENV V=$1" - {Registry}/single; docker push {Registry}/single)
        push first; docker rmi {Registry}/single
        cd /root; printf '%s\n' [Container] Image={Registry}/single 'Exec=/busybox sleep 1000' >single.container
        printf '%s\n' [X-Fleet] Conflicts=feeds-db.service >>single.container
        fleetctl start single.container; push second
        """;

    [Fact]
    public void The_example_has_at_most_40_lines() => Assert.InRange(
        Directory.GetFiles($"{Published.Root}/examples/feeds", "*.container").Sum(file => File.ReadAllLines(file).Length), 1, 40);

    [Fact]
    [Repetitions]
    public async Task Two_environments_survive_the_loss_of_dockerd_of_the_registry_and_of_a_machine()
    {
        Repetition.LeaveToLongRun();
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.ShopRoot);
        var hosts = await FormClusterAsync(network);
        var first = hosts[0];
        using var reader = new Reader(network);
        await reader.FollowAsync("examples/feeds/README.md");

        using var customers = new Customers(network, "https://10.0.0.1/healthcheck", "feeds.example.com");
        await customers.BeginAsync("Deploy staging");
        await first.ShellAsync(StartStaging);
        await first.ShellAsync(StartSingle);
        Assert.Equal("feeds-data\nstaging-data\n", await first.ShellAsync("docker volume ls -q"));

        await customers.BeginAsync("Deploy a mistyped tag");
        string refusal = await first.ShellAsync($"! {Production} --set IMAGE={Registry}/miniflux:typo 2>&1");
        Assert.Contains($"cannot pull {Registry}/miniflux:typo", refusal, StringComparison.Ordinal);

        await customers.BeginAsync("Deploy a new image");
        await first.ShellAsync(@"printf 'FROM miniflux\nENV V=2\n' | docker build -t miniflux -");
        Assert.Matches(@"Uploaded \S+ \([0-9.]+ ?(K|bytes)", await first.ShellAsync($"{Production} --set IMAGE=localhost/miniflux 2>&1"));

        bool isOnSecond = (await hosts[1].RunAsync("systemctl is-active single")).ExitCode == 0;
        var (lost, spare) = isOnSecond ? (hosts[1], hosts[2]) : (hosts[2], hosts[1]);
        await customers.BeginAsync(StopDocker);
        string running = await spare.ShellAsync("docker ps -q | wc -l");
        await spare.ShellAsync("systemctl stop docker.socket docker && sleep 5 && systemctl start docker");
        await spare.UntilAsync($"test $(docker ps -q | wc -l) = {running.Trim()} && {AllRouted}");

        await customers.BeginAsync(LoseMachine);
        await LoseMachineAndRegistryAsync(first, lost, spare);
        var tallies = await customers.EndAsync();
        await Customers.ReportAsync(tallies, "feeds");
        Assert.All(tallies, step => Assert.InRange(step.Lost, 0, step.Step is StopDocker or LoseMachine ? MostLost : 0));
    }

    private static async Task LoseMachineAndRegistryAsync(NspawnHost first, NspawnHost lost, NspawnHost spare)
    {
        await first.UntilAsync("fleetctl status --failover >/run/forecast && ! grep 'only copy' /run/forecast");
        await first.ShellAsync("systemctl stop docker-registry");

        // This machine may have looked up the tag.
        await spare.ShellAsync("docker images -q localhost/fleet-image/single | xargs -r docker rmi");
        await lost.CrashAsync();
        await first.UntilAsync("test $(fleetctl list-machines --no-legend | wc -l) = 2");
        await first.UntilAsync($"{AllRouted} && curl -sf https://staging.example.com/healthcheck");
        await first.UntilAsync("fleetctl exec single /busybox env | grep -x V=first");
        await first.ShellAsync("systemctl start docker-registry");
        await first.UntilAsync("test $(fleetctl list-units | grep -c 'worker.*running') = 2");
    }

    private static async Task<NspawnHost[]> FormClusterAsync(HostNetwork network)
    {
        string miniflux = PeerFiles.Cached("miniflux/usr/bin/miniflux");
        string[] binds = [.. FindBinds(), $"{Published.Root}/examples:/examples", Pebble.Bind, $"{miniflux}:/usr/local/bin/miniflux"];
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: binds)));
        await Task.WhenAll(hosts.Select(host => host.ShellAsync($"{EngineSetup.Docker}; coreutil --install /usr/bin")));
        await Pebble.StartAsync(hosts[0], "feeds.example.com staging.example.com");
        await Task.WhenAll(hosts[0].ShellAsync(MakeImages), JoinAsync());
        return hosts;

        async Task JoinAsync()
        {
            await hosts[0].ShellAsync("coreutil setup --ingress --acme-email admin@example.com --metadata disk=large");
            await SetupTests.JoinAsync(hosts[0], hosts[1..]);
        }
    }
}
