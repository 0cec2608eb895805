using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.Fleet;

// The members of etcd in "fleetctl status" and on the web page, as docs/reference/states.md describes them.
public sealed class MemberStatusTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    // The members are m1, m2 and m3. The first two have a machine of their name, and the host of the third one never runs fleetd.
    [Fact]
    public async Task A_frozen_member_a_member_without_fleetd_and_the_failed_job_of_a_timer_are_shown()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await TestCluster.StartAsync(3, "--election-timeout", "1000");
        await using var first = await StartMachineAsync(cluster.Members[0]);
        await using var second = await StartMachineAsync(cluster.Members[1], "--leave-running=false");
        await UntilAsync(first, ["status"], "Machines: 2 up, 0 lost\n", "etcd: 3 of 3 members healthy\n");
        await cluster.UntilAsync(
            async () => JsonNode.Parse((await first.FleetctlAsync("status", "-o", "json")).Of("status"))!["etcd"]!["members"]!.AsArray()
                .Any(member => $"{member!["machine"]}" == "m2"),
            TimeSpan.FromMinutes(2),
            "m2 does not record its member");
        await browser.OpenAsync($"http://127.0.0.1:{first.Port}/");
        await browser.UntilAsync("#etcd", "etcd: 3 of 3 members healthy");

        await second.EndAsync("TERM");
        await cluster.Members[2].SignalAsync("STOP");

        string[] trouble = ["Machines: 1 up, 0 lost, 1 away\n", "etcd: 2 of 3 members healthy\n", "does not answer member"];
        await UntilAsync(first, ["status"], trouble);
        await UntilAsync(first, ["--driver=etcd", $"--endpoint={cluster.Members[1].ClientUrl}", "status"], trouble);
        await UntilAsync(first, ["list-machines", "--all", "--fields=machine,lastseen", "--no-legend"], "m1\tnow\nm2\taway\n");
        await browser.UntilAsync("#etcd", $"2 of 3 members healthy m3 at {new Uri(cluster.Members[2].PeerUrl).Host}, unhealthy");
        await browser.UntilAsync("#counts", "Machines up 1 Machines lost 0 Machines away 1");

        await File.WriteAllTextAsync(_directory["nightly.service"], "[Service]\nType=oneshot\nExecStart=/bin/false\n");
        await File.WriteAllTextAsync(_directory["nightly.timer"], "[Timer]\nOnActiveSec=1\nAccuracySec=1ms\n");
        (await first.FleetctlAsync("load", _directory["nightly.service"])).Of("load");
        (await first.FleetctlAsync("start", _directory["nightly.timer"])).Of("start");
        await UntilAsync(first, ["status"], "1 failed");
        await browser.UntilAsync("#units tbody tr", "nightly.service failed");
        await browser.UntilAsync("#timers tbody", "nightly.timer failed");
        await browser.PhotographAsync("overview-trouble.png");

        await cluster.Members[2].SignalAsync("CONT");
        await second.StartAsync("--leave-running=true");
        await UntilAsync(first, ["status"], "Machines: 2 up, 0 lost\n", "etcd: 3 of 3 members healthy\n");
        await browser.UntilAsync("#etcd", "etcd: 3 of 3 members healthy");
    }

    private static Task UntilAsync(FleetMachine machine, string[] arguments, params string[] parts) => machine.Process.UntilAsync(
        async () => (await machine.FleetctlAsync(arguments)).Output is var text && parts.All(text.Contains),
        TimeSpan.FromMinutes(2),
        $"{string.Join(' ', arguments)} lacks one of: {string.Join(" | ", parts)}");

    private async Task<FleetMachine> StartMachineAsync(ClusterMember member, params string[] arguments)
    {
        string[] slow = ["--agent-ttl=30s", "--engine-reconcile-interval=4", "--etcd-request-timeout=5"];
        var machine = new FleetMachine(_directory[member.Name], member.Name, member.ClientUrl, [.. slow, .. arguments])
        {
            HostName = Environment.IsPrivilegedProcess ? member.Name : null,
        };
        await machine.StartAsync();
        return machine;
    }
}
