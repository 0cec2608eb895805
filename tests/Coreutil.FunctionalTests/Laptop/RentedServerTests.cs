using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>docs/reference/remote-setup.md and the start pages, on servers where little more than <c>ssh web1</c> works.</summary>
public sealed class RentedServerTests
{
    private const string Setup = "fleetctl setup --release out/release";
    private const string FirstSteps = "docs/start/first-steps.md";
    private const string ClusterPage = "docs/start/cluster.md";
    private const string Production = "docs/start/production.md";
    private const int MostCommands = 15;

    // A container whose page is "box", with the address http://box.test.
    private const string WriteBox = """
        set -e; mkdir -p ~ann/box /tmp/image; cp /image/busybox /tmp/image; echo box >/tmp/image/index.html
        systemctl start docker; tar -C /tmp/image -c . | docker import - localhost/box
        printf '%s\n' [Container] Image=localhost/box 'Exec=/busybox httpd -f -p 80' StopTimeout=0 [Service] Restart=always \
          [X-Fleet] Port=80 Check=/ Route=http://box.test >~ann/box/web.container
        """;

    [Fact]
    public async Task One_server_behind_ufw_and_an_alias_grows_into_its_private_network()
    {
        SkipUnlessLongRun();
        await using var site = await RentedSite.StartAsync(2);
        var (first, second) = (site.Servers[0], site.Servers[1]);
        await site.Laptop.ShellAsync(WriteBox);
        await Task.WhenAll(first.ShellAsync("systemctl start docker"), second.ShellAsync("systemctl start nginx"));

        string wrong = await site.TypeAsync($"{Setup} web1 web2 -- --ingress --private-port", exitCode: 1);
        Assert.Matches("(?s)did you mean --private-ports.*web2: nginx listens on port 80.*Nothing was changed", wrong);
        Assert.Matches($"web2: .* in plain text.*: add --network {RentedSite.PrivateNetwork} before --", wrong);
        await second.ShellAsync("systemctl stop nginx");
        string begun = await site.TypeAsync($"{Setup} web1 -- --ingress");
        Assert.Equal(2, site.Logins);
        Assert.Contains($"add --network {RentedSite.PrivateNetwork}", begun, StringComparison.Ordinal);
        await site.TypeAsync(RentedSite.FindPrintedCommand(begun));
        await site.TypeAsync("fleetctl --tunnel web1 deploy --wait 0s --app box box");

        const string Grow = $"{Setup} --network {RentedSite.PrivateNetwork} web1 web2 -- --ingress --fence";
        string refusal = await site.TypeAsync(Grow, exitCode: 1);
        await second.ShellAsync("test ! -e /usr/bin/coreutil");
        await site.TypeAsync(RentedSite.FindPrintedCommand(refusal));
        Assert.Contains("web1: move from 203.0.113.1 to 10.0.0.1", await site.TypeAsync(Grow), StringComparison.Ordinal);
        Assert.Equal(2, site.Logins);
        Assert.Equal(["box\n", "box\n"], await site.VisitAsync("box.test"));
        await second.ShellAsync("grep -z FLEET_FENCE=true /proc/$(systemctl show -P MainPID fleet)/environ");

        Assert.Contains("web2\n", await site.TypeAsync("yes yes | fleetctl --tunnel web1 ssh web2 hostname"), StringComparison.Ordinal);
        await CheckUpstreamLoginAsync(site);
        await CheckUpdatesAsync(site, first);
    }

