using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Firewall;

/// <summary>
/// docs/reference/private-ports.md, judged from the gateway of the hosts' own network, which is no machine of the cluster. n1 is a member
/// with Docker and ufw, and n2 a worker with Podman. Each way in is first seen open.
/// </summary>
public sealed class PrivatePortsTests
{
    private const string Image = """
        mkdir /image/bin; for name in $(/image/busybox --list); do ln -s /busybox /image/bin/$name; done
        echo served >/image/index.html
        tar -C /image -c . | docker import - box
        coreutil --install /usr/bin
        """;

    // ufw admits the plain service, so that only our table can close it. The engines pass ufw by themselves.
    private const string Ufw = """
        for port in 22 80 2380:2382 7000 7003; do ufw allow $port/tcp; done; ufw allow in on docker0; ufw --force enable
        """;

    // plain records the table as it is before its program starts.
    private const string Units = """
        set -e
        mkdir /units; cd /units
        unit() { file=$1; shift; printf '%s\n' "$@" Global=true AnnounceDelaySec=0 >$file; }
        unit plain.service [Service] 'ExecStartPre=/bin/sh -c "nft list ruleset >/run/rules-at-start"' \
          'ExecStart=/image/busybox httpd -f -p 7000 -h /image' [X-Fleet] Port=7000 Route=http://10.0.0.1
        unit db.container [Container] Image=localhost/box ContainerName=db 'Exec=httpd -f -p 7001' StopTimeout=0 \
          PublishPort=0.0.0.0:7002:7001 [X-Fleet] Port=7001 Connect=plain:7003
        unit own.service [Service] 'ExecStartPre=-/usr/bin/docker rm -f own' 'ExecStop=/usr/bin/docker kill own' \
          'ExecStart=/usr/bin/docker run --name own -p 7004 box httpd -f -p 7004' [X-Fleet] Port=7004
        fleetctl deploy --wait 0s /units/*
        """;

    private const string PrivateAddresses = """
        own=$(hostname | tr -d n)
        echo 10.0.0.$own:7000 "[fd00::$own]:7000" $(docker port db 7001 | grep 10.0.0)
        echo 10.0.0.$own:$(docker port own 7004 | head -n 1 | cut -d: -f2) $(docker inspect -f '{{.NetworkSettings.IPAddress}}' db):7001
        """;

    private static readonly string[] _public = ["10.0.0.1:80", "10.0.0.1:7002", "10.0.0.2:7002"];
    private static readonly string[] _plain = ["10.0.0.1:7000", "[fd00::1]:7000"];

    [Fact]
    public async Task A_host_outside_the_cluster_reaches_only_what_is_public()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var (member, worker) = await FormClusterAsync(network);
        string listed = await member.ShellAsync(PrivateAddresses) + await worker.ShellAsync(PrivateAddresses);
        string[] ports = listed.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(10, ports.Length);
        await AssertReachedAsync(network, [.. ports, .. _public], closed: []);
        await AssertConnectIsLocalAsync(network);

        await worker.ShellAsync("mv /usr/sbin/nft /root");
        await worker.UntilAsync("etcdctl get /_coreos.com/fleet/machines/$(cat /etc/machine-id)/object | grep nft");
        var refused = await member.RunAsync("coreutil setup --private-ports --metadata a=b");
        Assert.Contains("(10.0.0.2) cannot filter: nft is missing", refused.Error, StringComparison.Ordinal);
        await member.ShellAsync("! nft list table inet coreutil && ! grep a=b /etc/default/fleet");
        await worker.ShellAsync("mv /root/nft /usr/sbin");

        string foreignRules = await member.ShellAsync("nft -s list ruleset");
        await member.ShellAsync("coreutil setup --private-ports && coreutil setup check | grep 'ok  *filter'");
        await AssertReachedAsync(network, _public, closed: ports);
        await worker.ShellAsync($"for port in {ports[0]} {ports[2]} {ports[3]} {ports[5]}; do {AskFromContainer("$port")} || exit; done");
        await member.ShellAsync($"curl -sf -m 10 {ports[7]} && {AskFromContainer("plain:7003")}");

