using System.Net.Sockets;
using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;
using Coreutil.FunctionalTests.Upgrades;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>docs/reference/remote-setup.md, through real sshds.</summary>
public sealed class RemoteSetupTests
{
    private const string Setup = "fleetctl setup --release /root/release";

    // Runs its arguments. The first time that they begin a step on one of $CUT_HOSTS, all their connections break.
    private const string Cutter = """
        #!/bin/bash
        exec 3< <(exec "$@")
        setup=$!
        while IFS= read -r line <&3; do
          echo "$line"
          step=${line#*] }
          [[ $line = \[* && ${step%%:*} =~ $CUT_HOSTS ]] && ! grep -qsxF -- "$step" /root/steps || continue
          echo "$step" >>/root/steps
          [[ $step = *install* ]] && sleep 0.1 || sleep 1
          ! pkill -KILL -P $setup -x ssh || touch /root/is-cut
        done
        wait $setup
        """;

    private static bool IsLongRun => TestSetting.Of("COREUTIL_SOAK", 0) == 1;

    [Fact]
    [Lengthy]
    public async Task Hosts_form_a_cluster_through_cut_connections_and_never_a_second_one()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var laptop = await BootLaptopAsync(network, Published.Binary);
        var hosts = await Task.WhenAll(Enumerable.Range(1, 4).Select(number => BootAsync(network, number)));
        await hosts[1].ShellAsync("mv /usr/sbin/nft /root");
        await hosts[2].ShellAsync("mv /etc/sudoers.d/ann /root");
        const string Form = $"{Setup} ann@n1 n2 n3 --network 10.0.0.0/24 -- --ingress";

        string faults = await TypeAsync(laptop, $"! yes yes | {Setup} ann@n1 n2 n3 n4 n5");
        Assert.Matches("(?s)n3: ann cannot use sudo.*n5: ssh has no connection.*n2: .*'apt-get install -y nftables'", faults);
        await hosts[1].ShellAsync("mv /root/nft /usr/sbin");
        await hosts[2].ShellAsync("mv /root/ann /etc/sudoers.d");
        await laptop.FailsAsync($"{Setup} ann@n1 n5", "Nothing was changed");
        await TypeAsync(laptop, $"{Setup} --dry-run ann@n1 n2 | grep 'n1: begin a cluster'");
        await laptop.ShellAsync("cd /root; mkdir cut-off; cp release/{install.sh,*.tar.gz*} cut-off; truncate -s 1M cut-off/*.tar.gz");
        await laptop.FailsAsync("fleetctl setup --release /root/cut-off ann@n1 n2", "install nothing if this repeats\nNothing was changed");
        await hosts[0].ShellAsync("test ! -e /usr/bin/coreutil");

        await RepeatThroughCutsAsync(laptop, Form);
        await TypeAsync(laptop, "test $(fleetctl --tunnel ann@n3,n2 list-machines --no-legend | wc -l) = 3");
        Assert.Equal(3, Regex.Count(await TypeAsync(laptop, Form), "nothing was changed"));
        await hosts[1].ShellAsync("! journalctl | grep NODE_TOKEN");

        await TypeAsync(laptop, $"{Setup} root@n4");
        await laptop.FailsAsync($"{Setup} root@n1 n4", "n4: it belongs to another cluster than n1");

