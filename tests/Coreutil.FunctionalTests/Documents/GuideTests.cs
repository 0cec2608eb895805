using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Operation;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Follows the README and the guides in docs/ on new hosts with a real systemd. Each test prepares only what its page requires.</summary>
public sealed class GuideTests
{
    private const string SetUp = "/root/release/install.sh /root/release && coreutil setup";

    [Fact]
    public async Task The_README_leads_to_an_HTTPS_address()
    {
        const string Prompt = "    n1# ";
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.WebRoot);
        var host = await network.BootAsync(1, binds: [$"{await Published.Release}:/root/release", Pebble.Bind]);
        using var reader = new Reader(network);
        await reader.FollowAsync("README.md");
        await Pebble.StartAsync(host, "www.example.com");

        string page = Page.Read("README.md").Replace("YOUR_MAIL_ADDRESS", "admin@shop.test", StringComparison.Ordinal);
        var settings = Page.CodeLines(page).Where(line => line.Language == "ini").Select(line => line.Text);
        await File.AppendAllLinesAsync(host.Inside("/root/web.service"), settings);
        var commands = page.Split('\n').Where(line => line.StartsWith(Prompt, StringComparison.Ordinal));
        string output = await host.ShellAsync($"cd /root && {string.Join(" && ", commands.Select(line => line[Prompt.Length..]))}");

        Assert.EndsWith("https://www.example.com is served by 10.0.0.1\n", output, StringComparison.Ordinal);
        await host.ShellAsync("curl -fsS https://www.example.com/status");
    }

    [Fact]
    public Task One_machine_grows_to_three_and_is_operated() =>
        FollowAsync(
            4,
            _ => Task.CompletedTask,
            "docs/start/first-steps.md",
            "docs/start/cluster.md",
            "docs/guides/deployments.md",
            "docs/guides/monitoring.md",
            "docs/guides/upgrade.md",
            "docs/guides/machines.md",
            "docs/guides/backup.md",
            "docs/guides/troubleshooting.md");

    [Fact]
    public Task Every_way_of_installation_works() => FollowAsync(3, async network =>
    {
        await network["n3"].ShellAsync("cp /root/release/*.tar.gz /var/www/html/ && systemctl start nginx docker");
    }, "docs/start/install.md");

    [Fact]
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
    public Task A_fleet_moves_to_etcd_3() => FollowAsync(1, async network =>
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
    }, "docs/reference/external-etcd-rules.md", "docs/guides/move-registry.md", "docs/reference/external-etcd-logins.md");

    [Fact]
    public Task A_cluster_forms_on_etcd_3() => FollowAsync(0, async network =>
    {
        string tls = await ExternalEtcdTests.StartEtcdAsync(network);
        var host = await network.BootAsync(1, binds: [$"{await Published.Release}:/root/release", tls]);
        await host.ShellAsync("/root/release/install.sh /root/release");
    }, "docs/guides/external-etcd.md");

    [Fact]
    public async Task A_site_comes_back_from_its_store_and_the_kept_password()
    {
        const string Guide = "docs/guides/data.md";
        await using var network = await HostNetwork.StartAsync();
        var booting = Enumerable.Range(1, 2).Select(number => BackupSite.BootAsync(network, number, "/bin/busybox:/usr/bin/busybox"));
        var hosts = await Task.WhenAll(booting.Append(BackupSite.StartStoreAsync(network)));
        var unit = Page.CodeLines(Page.Read(Guide)).Where(line => line.Language == "ini").Select(line => line.Text);
        await File.WriteAllLinesAsync(hosts[0].Inside("/root/notes.service"), unit);
        await Task.WhenAll(hosts[0].ShellAsync("coreutil setup"), hosts[1].ShellAsync("rm /root/vault.env"));
        using var reader = new Reader(network);

        await reader.FollowAsync(Guide, "Back up");
        await hosts[0].ShellAsync("fleetctl secret set copy /root/vault.env");
        await hosts[0].FailsAsync("coreutil setup --backup copy", "have the password of");
        await hosts[0].CrashAsync();
        await reader.FollowAsync(Guide, "Recover from the loss of all machines");
    }

    private static async Task FollowAsync(int hosts, Func<HostNetwork, Task> prepare, params string[] pages)
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        string release = await Published.Release;
        await Task.WhenAll(Enumerable.Range(1, hosts).Select(number => network.BootAsync(number, binds: $"{release}:/root/release")));
        await prepare(network);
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
