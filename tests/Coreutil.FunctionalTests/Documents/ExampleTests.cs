using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Follows the examples on three hosts with a real systemd and a real Docker.</summary>
public sealed class ExampleTests
{
    private const string Machines = "examples/vagrant/README.md";
    private const string Ignition = "/usr/lib/dracut/modules.d/30ignition/ignition";

    [Fact]
    public async Task Vagrant_and_Ignition_accept_their_files()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/vagrant") && File.Exists(Ignition), "vagrant or ignition is not installed");
        using var directory = new TemporaryDirectory();

        string output = await Published.ShellAsync($"""
            cp -R examples {directory.Path}; cd {directory["examples/vagrant"]}
            ./prepare.sh {await Published.Release} http://172.17.8.1:8087/token >/dev/null
            tar -xf out/share.tar
            {Published.Link("coreos-cloudinit")} --validate --from-file share/user-data
            ignition-validate out/config.ign
            VAGRANT_HOME={directory["home"]} VAGRANT_CHECKPOINT_DISABLE=1 vagrant validate --ignore-provider
            """, TimeSpan.FromMinutes(3));

        Assert.EndsWith("Vagrantfile validated successfully.\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("config.ign")]
    [InlineData("user-data")]
    public void No_template_has_a_name_that_the_box_of_Flatcar_takes_for_its_own(string name) =>
        Assert.False(File.Exists(Path.Combine(Published.Root, "examples", "vagrant", name)));

    [Fact]
    public async Task The_workshop_and_the_forms_of_the_CoreOS_era_work_on_machines_from_the_Ignition_file()
    {
        Assert.SkipUnless(File.Exists(Ignition), "ignition is not installed");
        await using var network = await HostNetwork.StartAsync("172.17.8.254");
        using var reader = new Reader(network);
        string[] binds = await Workstation.SharedFilesAsync(network);
        var laptop = await Workstation.BootAsync(network, binds);
        await reader.FollowAsync(Machines, "Prepare", "Use a discovery token", "Start with Ignition");

        // Ignition enables units by presets, which systemd applies at the first boot.
        await Task.WhenAll(Enumerable.Range(1, 3).Select(async number =>
        {
            var host = await network.BootAsync(100 + number, $"core-0{number}", [.. binds, $"{Ignition}:/ignition-apply"]);
            File.Copy(laptop.Inside("/home/you/.ssh/id_ed25519.pub"), host.Inside("/you.pub"));
            await host.ShellAsync("/test/like-flatcar /you.pub && curl -sfo /config.ign http://172.17.8.1:8000/config.ign");
            await host.ShellAsync("container=nspawn /ignition-apply /config.ign && systemctl preset provision");
            await host.RestartAsync();
        }));

        await reader.FollowAsync(Machines, "Look at the cluster");
        await reader.RunAsync("core", "core-01", Workstation.PushNginx);
        await reader.FollowAsync("examples/workshop/README.md");
        await reader.FollowAsync("tests/Coreutil.FunctionalTests/Documents/Forms/commands.md");
    }

    // ServiceTests takes the same templates through the same operations.
    [Fact]
    [Repetitions]
    public async Task Announced_containers_lose_no_request_during_deployments_and_a_drain()
    {
        Repetition.LeaveToLongRun();
        const string Example = "examples/announce/README.md";
        await using var network = await HostNetwork.StartAsync();
        string image = await Workstation.PackImageAsync(network, "nginx");
        var hosts = await SetupTests.StartClusterAsync(network, $"{Published.Root}/examples:/examples", image);
        const string Import = $"systemctl start docker && {Workstation.ImportNginx} {Workstation.Nginx}";
        await Task.WhenAll(hosts.Select(host => host.ShellAsync(Import)));
        await hosts[0].ShellAsync("cp /examples/announce/* /root/ && echo 'proxy_next_upstream off;' >/etc/nginx/conf.d/strict.conf");
        using var reader = new Reader(network);
        await reader.FollowAsync(Example, "Start");

        await hosts[1].ShellAsync("""
            systemd-run -u load -p StandardOutput=null -p StandardError=file:/root/answers \
              curl -s -m 20 --rate 20/s -H 'Connection: close' -w '%{stderr}%{http_code}\n' 'http://10.0.0.1:8080/?[1-20000]'
            """);
        await reader.FollowAsync(Example, "Deploy and drain");
        string answers = await hosts[1].ShellAsync("systemctl stop load && head -n -1 /root/answers | sort | uniq -c");

        TestContext.Current.TestOutputHelper!.WriteLine($"requests and their status: {answers}");
        Assert.Matches(@"\A *\d{3,} 200\n\z", answers);
    }

    [Fact]
    public async Task Traefik_routes_to_announced_units_and_loses_no_request_in_a_deployment()
    {
        string traefik = $"{V3.OtherClientsTests.Find("traefik")}:/usr/local/bin/traefik";
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is not installed");
        await using var network = await HostNetwork.StartAsync();
        var hosts = await SetupTests.StartClusterAsync(
            network, $"{Published.Root}/examples:/examples", traefik, "/bin/busybox:/usr/bin/busybox");
        await hosts[0].ShellAsync("cp /examples/traefik/* /root/");
        using var reader = new Reader(network);
        await reader.FollowAsync("docs/reference/etcd-v3-api.md", "Switch it on");
        await reader.FollowAsync("examples/traefik/README.md");

        string answers = await hosts[0].ShellAsync("""
            until curl -sf -o /dev/null http://10.0.0.1:8080/GPL; do sleep 0.1; done
            systemd-run -qu load -p StandardOutput=null -p StandardError=file:/root/answers \
              curl -s -m 20 --rate 20/s -w '%{stderr}%{http_code}\n' 'http://10.0.0.1:8080/GPL?[1-20000]'
            cd /root && sed -i 's/Web server/New server/' web@.service && fleetctl deploy web@.service >&2
            systemctl stop load && head -n -1 /root/answers | sort | uniq -c
            """);

        Assert.Matches(@"\A *\d{2,} 200\n\z", answers);
    }
}
