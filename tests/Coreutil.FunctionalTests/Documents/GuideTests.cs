using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Operation;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Follows the README and the guides in docs/ on new hosts with a real systemd. Each test prepares only what its page requires.</summary>
public sealed class GuideTests
{
    private const string SetUp = "/root/release/install.sh /root/release && coreutil setup";
    private const string ClusterPage = "docs/start/cluster.md";
    private const string DataPage = "docs/guides/data.md";
    private const string Authorities = "/etc/ssl/certs/ca-certificates.crt";

    [Fact]
    public async Task The_README_and_the_guides_to_applications_lead_to_HTTPS_addresses()
    {
        string[] sites = ["www", "api", "blog", "staging", "site", "wiki", "notes", "polls", "forum", "album", "blog-pr-42"];
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.GuideRoot);
        await Task.WhenAll(GuideSite.StartInternetAsync(network), GuideSite.BootAsync(network, 1));
        var host = network["n1"];
        await Pebble.StartAsync(host, string.Join(' ', sites.Select(site => $"{site}.example.com")));
        await host.ShellAsync("rm -f /etc/nginx/sites-enabled/default");
        var laptop = await GuideSite.BootLaptopAsync(network, host);
        await laptop.ShellAsync("install -d -o ann ~ann/shop; echo FROM nginx:1.28-alpine >~ann/shop/Dockerfile");