    [Fact]
    public async Task The_start_pages_lead_to_production_on_the_newest_Debian()
    {
        SkipUnlessLongRun();
        await using var site = await RentedSite.StartAsync(3, isNewest: true);
        await Pebble.StartAsync(site.Servers[0], "hello.example.com");
        var typed = new List<string>();

        await TypeAsync(RentedSite.FindPrintedCommand(await FollowAsync(FirstSteps, "fleetctl setup")));
        await FollowAsync(FirstSteps, "fleetctl --tunnel root@n1 deploy --app hello");
        Assert.Equal("Hello from version 1\n", await FollowAsync(FirstSteps, "curl"));
        await FollowAsync(FirstSteps, "fleetctl --tunnel root@n1 deploy --app welcome");
        await CheckUnchangedBuildAsync(site);

        await TypeAsync(RentedSite.FindPrintedCommand(await FollowAsync(ClusterPage, "fleetctl setup", exitCode: 1)));
        await FollowAsync(ClusterPage, "fleetctl setup");
        Assert.All(await site.VisitAsync("welcome.example.com"), page => Assert.Contains("Welcome", page, StringComparison.Ordinal));
        await FollowAsync(ClusterPage, "export");
        await site.TypeAsync("sed -i s/Instances=1/Instances=3/ hello/web@.service");
        await FollowAsync(ClusterPage, "fleetctl deploy");
        await FollowAsync(ClusterPage, "fleetctl list-units");

        await FollowAsync(Production, "fleetctl secret set");
        await FollowAsync(Production, "fleetctl setup");
        await site.TypeAsync("sed -i s,Route=http:,Route=https:, hello/web@.service");
        await FollowAsync(Production, "fleetctl deploy --app hello");
        await FollowAsync(Production, "fleetctl alerts enable");

        TestContext.Current.TestOutputHelper!.WriteLine($"{typed.Count} commands:\n{string.Join('\n', typed)}");
        Assert.InRange(typed.Count, 1, MostCommands);
        await site.Servers[0].ShellAsync("curl -sf https://hello.example.com/");
        await site.TypeAsync("fleetctl data backup hello-db");
        await CheckUpdatesAsync(site, site.Servers[0]);

        // Saves the files that the page has before the command, and types the command with the names of these servers.
        async Task<string> FollowAsync(string page, string beginning, int exitCode = 0)
        {
            var steps = Page.Steps(Page.Read(page));
            var step = steps.First(one => one.Command.StartsWith(beginning, StringComparison.Ordinal));
            foreach (var file in steps.TakeWhile(one => one != step).Reverse().TakeWhile(IsFile))
            {
                await site.TypeAsync(file.Command);
            }

            string command = step.Command.Replace("http://n1", "http://203.0.113.1", StringComparison.Ordinal);
            return await TypeAsync(Regex.Replace(command, @"(root@)?\bn(\d)\b", "web$2"), exitCode);
        }

        async Task<string> TypeAsync(string command, int exitCode = 0)
        {
            typed.Add(command);
            string output = await site.TypeAsync(command, exitCode);
            Assert.InRange(site.Logins, 0, command.StartsWith("fleetctl setup", StringComparison.Ordinal) ? 2 : 5);
            return output;
        }

        static bool IsFile(Step step) => step.Command.StartsWith("install -D", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Three_members_move_to_their_private_network_while_their_site_answers()
    {
        SkipUnlessLongRun();
        await using var site = await RentedSite.StartAsync(3);
        const string Prepare = "ufw allow 80,443,2380:2382,20000:29999/tcp; systemctl start docker";
        await Task.WhenAll(site.Servers.Select(server => server.ShellAsync(Prepare)));
        await site.Laptop.ShellAsync($"{WriteBox}\necho Instances=2 >>~ann/box/web.container; mv ~ann/box/web{{,@}}.container");
        await site.TypeAsync($"{Setup} --network 203.0.113.0/24 web1,web2,web3 -- --ingress --private-ports-allow 192.0.2.9");
        await site.TypeAsync("fleetctl --tunnel web1 deploy --wait 0s --app box box");

        var move = site.TypeAsync($"fleetctl setup --network {RentedSite.PrivateNetwork} web1,web2,web3");
        while (!move.IsCompleted)
        {
            Assert.Equal(["box\n", "box\n", "box\n"], await site.VisitAsync("box.test"));
            await Task.Delay(200, TestContext.Current.CancellationToken);
        }

        Assert.Equal(3, Regex.Count(await move, @"10\.0\.0\.\d\s+web\d\s+member\s+up"));
        await site.Servers[2].ShellAsync("coreutil setup check | grep 'open only to the cluster and to 192.0.2.9$'");
    }

    [Fact]
    public async Task Setup_passes_a_jump_host_renews_a_shared_login_and_notices_a_rule_that_has_gone()
    {
        SkipUnlessLongRun();
        await using var site = await RentedSite.StartAsync(3);
        const string Prepare = "ufw allow 80,443,2380:2382/tcp; ufw allow 20000:29999/tcp; echo box >/srv/index.html";
        await Task.WhenAll(site.Servers.Select(server => server.ShellAsync(Prepare)));

        // The ports of a container would pass ufw.
        await site.Laptop.ShellAsync("""
            mkdir ~ann/box; printf '%s\n' [Service] 'ExecStart=/image/busybox httpd -f -p ${PORT} -h /srv' Restart=always \
              [X-Fleet] Instances=2 Port=auto Check=/ Route=http://box.test >~ann/box/web@.service
            """);
        await site.TypeAsync("""
            printf '%s\n' 'Host web2 web3' 'ProxyJump web1' 'Host web2' 'ControlMaster auto' 'ControlPath ~/.ssh/%C' 'ControlPersist 9m' \
              >>.ssh/config; ssh web2 true >/dev/null 2>&1
            """);

        const string All = $"{Setup} --network {RentedSite.PrivateNetwork} web1,web2,web3 -- --ingress";
        Assert.Contains("shared login lacks the new group", await site.TypeAsync(All), StringComparison.Ordinal);
        Assert.DoesNotContain("Note:", await site.TypeAsync("fleetctl --tunnel web2 list-machines"), StringComparison.Ordinal);
        await site.TypeAsync("ssh -O exit web2; sed -i /Control/d .ssh/config; fleetctl --tunnel web1 deploy --wait 0s --app box box");
        Assert.Contains("in case 'ufw limit' has refused it", await site.TypeAsync(All), StringComparison.Ordinal);

        await Task.WhenAll(site.Servers.Select(server => server.ShellAsync("ufw delete allow 20000:29999/tcp")));
        await site.Laptop.ShellAsync("for visit in 1 2 3 4; do curl -s -m 8 -H Host:box.test 203.0.113.1 & done; wait");
        await site.Servers[0].UntilAsync("coreutil setup check 2>&1 | grep 'cannot reach the instances'");
        await site.TypeAsync(RentedSite.FindPrintedCommand(await site.TypeAsync(All, exitCode: 1)));
        await site.TypeAsync(All);
        Assert.Equal(["box\n", "box\n", "box\n"], await site.VisitAsync("box.test"));
    }

    private static void SkipUnlessLongRun() =>
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target rented runs this test");

    /// <summary>fleetctl logs in as core on port 22, as upstream does, unless the configuration names another user.</summary>
    private static async Task CheckUpstreamLoginAsync(RentedSite site)
    {
        await site.Servers[0].ShellAsync("""
            set -e
            for user in core ann; do useradd -p '*' -m $user; cp -r ~admin/.ssh $(eval echo ~$user); done; usermod -a -G fleet core
            ufw allow 22/tcp; systemd-run /usr/sbin/sshd -D -f /dev/null -o UsePAM=no
            """);
        await site.TypeAsync("""
            printf '%s\n' 'Host 10.0.0.1' 'IdentityFile ~/.ssh/rented' 'Host old' 'HostName 203.0.113.1' 'IdentityFile ~/.ssh/rented' \
              'RemoteCommand tmux' 'User ann' >>.ssh/config
            ssh-keyscan -t ed25519 10.0.0.1 203.0.113.1 >>.ssh/known_hosts
            """);

        // The configuration names the local user, who is in no group there.
        Assert.Matches("ann may not use ", await site.TypeAsync("fleetctl --tunnel old list-machines", exitCode: 1));
        Assert.Matches("10.0.0.2", await site.TypeAsync("fleetctl --ssh-username core --tunnel old list-machines"));
        Assert.DoesNotContain("Note:", await site.TypeAsync("fleetctl --tunnel 10.0.0.1 list-machines"), StringComparison.Ordinal);
    }

    private static async Task CheckUnchangedBuildAsync(RentedSite site)
    {
        // --until leaves out the second that has begun.
        const string ListExports = "sleep 1; docker events --since 1 --until 0s --filter event=save --format '{{.TimeNano}}'";
        string exports = await site.Laptop.ShellAsync(ListExports);
        Assert.NotEmpty(exports);

        string repeated = await site.TypeAsync("fleetctl --tunnel web1 deploy --app welcome welcome");

        Assert.Contains("Nothing to do", repeated, StringComparison.Ordinal);
        Assert.Equal(exports, await site.Laptop.ShellAsync(ListExports));
    }

    /// <summary>needrestart must restart the host's own service and nothing of ours, and a reboot must then be due.</summary>
    private static async Task CheckUpdatesAsync(RentedSite site, NspawnHost server)
    {
        const string Due = "fleetctl --tunnel web1 reboot --if-required --all --dry-run";
        const string ListFiles = "find /var/lib/fleet /run/fleet /var/cache/fleet -type f -perm -u+x -printf '%i %p\\n' | sort";
        const string ListRuns = "systemctl show -P InvocationID etcd fleet confd $(ls /run/fleet/units | grep -v '@\\.')";
        string files = await server.ShellAsync(ListFiles);
        await server.ShellAsync("""
            set -e; cd; systemctl restart fleet; systemd-run -u own sleep 1000
            printf '%s\n' [Service] 'ExecStart=sleep 1000' [X-Fleet] Once=true MachineID=$(cat /etc/machine-id) >migrate.service
            until fleetctl start --no-block migrate.service; do sleep 1; done
            container=$(basename /run/fleet/units/*web.service); fleetctl unload $container; fleetctl start $container
            """);
        await server.UntilAsync("systemctl show -P SubState migrate | grep -x start");
        Assert.Equal(files, await server.ShellAsync(ListFiles));
        Assert.DoesNotContain("web1", await site.TypeAsync(Due), StringComparison.Ordinal);

        var (runs, own) = (await server.ShellAsync(ListRuns), await server.ShellAsync("systemctl show -P InvocationID own"));
        await server.ShellAsync("""
            set -e
            for file in /usr/lib/x86_64-linux-gnu/libc.so.6 /usr/bin/coreutil; do cp -p $file $file.new; mv $file.new $file; done
            needrestart -r a -l
            """);

        Assert.NotEqual(own, await server.ShellAsync("systemctl show -P InvocationID own"));
        Assert.Equal(runs, await server.ShellAsync(ListRuns));
        await server.UntilAsync("fleetctl reboot --if-required --all --dry-run 2>&1 | grep web1");
    }
}
