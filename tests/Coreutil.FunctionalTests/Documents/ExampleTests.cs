using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>
/// Follows the examples on three hosts with a real systemd and a real Docker. A fourth host is the reader's workstation, and serves the images as Docker's mirror.
/// </summary>
public sealed class ExampleTests
{
    private const string Machines = "examples/vagrant/README.md";
    private const string Ignition = "/usr/lib/dracut/modules.d/30ignition/ignition";
    private const string Registry = "172.17.8.1:5000";
    private const string Nginx = "nginx:1.28-alpine";
    private const string ImportNginx = """docker import -c 'EXPOSE 80' -c 'CMD ["nginx", "-g", "daemon off;"]' /nginx.tar""";

    private static readonly string _files = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Documents");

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

    [Fact]
    public async Task The_web_application_works_on_machines_from_the_Vagrantfile()
    {
        const string Example = "examples/web-app/README.md";
        const string PowerFailure = "Lose a machine";
        await using var network = await HostNetwork.StartAsync("172.17.8.254");
        using var reader = new Reader(network);
        var hosts = await BootAsync(network, reader, await PackImageAsync(network, "node"));

        // The test takes the place of VirtualBox, and runs the provisioners on one machine after the other.
        foreach (var host in hosts)
        {
            File.Copy(network["laptop"].Inside("/home/you/coreutil/examples/vagrant/out/share.tar"), host.Inside("/home/core/share.tar"));
            await host.ShellAsync(Page.Read("examples/vagrant/Vagrantfile").Split("inline: ")[1].Split('"')[1]);
        }

        await reader.FollowAsync(Machines, "Look at the cluster");
        await PushNginxAsync(hosts[0]);

        // The image of Node.js is large, and the registry would have to compress it.
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("docker import /node.tar node:24-alpine")));
        await reader.FollowAsync(Example, [.. Page.Steps(Page.Read(Example)).Select(step => step.Section).Except([PowerFailure])]);
        await hosts[1].CrashAsync();
        await reader.FollowAsync(Example, PowerFailure);

        await hosts[1].RestartAsync();
        await hosts[1].UntilAsync("/usr/bin/etcdctl set /after/reboot 1 && /opt/bin/fleetctl list-machines");
    }

    [Fact]
    public async Task The_workshop_and_the_forms_of_the_CoreOS_era_work_on_machines_from_the_Ignition_file()
    {
        Assert.SkipUnless(File.Exists(Ignition), "ignition is not installed");
        await using var network = await HostNetwork.StartAsync("172.17.8.254");
        using var reader = new Reader(network);
        var hosts = await BootAsync(network, reader, $"{Ignition}:/ignition-apply");
        await reader.FollowAsync(Machines, "Start with Ignition");

        // Ignition enables units by presets, which systemd applies at the first boot.
        await Task.WhenAll(hosts.Select(async host =>
        {
            await host.ShellAsync("curl -sfo /config.ign http://172.17.8.1:8000/config.ign && container=nspawn /ignition-apply /config.ign && systemctl preset provision");
            await host.RestartAsync();
        }));

        await reader.FollowAsync(Machines, "Look at the cluster");
        await PushNginxAsync(hosts[0]);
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
        string image = await PackImageAsync(network, "nginx");
        var hosts = await SetupTests.StartClusterAsync(network, $"{Published.Root}/examples:/examples", image);
        await Task.WhenAll(hosts.Select(host => host.ShellAsync($"systemctl start docker && {ImportNginx} {Nginx}")));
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

    /// <summary>Packs a program of this machine as an image, and returns the bind that shows it to a host as <c>/PROGRAM.tar</c>.</summary>
    private static async Task<string> PackImageAsync(HostNetwork network, string program)
    {
        var search = await Published.RunAsync("/bin/bash", ["-c", $"PATH=$PATH:/usr/sbin command -v {program}"]);
        Assert.SkipUnless(search.ExitCode == 0, $"{program} is not installed");
        string archive = network.Directory[$"{program}.tar"];
        await Published.ShellAsync($"{_files}/pack-image {program} >{archive}", TimeSpan.FromMinutes(3));
        return $"{archive}:/{program}.tar";
    }

    /// <summary>Leaves the image only in the mirror, so the units have to pull it.</summary>
    private static Task<string> PushNginxAsync(NspawnHost host)
    {
        const string Image = $"{Registry}/library/{Nginx}";
        return host.ShellAsync($"{ImportNginx} {Image} && docker push {Image} && docker rmi {Image}");
    }

    /// <summary>Prepares the workstation, and returns three new machines.</summary>
    private static async Task<NspawnHost[]> BootAsync(HostNetwork network, Reader reader, params string[] binds)
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        string release = await Published.Release;
        string key = network.Directory["key"];
        await Published.ShellAsync($"ssh-keygen -q -t ed25519 -N '' -C you -f {key}");
        binds = [.. binds, $"{_files}:/test", $"{key}:/key", "/bin/busybox:/usr/bin/busybox", await PackImageAsync(network, "nginx")];

        var laptop = await network.BootAsync(1, "laptop", [.. binds, $"{release}:/release", $"{Published.Root}/examples:/examples", $"{Published.Binary}:/usr/bin/coreutil"]);
        await laptop.ShellAsync("/test/like-workstation");
        await reader.FollowAsync(Machines, "Prepare");
        return await Task.WhenAll(Enumerable.Range(1, 3).Select(async number =>
        {
            var host = await network.BootAsync(100 + number, $"core-0{number}", binds);
            await host.ShellAsync($"/test/like-flatcar {Registry}");
            return host;
        }));
    }
}