        using var reader = new Reader(network);
        await reader.FollowAsync("README.md", "From a Dockerfile to HTTPS");
        await FollowAsync(network, "docs/guides/applications.md");
        await host.ShellAsync("curl -s https://www.example.com/ | grep Welcome");
        await Published.ShellAsync($"cp -a {host.Inside("/root/blog")} {laptop.Inside("/home/ann")}");
        await host.ShellAsync(BackupSite.SetVault);
        await FollowAsync(
            network,
            "docs/guides/remote.md",
            "docs/guides/previews.md",
            "docs/guides/routes.md",
            "docs/guides/secrets.md",
            "docs/guides/jobs.md",
            "docs/guides/nginx.md",
            "docs/guides/php.md",
            "docs/guides/uploaded-files.md",
            "docs/guides/containers.md",
            "docs/guides/databases.md",
            "docs/guides/nodejs.md",
            "docs/guides/django.md");
    }

    [Fact]
    [Lengthy]
    public async Task One_machine_grows_to_three_goes_to_production_and_comes_back_from_its_backups()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.GuideRoot);
        var booting = Task.WhenAll(Enumerable.Range(1, 4).Select(number => GuideSite.BootAsync(network, number)));
        await Task.WhenAll(booting, GuideSite.StartInternetAsync(network));
        var hosts = await booting;
        await Pebble.StartAsync(hosts[0], "hello.example.com");
        var laptop = await GuideSite.BootLaptopAsync(network, hosts[..3]);
        using var reader = new Reader(network);

        await reader.FollowAsync("docs/start/first-steps.md");
        await hosts[0].ShellAsync("curl -s -H Host:welcome.example.com 10.0.0.1 | grep Welcome && fleetctl destroy --app welcome");
        await laptop.ShellAsync("sed -i s/Instances=1/Instances=3/ ~ann/hello/web@.service");
        await reader.FollowAsync(ClusterPage, "Join", "Run three instances");
        await hosts[2].CrashAsync();
        await reader.FollowAsync(ClusterPage, "Lose a machine");
        await hosts[2].RestartAsync();
        await hosts[0].UntilAsync("fleetctl list-machines | grep 10.0.0.3");
        await hosts[0].ShellAsync("fleetctl rebalance");
        await Published.ShellAsync($"cp -r {laptop.Inside("/home/ann/hello")} {hosts[0].Inside("/root")}");
        await FollowAsync(
            network,
            "docs/guides/deployments.md",
            "docs/guides/monitoring.md",
            "docs/guides/upgrade.md",
            "docs/guides/machines.md",
            "docs/guides/troubleshooting.md");
        await laptop.ShellAsync("sed -i s,Route=http:,Route=https:, ~ann/hello/web@.service");
        await reader.FollowAsync("docs/start/production.md");
        await hosts[0].ShellAsync("curl -sf https://hello.example.com/ && coreutil setup check");
        await hosts[1].ShellAsync("! docker volume inspect trial-data");
        await hosts[0].ShellAsync("fleetctl secret set copy /root/vault.env");
        await hosts[0].FailsAsync("coreutil setup --backup copy", "have the password of");
        await reader.FollowAsync(DataPage, "Back up", "Undo a mistake", "Move to another machine");
        await FollowAsync(network, "docs/guides/backup.md");

        string authorities = await File.ReadAllTextAsync(hosts[0].Inside(Authorities));
        await Task.WhenAll(hosts.Select(host => host.CrashAsync()));
        var spare = await GuideSite.BootAsync(network, 5);
        await spare.ShellAsync("rm /root/vault.env && mkdir -p /etc/ssl/certs");
        await File.WriteAllTextAsync(spare.Inside(Authorities), authorities);
        await reader.FollowAsync(DataPage, "Recover from the loss of all machines");
    }

    [Fact]
    public Task Every_way_of_installation_works() => FollowAsync(4, PublishReleaseAsync, "docs/start/install.md");

    [Fact]
    public async Task The_one_file_of_the_README_runs_etcd_fleet_and_confd()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        await network.BootAsync(1, binds: [$"{Published.Binary}:/root/out/coreutil", $"{Published.Root}/examples:/root/examples"]);
        using var reader = new Reader(network);

        await reader.FollowAsync("README.md", "The one file in /opt/bin");

        await reader.RunAsync("root", "n1", "fleetctl stop hello");
        await network["n1"].UntilAsync("grep -x 'Hello from nobody' /run/hello.txt && systemctl is-active hello | grep -x inactive");
    }

    [Fact]
    [Lengthy]
    public Task The_keys_of_fleet_are_protected() =>
        FollowAsync(1, network => network["n1"].ShellAsync($"useradd -m ann && {SetUp}"), "docs/reference/security.md");

    [Fact]
    public Task Keys_templates_and_programs_migrate() => FollowAsync(1, async network =>
    {
        await StartDebianEtcdAsync(network, EtcdVersion.V34, "--enable-v2");
        await network["n1"].ShellAsync("""
            mkdir -p /etc/confd/{conf.d,templates}
            printf '[template]\nsrc = "app.tmpl"\ndest = "/etc/app.conf"\nkeys = ["/app"]\n' >/etc/confd/conf.d/app.toml
            echo 'database = {{getv "/app/database"}}' >/etc/confd/templates/app.tmpl
            echo 'database = 10.0.0.7:5432' >/etc/app.conf
            """);
        await network["n1"].ShellAsync($"{SetUp} && export ETCDCTL_ENDPOINT=http://10.0.0.9:2379 && etcdctl set /app/database 10.0.0.7:5432 && etcdctl set /_private/note hidden");
    }, "docs/guides/from-etcd2.md", "docs/guides/from-fleet.md", "docs/guides/from-confd.md", "docs/guides/from-supervisord.md");

    [Fact]
    public Task The_keys_of_etcd_3_migrate() => FollowAsync(1, async network =>
    {
        await StartDebianEtcdAsync(network, EtcdVersion.V35, "");
        await network["n1"].ShellAsync("/root/release/install.sh /root/release");
        await network["n1"].ShellAsync("etcdctl3 --endpoints 10.0.0.9:2379 put /app/database 10.0.0.7:5432");
    }, "docs/guides/from-etcd3.md");

    [Fact]
    [Repetitions]
    public Task A_fleet_moves_to_etcd_3()
    {
        Repetition.LeaveToLongRun();
        return FollowAsync(
            1, PrepareMoveAsync,
            "docs/reference/external-etcd-rules.md", "docs/guides/move-registry.md", "docs/reference/external-etcd-logins.md");
    }

    [Fact]
    public Task A_cluster_forms_on_etcd_3() => FollowAsync(0, async network =>
    {
        string tls = await ExternalEtcdTests.StartEtcdAsync(network);
        var host = await network.BootAsync(1, binds: [$"{await Published.Release}:/root/release", tls]);
        await host.ShellAsync("/root/release/install.sh /root/release");
    }, "docs/guides/external-etcd.md");

    private static async Task PrepareMoveAsync(HostNetwork network)
    {
        await network["n1"].ShellAsync($@"{SetUp} && cd && printf '[Service]\nExecStart=/bin/sleep 1000\n' >web.service && fleetctl start web");
        var files = new EtcdCertificates(Directory.CreateDirectory(network.Directory["certificates"]).FullName, "10.0.0.9");
        foreach (string name in (string[])["ca.pem", "client.pem", "client.key"])
        {
            string text = await File.ReadAllTextAsync(files[name]);
            await network["n1"].ShellAsync($"umask 077; mkdir -p /etc/etcd3; echo '{text}' >/etc/etcd3/{name}");
        }

        await network["n1"].ShellAsync("""
            mkdir -p /etc/confd/{conf.d,templates}
            printf '[template]\nsrc = "greeting.tmpl"\ndest = "/run/greeting"\nkeys = ["/greeting"]\n' >/etc/confd/conf.d/greeting.toml
            echo '{{getv "/greeting"}}' >/etc/confd/templates/greeting.tmpl
            """);
        string flags = $"{string.Join(' ', files.ServerFlags)} --listen-client-urls http://10.0.0.9:2379,https://10.0.0.9:2381";
        await StartDebianEtcdAsync(network, EtcdVersion.V35, flags, network.Directory["certificates"]);
    }

    /// <summary>n3 signs the release and serves it. The laptop has the public key, but neither fleetctl nor .NET.</summary>
    private static async Task PublishReleaseAsync(HostNetwork network)
    {
        File.Copy($"{Published.Root}/packaging/sign.sh", network["n3"].Inside("/root/sign.sh"));
        string publicKey = await network["n3"].ShellAsync("""
            set -e; cd /root; mkdir /var/www/html/release; cp release/{install.sh,*.tar.gz} /var/www/html/release
            ssh-keygen -q -t ed25519 -N '' -f key; bash sign.sh /var/www/html/release key
            systemctl start nginx docker; cat key.pub
            """);
        await network["n4"].ShellAsync("systemctl enable --now ssh");
        var laptop = await network.BootAsync(7, "laptop");
        string login = await laptop.ShellAsync($"""
            set -e; ! command -v dotnet fleetctl || exit
            echo 10.0.0.4 n4 >>/etc/hosts; useradd -m ann; cd ~ann; mkdir .ssh; echo '{publicKey.Trim()}' >coreutil.pub
            ssh-keyscan n4 >.ssh/known_hosts; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; chown -R ann .; cat .ssh/*.pub
            """);
        await network["n4"].ShellAsync($"mkdir -p /root/.ssh; echo '{login}' >/root/.ssh/authorized_keys");
        await network["n1"].ShellAsync($"echo '{publicKey.Trim()}' >/root/coreutil.pub");
    }

    private static async Task FollowAsync(int hosts, Func<HostNetwork, Task> prepare, params string[] pages)
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        string release = await Published.Release;
        await Task.WhenAll(Enumerable.Range(1, hosts).Select(number => network.BootAsync(number, binds: $"{release}:/root/release")));
        await prepare(network);
        await FollowAsync(network, pages);
    }

    private static async Task FollowAsync(HostNetwork network, params string[] pages)
    {
        using var reader = new Reader(network);
        foreach (string page in pages)
        {
            await reader.FollowAsync(page);
        }
    }

    private static async Task StartDebianEtcdAsync(HostNetwork network, EtcdVersion version, string flags, params string[] binds)
    {
        const string Url = "http://10.0.0.9:2379";
        var host = await network.BootAsync(9, binds: [$"{DebianEtcd.Find(version)}:/usr/bin/etcd", .. binds]);
        await host.ShellAsync($"systemd-run -p Type=notify etcd --listen-client-urls {Url} --advertise-client-urls {Url} {flags}");
    }
}
