using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Operation;

/// <summary>Both choices of docs/reference/faults.md, "Disks that go back in time", on machines of <c>coreutil setup</c>.</summary>
public sealed class DivergenceTests
{
    private const string Stop = "systemctl stop fleet etcd";
    private const string Start = "systemctl start --no-block etcd fleet";
    private const string Member = "/var/lib/etcd/member";

    [Theory]
    [InlineData("coreutil setup restore --force", "/forgotten\n")]
    [InlineData($"mv {Member} /root/aside && systemctl start etcd", "/newer\n")]
    [Lengthy]
    public async Task The_advice_of_a_diverged_member_leads_to_one_truth(string choice, string keys)
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootInstalledAsync(number)));
        var (ahead, others) = (hosts[0], hosts[1..]);
        await ahead.ShellAsync("coreutil setup");
        await SetupTests.JoinAsync(ahead, others);
        await RunOnEachAsync(others, $"{Stop} && cp -a {Member} /root/image && {Start}");
        await ahead.UntilAsync("coreutil etcdctl set /forgotten 1");
        await RunOnEachAsync(hosts, Stop);
        await RunOnEachAsync(others, $"rm -r {Member} && mv /root/image {Member} && {Start}");
        await others[0].UntilAsync("coreutil etcdctl set /newer 1");

        await ahead.ShellAsync(Start);
        string advice = await ahead.UntilAsync("curl -s 127.0.0.1:2379/v2/keys/ | grep 'Shut it down first'");
        Assert.Matches($"coreutil setup restore --force.*move {Member} aside, and start it", advice);
        await ahead.ShellAsync($"systemctl stop etcd && {choice}");

        Assert.Equal(keys, await ahead.UntilAsync("coreutil etcdctl ls --quorum /"));
        await ahead.UntilAsync("systemctl is-active fleet && coreutil fleetctl list-machines | grep 10.0.0.1");
    }

    private static Task<string[]> RunOnEachAsync(NspawnHost[] hosts, string command) =>
        Task.WhenAll(hosts.Select(host => host.ShellAsync(command)));
}
