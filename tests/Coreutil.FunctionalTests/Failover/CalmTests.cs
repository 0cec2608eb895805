using System.Globalization;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>The counterpart of <see cref="MatrixTests"/>: a slow machine is not a broken one.</summary>
public sealed class CalmTests
{
    [Fact]
    public async Task Twenty_busy_processes_cause_no_restart_move_or_alert()
    {
        SkipUnlessSoaking("calm");
        int minutes = int.Parse(Environment.GetEnvironmentVariable("COREUTIL_CALM_MINUTES") ?? "20", CultureInfo.InvariantCulture);
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await using var pager = await Pager.StartAsync(site.Network, site.First);
        await Pager.ConnectAsync(site.First);
        string[] before = await ListRunsAsync(site);
        int address = await site.FindAsync("address");

        // Each gets its own session, because the scheduler may give a whole session only one share (sched(7), "The autogroup feature").
        double begun = Now;
        string busy = $"for _ in $(seq 20); do setsid --wait timeout {minutes}m sh -c 'while :; do :; done' & done; wait";
        await Published.ShellAsync(busy, TimeSpan.FromMinutes(minutes + 1));
        Report($"{site.ReadFailedVisits(begun).Length} visits have failed in {minutes} busy minutes");

        Assert.Empty(pager.Read(begun));
        await site.First.ShellAsync("fleetctl alerts");
        Assert.Equal(before, await ListRunsAsync(site));

        // The address could have left and returned.
        string moves = $"journalctl -u address-keepalived --since @{(long)begun} | grep 'Entering .* STATE'";
        Assert.Equal("", (await site[address].RunAsync(moves)).Output);
    }

    /// <summary>Returns the services of each member, with the ID that each start renews.</summary>
    private static Task<string[]> ListRunsAsync(FailoverSite site)
    {
        const string List = "systemctl show -p Id,InvocationID fleet etcd address-keepalived 'fleet-*' 'feeds-web@*' 'pg-db@*' | sort";
        return Task.WhenAll(site.Members.Select(number => site[number].ShellAsync(List)));
    }
}