        await hosts[0].CrashAsync();
        await BootAsync(network, 1, "reinstalled");
        await Task.WhenAll(hosts[1..].Append(laptop).Select(host => host.ShellAsync("ip neighbour flush all")));
        await laptop.FailsAsync(Form, "n1: its host key is not");
        string refusal = await TypeAsync(laptop, $"ssh-keygen -f /root/.fleetctl/known_hosts -R n1 && ! yes yes | {Form}");
        await hosts[1].ShellAsync(Regex.Match(refusal, "run '(coreutil setup remove .*)' on n2").Groups[1].Value);
        Assert.Equal(3, Regex.Count(await TypeAsync(laptop, Form), @"member\s+up"));
    }

    [Fact]
    [NeedsEarlierRelease]
    public async Task The_managed_client_upgrades_the_last_release_and_adds_a_worker_without_a_failed_visit()
    {
        Assert.SkipUnless(IsLongRun, "./build.sh soak --target laptop runs this test");
        await using var network = await EarlierRelease.StartNetworkAsync(NspawnHost.WebRoot);
        var laptop = await BootLaptopAsync(network, Published.Client());
        var hosts = await Task.WhenAll(Enumerable.Range(1, 4).Select(number => BootAsync(network, number)));
        await laptop.ShellAsync("ssh-keyscan n{1..4} >/root/.fleetctl/known_hosts");
        await Task.WhenAll(hosts[..3].Select(EarlierRelease.InstallByScriptAsync));
        await hosts[0].ShellAsync("coreutil setup --ingress --private-ports");
        string[] lines = await SetupTests.InviteAsync(hosts[0], 2);
        await Task.WhenAll(lines.Select((line, index) => hosts[index + 1].ShellAsync($"{line} --ingress")));
        File.Copy(PageVisitor.Program.Split(' ')[1], hosts[0].Inside("/root/site.js"));
        await hosts[0].ShellAsync("""
            set -e; cd /root
            unit() { printf '%s\n' [Service] 'ExecStart=node ${FETCH_DIRECTORY}/site.js' [X-Fleet] Fetch=./site.js Port=auto "$@"; }
            unit Check=/up Instances=2 Route=http://a.test RoutePassword=none >web@.service
            unit Check=/up Route=http://a.test/admin RoutePassword=team >staff.service
            echo ann:open | fleetctl secret set team; fleetctl deploy --wait 0s *.service
            """);

        const string Runs = "ls /run/fleet/units | grep -E '^(web@[0-9]|staff).*service$' | xargs -r systemctl show -P InvocationID";
        string[] runs = await Task.WhenAll(hosts[..3].Select(host => host.ShellAsync(Runs)));

        using var visitor = new PageVisitor(["n1", "n2", "n3"], "a.test", await ConnectThroughAsync(laptop));
        const string Upgrade = $"{Setup} root@n1,n2,n3 --worker n4";
        await visitor.RunBesideAsync(RepeatThroughCutsAsync(laptop, Upgrade));

        TestContext.Current.TestOutputHelper!.WriteLine($"{visitor}");
        Assert.Empty(visitor.Failures);
        Assert.Equal(3, Regex.Count(string.Concat(runs), "[0-9a-f]{32}"));
        Assert.Equal(runs, await Task.WhenAll(hosts[..3].Select(host => host.ShellAsync(Runs))));
        string version = File.ReadLines($"{Published.Root}/VERSION").First();
        await hosts[0].ShellAsync("ls /var/backups/coreutil/*/backup.json && coreutil setup list | grep 'n4.*worker.*up'");
        await Task.WhenAll(hosts.Select(host => host.ShellAsync($"""
            coreutil --version | grep -F {version} && {EarlierRelease.RunsInstalled("$(systemctl show -P MainPID fleet)")}
            """)));

        await TypeAsync(laptop, "fleetctl setup --worker root@n4 -- --metadata disk=ssd");
        await hosts[0].UntilAsync("fleetctl list-machines | grep disk=ssd");

        await ASetupWaitsForItsTurnAndRepairsEtcdWithoutOneAsync(hosts[0]);
        await AnOutageOutlastsTheSetupThatHasCausedItAsync(hosts[0], worker: hosts[3]);
    }

    private static async Task ASetupWaitsForItsTurnAndRepairsEtcdWithoutOneAsync(NspawnHost member)
    {
        const string SetTurn = "etcdctl -C unix:///run/etcd-root/etcd.sock set /_coreos.com/fleet/x-registry/setup-turn 10.0.0.3";
        await member.ShellAsync($"{SetTurn} && systemctl stop etcd");
        Assert.Contains("changed: etcd.service", await TypeAsync(member, "coreutil setup --rolling"), StringComparison.Ordinal);

        var upgrade = TypeAsync(member, "set -o pipefail; coreutil setup --rolling --metadata rack=2 2>&1 | tee /root/log");
        await member.UntilAsync("grep 'waiting for the setup of 10.0.0.3' /root/log");
        await member.ShellAsync($"! grep rack /etc/default/fleet && {SetTurn} --ttl 1");
        Assert.Contains("as healthy as before", await upgrade, StringComparison.Ordinal);
    }

    /// <summary>Each run is killed when it has named the outage, because it would fail only after three minutes.</summary>
    private static async Task AnOutageOutlastsTheSetupThatHasCausedItAsync(NspawnHost member, NspawnHost worker)
    {
        await member.ShellAsync("""
            printf '%s\n' [Service] 'ExecStart=sleep 1000' [X-Fleet] MachineMetadata=disk=ssd >/root/fast.service
            fleetctl deploy --wait 0s /root/fast.service
            """);
        foreach (string run in (string[])["first", "second"])
        {
            await worker.ShellAsync($"systemd-run -u {run} coreutil setup --rolling --metadata disk=hdd");
            await worker.UntilAsync($"journalctl -u {run} | grep 'waiting: fast.service has no machine'");
            await worker.ShellAsync($"systemctl kill -s KILL {run}");
            await worker.UntilAsync($"systemctl is-failed {run}");
        }

        await member.FailsAsync("fleetctl reboot --yes n2", "the cluster has not recovered from the setup of n4");
        await TypeAsync(worker, "coreutil setup --rolling --metadata disk=ssd");
        await member.ShellAsync("fleetctl reboot --dry-run n2 && ! etcdctl ls /_coreos.com/fleet/x-baselines | grep .");
    }

    /// <summary>This process is outside the hosts' network, so the laptop passes its connections on, without any retry.</summary>
    private static async Task<SocketsHttpHandler> ConnectThroughAsync(NspawnHost laptop)
    {
        await laptop.ShellAsync("""
            for host in n1 n2 n3; do systemd-run --socket-property=ListenStream=/run/$host /lib/systemd/systemd-socket-proxyd $host:80; done
            """);
        return new()
        {
            UseProxy = false,
            ConnectCallback = async (target, cancel) =>
            {
                var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(laptop.Inside($"/run/{target.DnsEndPoint.Host}")), cancel);
                return new NetworkStream(socket, ownsSocket: true);
            },
        };
    }

    private static async Task<string> TypeAsync(NspawnHost laptop, string command)
    {
        string output = (await laptop.RunAsync($"exec 2>&1; {command}", TimeSpan.FromMinutes(10))).Of(command);
        TestContext.Current.TestOutputHelper!.WriteLine($"$ {command}\n{output}");
        return output;
    }

    /// <summary>Each run may fail only by its cut. CI cuts only the steps of one host that joins.</summary>
    private static Task<string> RepeatThroughCutsAsync(NspawnHost laptop, string command) => TypeAsync(laptop, $"""
        install /dev/stdin /root/cut <<'END'
        {Cutter}
        END
        export CUT_HOSTS={(IsLongRun ? "." : "n2")}
        until /root/cut {command}; do rm /root/is-cut || exit; done
        cat /root/steps && test $(wc -l </root/steps) -ge {(IsLongRun ? 7 : 2)}
        """);

    private static async Task<NspawnHost> BootLaptopAsync(HostNetwork network, string client)
    {
        var laptop = await network.BootAsync(7, "laptop", $"{client}:/usr/bin/fleetctl", $"{await Published.Release}:/root/release");
        await laptop.ShellAsync("""
            for n in {1..5}; do echo 10.0.0.$n n$n; done >>/etc/hosts
            mkdir -p /root/.ssh /root/.fleetctl; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
            """);
        return laptop;
    }

    private static async Task<NspawnHost> BootAsync(HostNetwork network, int number, string? name = null)
    {
        var host = await network.BootAsync(number, name);
        await host.ShellAsync($"""
            set -e
            useradd -p '*' -m ann; echo 'ann ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/ann; mkdir -p /root/.ssh ~ann/.ssh
            echo '{await network["laptop"].ShellAsync("cat /root/.ssh/*.pub")}' | tee /root/.ssh/authorized_keys >~ann/.ssh/authorized_keys
            rm -f /etc/ssh/ssh_host_*; ssh-keygen -q -t ecdsa -N '' -f /etc/ssh/ssh_host_ecdsa_key; systemctl restart ssh
            """);
        return host;
    }
}