        await member.ShellAsync("coreutil setup --private-ports-allow fd00::/64,fd00::254");
        await AssertReachedAsync(network, ["[fd00::1]:7000", "[fd00::2]:7000"], closed: ["10.0.0.1:7000"]);
        await member.ShellAsync("coreutil setup --private-ports=false");
        await AssertReachedAsync(network, ports, closed: []);
        Assert.Equal(foreignRules, await member.ShellAsync("nft -s list ruleset"));
        await member.ShellAsync("coreutil setup --private-ports --private-ports-allow ''");

        await AssertClosedWithoutDaemonsAsync(network, ports);
        await AssertRosterIsFollowedAsync(member, worker);

        await member.RestartAsync();
        await member.UntilAsync("grep 'elements.*7000' /run/rules-at-start && curl -sf 10.0.0.1:7000");
        await AssertReachedAsync(network, [], closed: _plain[..1]);
        await member.ShellAsync("sh /root/stop-services && ! nft list table inet coreutil && ! ls /var/lib/fleet/private-ports.*");
    }

    [Fact]
    public async Task A_node_on_IPv6_closes_its_ports_without_an_option()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var host = await BootAsync(network, 1, EngineSetup.Docker);
        await network.ShellAsync("ip address add fd00::254/64 dev lan nodad");
        const string Node = "coreutil node --data-dir /node --address fd00::1 --ingress";
        const string Endpoint = "export FLEETCTL_ENDPOINT=unix:///node/fleet.sock";
        await host.ShellAsync($"systemd-run -u node -p Delegate=yes {Node} --private-ports-allow fd00::99");
        await host.UntilAsync("journalctl -u node | grep 'open only to the cluster and to fd00::99'");
        Assert.Contains("own.service: no -p names", (await host.RunAsync($"{Endpoint}\n{Units}")).Error, StringComparison.Ordinal);
        await host.ShellAsync($$"""
            {{Endpoint}}
            sed -i 's/-p 7004 box/-p ${PORT}:7004 box/' /units/own.service
            sed -i 's/^PublishPort=0.0.0.0:/PublishPort=[::]:/' /units/db.container
            fleetctl deploy --wait 0s /units/*
            """);
        string published = await host.ShellAsync("docker port db 7001 | grep fd00 | sed 's/.*://'");
        string[] ports = ["[fd00::1]:7000", $"[fd00::1]:{published.Trim()}", "[fd00::1]:7004"];

        await host.ShellAsync("grep 'elements.*7000' /run/rules-at-start");
        await AssertReachedAsync(network, ["[fd00::1]:7002"], closed: ports);
        await network.ShellAsync("ip address del fd00::254/64 dev lan; ip address add fd00::99/64 dev lan nodad");
        await AssertReachedAsync(network, ports, closed: []);
    }

    [Fact]
    public async Task A_port_that_Docker_chooses_only_for_IPv6_is_closed_while_its_container_is_not_healthy()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var host = await BootAsync(network, 1, EngineSetup.Docker);
        await network.ShellAsync("ip address add fd00::254/64 dev lan nodad");

        // The first container takes a number only for IPv4, so that the second one gets two different numbers.
        await host.ShellAsync("""
            set -e
            nft add table inet coreutil
            coreutil setup --private-ports=false
            coreutil setup --private-ports-allow 10.0.0.99 2>&1 | grep 'shuts nobody out'
            docker run -d --stop-timeout 0 -p 0.0.0.0::80 box httpd -f
            printf '%s\n' [Service] 'ExecStart=/usr/bin/docker run --name own --health-cmd false -p 7004 box httpd -f -p 7004' \
              'ExecStop=/usr/bin/docker kill own' [X-Fleet] Port=7004 >/own.service
            fleetctl start /own.service
            """);
        await host.UntilAsync("! nft list table inet coreutil && curl -sfg '[fd00::1]:32768'");
        string[] ports = ["10.0.0.1:32769", "[fd00::1]:32768"];
        await AssertReachedAsync(network, ports, closed: []);

        await host.ShellAsync("coreutil setup --private-ports 2>&1 | grep 'own.service: no -p names'");

        await host.UntilAsync("nft list chain inet coreutil arriving | grep 32768");
        await AssertReachedAsync(network, ["10.0.0.1:32768"], closed: ports);
    }

    private static string AskFromContainer(string address) => $"docker exec db timeout 10 wget -q -O- http://{address}/";

    private static async Task<NspawnHost> BootAsync(HostNetwork network, int number, string engine)
    {
        string[] binds = [.. EngineSetup.FindBinds(), $"{Published.Root}/packaging/stop-services:/root/stop-services"];
        var host = await network.BootAsync(number, binds: binds);
        await host.ShellAsync($"{engine}\n{Image}\nip address add fd00::{number}/64 dev host0 nodad");
        return host;
    }

    private static async Task<(NspawnHost Member, NspawnHost Worker)> FormClusterAsync(HostNetwork network)
    {
        var hosts = await Task.WhenAll(BootAsync(network, 1, $"{EngineSetup.Docker}\n{Ufw}"), BootAsync(network, 2, EngineSetup.Podman));
        await hosts[0].ShellAsync("coreutil setup --ingress --private-ports=false");
        await hosts[1].ShellAsync((await SetupTests.InviteAsync(hosts[0], 1, "--worker"))[0]);
        await hosts[0].ShellAsync(Units);
        await network.ShellAsync("""
            ip address add fd00::254/64 dev lan nodad
            ip route add 172.17.0.0/16 via 10.0.0.1
            ip route add 10.88.0.0/16 via 10.0.0.2
            """);
        return (hosts[0], hosts[1]);
    }

    private static async Task AssertConnectIsLocalAsync(HostNetwork network)
    {
        foreach (int number in (int[])[1, 2])
        {
            var host = network[$"n{number}"];
            string address = (await host.ShellAsync("docker exec db grep plain /etc/hosts | cut -f1")).Trim();
            await host.ShellAsync($"curl -sf -m 10 {address}:7003 && {AskFromContainer("plain:7003")}");

            // The connection itself succeeds, so the route is right.
            await network.ShellAsync($"ip route replace {address} via 10.0.0.{number}; : </dev/tcp/{address}/7003");
            await AssertReachedAsync(network, [], closed: [$"{address}:7003"]);
        }
    }

    private static async Task AssertClosedWithoutDaemonsAsync(HostNetwork network, string[] ports)
    {
        var member = network["n1"];
        await member.ShellAsync("systemctl stop fleet etcd && ufw reload");
        await AssertReachedAsync(network, _public, closed: ports);

        await member.ShellAsync("nft delete table inet coreutil && systemctl start --job-mode=ignore-dependencies fleet");
        await member.UntilAsync("nft list table inet coreutil");
        await network["n2"].ShellAsync("nft flush table inet coreutil");
        await network["n2"].UntilAsync("nft list table inet coreutil | grep drop");
        await AssertReachedAsync(network, _public, closed: ports);
        await member.ShellAsync("systemctl start etcd");
        await member.UntilAsync("fleetctl list-machines | grep 10.0.0.2");
    }

    private static async Task AssertRosterIsFollowedAsync(NspawnHost member, NspawnHost worker)
    {
        const string IsShutOut = "curl -s --connect-timeout 1 10.0.0.1:7000; test $? = 28";
        await worker.ShellAsync("ip address add 10.0.0.22/24 dev host0 && ip route add 10.0.0.1 dev host0 src 10.0.0.22");
        await worker.ShellAsync(IsShutOut);
        await worker.ShellAsync("coreutil setup --address 10.0.0.22");
        await worker.UntilAsync("curl -sf -m 2 10.0.0.1:7000");

        await member.ShellAsync("coreutil setup remove --now --force 10.0.0.22");
        await worker.UntilAsync(IsShutOut);
    }

    /// <summary>The kernel completes a handshake without the program, so a second is enough for that on a busy machine too.</summary>
    private static async Task AssertReachedAsync(HostNetwork network, string[] open, string[] closed)
    {
        var asks = open.Select(address => Ask(address, seconds: 10)).Concat(closed.Select(address => Ask(address, seconds: 1)));
        string reached = await network.ShellAsync($"{string.Join('\n', asks)}\nwait");
        Assert.Equal(string.Join(' ', open.Order()), string.Join(' ', reached.Split('\n', StringSplitOptions.RemoveEmptyEntries).Order()));

        static string Ask(string address, int seconds) =>
            $"curl -sg --noproxy '*' --connect-timeout {seconds} -m 20 'http://{address}/' | grep -q served && echo '{address}' &";
    }
}
