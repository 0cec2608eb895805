using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Follows the examples with real Vagrant. It runs on a test host, whose Docker takes the place of VirtualBox.</summary>
public sealed class VagrantTests
{
    private const string Machines = "examples/vagrant/README.md";

    [Fact]
    public async Task The_web_application_works_and_a_lost_machine_comes_back()
    {
        await using var network = await StartNetworkAsync();
        await BootLaptopAsync(network, await Workstation.PackImageAsync(network, "node"));
        using var reader = new Reader(network);
        await reader.FollowAsync(Machines, "Prepare");
        await StartClusterAsync(reader);

        // The image of Node.js is large, and the registry would have to compress it.
        foreach (string machine in (string[])["core-01", "core-02", "core-03"])
        {
            await reader.RunAsync("core", machine, "docker import /node.tar node:26-alpine");
        }

        await reader.FollowAsync("examples/web-app/README.md");

        await reader.RunAsync("you", "laptop", "vagrant provision");
        await reader.RunAsync("you", "laptop", "vagrant ssh core-02 -c '/usr/bin/etcdctl set /after/reboot 1 && ssh-add -l'");
    }

    [Fact]
    public async Task Vagrant_fails_without_a_cluster_and_the_workshop_and_the_old_forms_work_with_a_new_token()
    {
        await using var network = await StartNetworkAsync();
        await BootLaptopAsync(network);
        using var reader = new Reader(network);
        await reader.FollowAsync(Machines, "Prepare");

        // The discovery service does not run yet.
        await reader.RunAsync("you", "laptop", "./prepare.sh ../../out/release http://172.17.8.1:8087/unreachable");
        for (int attempt = 1; attempt <= 2; attempt++)
        {
            string output = await reader.RunAsync("you", "laptop", "vagrant up", exitCode: 1);
            Assert.Matches(@"(?s)the cluster has 0 of 3 machines.*172\.17\.8\.1:8087.*vagrant destroy --force", output);
        }

        await reader.RunAsync("you", "laptop", "vagrant destroy --force");
        await reader.FollowAsync(Machines, "Use a discovery token");
        await StartClusterAsync(reader);
        await reader.FollowAsync("examples/workshop/README.md");
        await reader.FollowAsync("tests/Coreutil.FunctionalTests/Documents/Forms/commands.md");
        await reader.FollowAsync("tests/Coreutil.FunctionalTests/Documents/Forms/vagrant.md");
    }

    private static Task<HostNetwork> StartNetworkAsync()
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_VAGRANT") is null, "./build.sh vagrant runs this test");
        return HostNetwork.StartAsync(root: $"{CacheDirectory.Of("bookworm-vagrant")}:{NspawnHost.Root}");
    }

    private static async Task BootLaptopAsync(HostNetwork network, params string[] images)
    {
        const string AddBox = "/test/Box/add /debian";
        string[] binds = [.. await Workstation.SharedFilesAsync(network), .. images, $"{NspawnHost.Root}:/debian"];
        var laptop = await Workstation.BootAsync(network, binds);
        (await laptop.RunAsync(AddBox, TimeSpan.FromMinutes(10))).Of(AddBox);
    }

    private static async Task StartClusterAsync(Reader reader)
    {
        await reader.FollowAsync(Machines, "Start with Vagrant", "Look at the cluster");
        await reader.RunAsync("core", "core-01", Workstation.PushNginx);
    }
}
