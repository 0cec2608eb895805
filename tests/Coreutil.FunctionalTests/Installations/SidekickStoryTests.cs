using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Installations;

/// <summary>
/// The common story of the CoreOS era: containers on two machines, sidekicks that announce them, and an nginx that confd configures.
/// COREUTIL_STORY names a directory with other files of the same names than those of the folder Story.
/// </summary>
public sealed class SidekickStoryTests
{
    private const string Visits = "for _ in 1 2 3 4; do curl -sf -m 5 -o /dev/null -w '%header{instance}\\n' 10.0.0.1:8080; done";

    private static readonly string _folder = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Installations");

    [Theory]
    [InlineData(Way.OneFile)]
    [InlineData(Way.Extension)]
    [InlineData(Way.Archive)]
    [InlineData(Way.Debian)]
    [InlineData(Way.Node)]
    [Repetitions]
    public async Task Nginx_follows_two_instances_then_none_and_then_one(Way way)
    {
        Repetition.LeaveToLongRun(when: way != Way.OneFile);
        await using var network = await HostNetwork.StartAsync();
        var hosts = await BootAsync(network, way);
        var first = hosts[0];
        await (way == Way.Node ? StartNodesAsync(hosts) : SetUpAsync(hosts, way));

        string started = await first.ShellAsync("""
            set -e; mkdir -p /root/instances; cd /root; cp /story/*.service .
            for unit in app{,-discovery}@900{0,1}; do ln -s ../${unit%@*}@.service instances/$unit.service; done
            fleetctl start instances/* 2>&1
            """);
        Assert.DoesNotContain("/usr/bin/etcdctl", started, StringComparison.Ordinal);
        await first.UntilAsync($"[ \"$({Visits} | cut -d: -f1 | sort -u | xargs)\" = '10.0.0.1 10.0.0.2' ]");

        await StopAsync(hosts);
        Assert.Equal("", await first.ShellAsync("etcdctl ls /services"));
        await first.UntilAsync("! nginx -t");

        await first.ShellAsync("fleetctl start app@9001 app-discovery@9001");
        await first.UntilAsync($"[ \"$({Visits} | cut -d: -f2 | xargs)\" = '9001 9001 9001 9001' ] && nginx -t");
        Assert.Equal("1\n", await first.ShellAsync("grep -c 'server .*:900' /etc/nginx/sites-enabled/app.conf"));
    }

    /// <summary>
    /// Only its ExecStop= deletes a key. systemd ends the sidekick's loop after that, so the loop may set the key once more. It then stays
    /// until its time to live is over.
    /// </summary>
    private static async Task StopAsync(NspawnHost[] hosts)
    {
        var first = hosts[0];
        await first.StartInsideAsync("etcdctl watch --recursive --forever /services >/root/events");
        await first.UntilAsync("[ -s /root/events ]");
        await first.ShellAsync("cd /root; fleetctl stop instances/*");
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("[ -z \"$(docker ps -q)\" ]")));
        await first.UntilAsync("cat /root/events >&2; [ $(grep -c '^.delete. /services/app900[01]$' /root/events) = 2 ]");
        await first.ShellAsync("while [ -n \"$(etcdctl ls /services)\" ] && [ $SECONDS -le 65 ]; do sleep 1; done");
    }

    /// <summary>The first host has nginx, and a registry in which nginx stands in for the image of the units.</summary>
    private static async Task<NspawnHost[]> BootAsync(HostNetwork network, Way way)
    {
        string story = Environment.GetEnvironmentVariable("COREUTIL_STORY") ?? $"{_folder}/Story";
        string[] binds =
        [
            $"{await Published.Release}:/release", $"{story}:/story", $"{_folder}/nginx.tmpl:/nginx.tmpl",
            await Workstation.PackImageAsync(network, "nginx"),
        ];
        var hosts = await Task.WhenAll(network.BootAsync(1, binds: binds), network.BootAsync(2, binds: binds));
        await Task.WhenAll(hosts.Select(host => host.ShellAsync($$"""
            set -e; mkdir -p /etc/docker
            echo '{ "insecure-registries": ["10.0.0.1:5000"], "registry-mirrors": ["http://10.0.0.1:5000"] }' >/etc/docker/daemon.json
            systemctl restart docker
            {{(way == Way.Extension ? Ways.ProtectUsr : "")}}
            {{way.Install()}}
            """)));
        await hosts[0].ShellAsync($$"""
            set -e
            printf '%s\n' 'version: 0.1' 'http: { addr: ":5000" }' \
              'storage: { filesystem: { rootdirectory: /var/lib/docker-registry } }' >/etc/docker/registry/config.yml
            systemctl restart docker-registry nginx
            image=10.0.0.1:5000/$(sed -n 's/.*docker pull //p' /story/app@.service)
            {{Workstation.ImportNginx}} $image
            until docker push $image || [ $SECONDS -gt 60 ]; do sleep 1; done
            """);
        return hosts;
    }

    private static async Task SetUpAsync(NspawnHost[] hosts, Way way)
    {
        await hosts[0].ShellAsync($"{way.Program()} setup");
        string join = (await SetupTests.InviteAsync(hosts[0], 1))[0];
        await hosts[1].ShellAsync($"PATH=$PATH:/opt/bin {join}");
        await AddTemplateAsync(hosts[0]);
        await hosts[0].ShellAsync("systemctl restart confd");
    }

    /// <summary>systemd-run returns only after the node's READY=1.</summary>
    private static async Task StartNodesAsync(NspawnHost[] hosts)
    {
        const string Start = "systemd-run -u node -p Type=notify -p Delegate=yes";
        const string Node = "/opt/bin/coreutil node --data-dir /var/lib/node";
        await AddTemplateAsync(hosts[0]);
        await hosts[0].ShellAsync($"{Start} {Node} --confdir /etc/confd");
        await hosts[0].StartInsideAsync("coreutil node invite --data-dir /var/lib/node >/root/line");
        string token = await hosts[0].UntilAsync("grep -o 'NODE_TOKEN=[^ ]*' /root/line");
        await hosts[1].ShellAsync($"{Start} -E {token.Trim()} {Node} --join 10.0.0.1:2381");
        await hosts[0].ShellAsync("ln -s /var/lib/node/fleet.sock /run/fleet.sock");
    }

    private static Task<string> AddTemplateAsync(NspawnHost host) =>
        host.ShellAsync("install -D -t /etc/confd/conf.d /story/app.toml && install -D -t /etc/confd/templates /nginx.tmpl");
}
