using System.Diagnostics;
using System.Globalization;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.SetupTests;

namespace Coreutil.FunctionalTests.Operation;

/// <summary>A worker without any option on three real hosts. The long run adds an outage of etcd, and the limit of time.</summary>
public sealed class CutOffHostTests(ITestOutputHelper output)
{
    // The worker ignores SIGTERM, so only the kill ends it in time. The hosts share one clock.
    private const string Deploy = """
        printf '%s\n' '#!/bin/sh' "trap '' TERM" 'while :; do date +%s%3N >>/run/ticks; sleep 0.2; done' >/root/tick
        printf '%s\n' '[Service]' 'ExecStart=/bin/sh ${FETCH_DIRECTORY}/tick' '[X-Fleet]' Fetch=./tick >/root/worker.service
        fleetctl deploy /root/worker.service
        """;

    private const string MainProcess = "systemctl show -P MainPID worker";

    [Theory]
    [Repetitions]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_single_worker_ends_on_a_host_that_is_cut_off_before_it_starts_on_another(bool isLong)
    {
        Repetition.LeaveToLongRun(when: isLong);
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootInstalledAsync(number)));
        await hosts[0].ShellAsync("coreutil setup");
        await JoinAsync(hosts[0], hosts[1..]);
        await hosts[0].ShellAsync(Deploy);
        await hosts[0].UntilAsync("fleetctl why worker | grep 'it is fenced'");
        var old = await FindRunningAsync(hosts);
        Assert.NotNull(old);
        var others = Array.FindAll(hosts, host => host != old);
        if (isLong)
        {
            await OutlastOutageAsync(old, others);
        }

        await old.ShellAsync("ip link set host0 down");
        var sinceCut = Stopwatch.StartNew();
        await others[0].UntilAsync($"fleetctl list-units | grep running | grep -vF /10.0.0.{Array.IndexOf(hosts, old) + 1}");
        output.WriteLine($"the worker runs again after {sinceCut.Elapsed}");
        Assert.True(!isLong || sinceCut.Elapsed.TotalSeconds <= 50, $"it has taken {sinceCut.Elapsed}");

        var next = await FindRunningAsync(others);
        long first = long.Parse(await next!.UntilAsync("head -n 1 /run/ticks | grep ."), CultureInfo.InvariantCulture);
        Assert.Equal("0\n", await old.ShellAsync(MainProcess));
        Assert.InRange(long.Parse(await old.ShellAsync("tail -n 1 /run/ticks"), CultureInfo.InvariantCulture), 0, first - 1);
    }

    private static async Task<NspawnHost?> FindRunningAsync(NspawnHost[] hosts)
    {
        string[] processes = await Task.WhenAll(hosts.Select(host => host.ShellAsync(MainProcess)));
        return hosts.Where((_, number) => processes[number] != "0\n").SingleOrDefault();
    }

    private static async Task OutlastOutageAsync(NspawnHost own, NspawnHost[] others)
    {
        string process = await own.ShellAsync(MainProcess);
        await Task.WhenAll(others.Select(host => host.ShellAsync("systemctl stop etcd")));
        Assert.Equal(process, await own.ShellAsync($"sleep 60; {MainProcess}"));
        await Task.WhenAll(others.Select(host => host.ShellAsync("systemctl start --no-block etcd")));
        await own.UntilAsync("[ $(fleetctl list-machines --no-legend | wc -l) = 3 ]");

        // An engine waits for longer within one agent_ttl of an outage.
        Assert.Equal(process, await own.ShellAsync($"sleep 30; {MainProcess}"));
    }
}
