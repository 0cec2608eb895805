using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/reference/ingress.md, "From a container", on a worker with Docker behind the ingress of a member.</summary>
public sealed class ContainerRouteTests
{
    private const string Units = """
        set -e
        mkdir /units; cd /units
        serve() {
          echo "[Service]
        ExecStart=/usr/bin/docker run --rm --name %p -p 8080 box sh -c '$2 >index.html && exec httpd -f -p 8080'
        ExecStop=/usr/bin/docker rm -f %p
        [X-Fleet]
        Port=8080
        Check=/" >$1.service
        }
        serve db 'echo data of @APP@'
        serve web 'wget -q -O- http://db:8080/'
        printf '%s\n' Connect=db:8080 Route=http://@APP@.test [Unit] After=db.service >>web.service
        fleetctl drain n1
        """;

    [Fact]
    public async Task The_containers_of_two_applications_use_the_same_name_and_port()
    {
        await using var network = await HostNetwork.StartAsync();

        // Docker chooses the machine's ports, which only a cluster with open ports allows.
        var (member, worker) = await DockerWorker.StartAsync(network, "--ingress --private-ports=false");
        var busy = await member.RunAsync("coreutil setup --ingress-ports 80,22", TimeSpan.FromMinutes(2));
        Assert.Matches("the ingress does not .*:22: Address already in use", busy.Error);
        await member.ShellAsync("coreutil setup --ingress-ports 80,443");
        await member.ShellAsync(Units);

        foreach (string app in (string[])["shop", "staging"])
        {
            await member.ShellAsync($"fleetctl deploy --wait 0s --app {app} /units");
            await member.UntilAsync($"curl -sf -H 'Host: {app}.test' 10.0.0.1 | grep -x 'data of {app}'");
        }

        await member.ShellAsync("fleetctl destroy --app staging");
        await worker.UntilAsync("test $(ip -o address show lo | grep -c 169.254) = 1");
        await worker.ShellAsync("ip address flush dev lo to 169.254.0.0/16");
        await member.UntilAsync("fleetctl exec --app shop web timeout 3 wget -q -O- http://db:8080/ | grep -x 'data of shop'");
    }
}
