using Coreutil.FunctionalTests.Backups;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

public sealed class SilentPrimaryTests
{
    [Fact]
    public async Task Clients_find_a_new_primary_whose_fleetd_is_down_and_a_message_tells_of_the_change()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await using var pager = await Pager.StartAsync(site.Network, site.First);
        foreach (string addressHolder in (string[])["async", "sync"])
        {
            int primary = await site.FindAsync("primary");
            int next = await site.FindAsync("sync");
            await site.MoveAsync("address", await site.FindAsync(addressHolder));
            await Pager.ConnectAsync(site[next]);
            await site[next].ShellAsync("systemctl stop fleet");

            double begun = Now;
            var boot = await site.Faults[primary].CutPowerAsync();
            double pause = await site.MeasurePauseAsync(begun);
            Report($"the next primary has no fleetd, and the {addressHolder} standby has the address: {pause:0.0} s");
            Assert.InRange(pause, 0, MatrixResult.VisitsGoal);

            await site[next].ShellAsync("systemctl start fleet");
            while (!pager.Read(begun).Any(alert => alert.Text.StartsWith("FleetPrimaryChanged: ", StringComparison.Ordinal)))
            {
                Assert.True(Now < begun + MatrixResult.AlertGoal, "no message tells of the new primary");
                await Task.Delay(500);
            }

            await boot();
            await site.SettleAsync();
            await site.First.TypeAsync("fleetctl rebalance");
        }

        await site.AssertNoRowIsLostAsync();
    }
}
