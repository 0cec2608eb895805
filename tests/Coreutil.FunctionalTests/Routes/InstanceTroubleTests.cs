using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/reference/ingress.md, from "Checks" to "What deploy reports", on a worker behind a member's ingress.</summary>
public sealed class InstanceTroubleTests
{
    private const string Curl = "curl -s -H 'Host: a.test' -w ' %{http_code}'";
    private const string Firewall = "ipproto tcp dport 21000 to 10.0.0.2 prohibit";

    [Fact]
    public async Task A_container_learns_of_its_wrong_address_and_finishes_a_request_before_its_stop()
    {
        await using var network = await HostNetwork.StartAsync();

        // Docker chooses the machine's port, which only a cluster with open ports allows.
        var (member, worker) = await DockerWorker.StartAsync(network, "--ingress --private-ports=false");
        await worker.ShellAsync("""
            mkdir -p /www/cgi-bin; cd /www; touch index.html
            printf '#!/bin/sh\ntouch /www/begun; sleep 15; echo; printf done' >cgi-bin/slow; chmod +x cgi-bin/slow
            """);
        const string Container = "/usr/bin/docker run --rm --name web -p 8080 -v /www:/www box httpd -f -h /www -p";
        const string Stop = "ExecStop=/usr/bin/docker rm -f web";

        await WriteUnitAsync(member, $"{Container} 127.0.0.1:8080\n{Stop}", "Port=8080\nCheck=/");
        await member.ShellAsync("fleetctl drain n1 && fleetctl start /web.service");
        await member.UntilAsync("fleetctl why web | grep 'listens only on 127.0.0.1'");
        await WriteUnitAsync(member, $"{Container} 8080\n{Stop}", "Port=8080\nCheck=/");
        await member.ShellAsync("fleetctl deploy --wait 0s /web.service | grep 'is served by'");

        var slow = member.ShellAsync($"{Curl} 10.0.0.1/cgi-bin/slow");
        await worker.UntilAsync("test -e /www/begun");
        var restart = member.ShellAsync("fleetctl restart web");
        await member.UntilAsync("fleetctl status | grep 'no instance of web.service is healthy'");

        Assert.Equal(" 200", await member.ShellAsync($"{Curl} 10.0.0.1/"));
        Assert.Equal("done 200", await slow);
        await restart;
    }

    [Fact]
    public async Task An_instance_behind_a_firewall_is_named_and_a_frozen_one_gives_504()
    {
        await using var network = await HostNetwork.StartAsync();
        var (member, worker) = await DockerWorker.StartAsync(network, "--ingress");
        await WriteUnitAsync(member, "coreutil paas-monitor", "Port=21000\nCheck=/status");
        await member.ShellAsync($"fleetctl drain n1 && ip rule add {Firewall}");

        string deployed = await member.ShellAsync("! fleetctl deploy --wait 0s /web.service 2>&1");

        Assert.Contains("web.service cannot be reached at 10.0.0.2:21000 by the ingress on 10.0.0.1", deployed, StringComparison.Ordinal);
        Assert.DoesNotContain("is served by", deployed, StringComparison.Ordinal);
        await member.ShellAsync($"ip rule delete {Firewall}");
        await member.UntilAsync("fleetctl deploy /web.service | grep 'is served by'");

        await worker.ShellAsync("systemctl kill --signal STOP web");
        Assert.EndsWith(" 504", await member.ShellAsync($"{Curl} 10.0.0.1/status"), StringComparison.Ordinal);
        await worker.ShellAsync("systemctl kill --signal CONT web");
        await member.UntilAsync($"{Curl} -f 10.0.0.1/status");
    }

    private static Task WriteUnitAsync(NspawnHost host, string command, string settings) => File.WriteAllTextAsync(
        host.Inside("/web.service"), $"[Service]\nExecStart={command}\n[X-Fleet]\nRoute=http://a.test\n{settings}\n");
}
