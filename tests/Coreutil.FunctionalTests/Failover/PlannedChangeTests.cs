using Coreutil.FunctionalTests.Backups;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

public sealed class PlannedChangeTests
{
    [Fact]
    public async Task Planned_changes_move_the_primary_once_and_the_address_moves_in_five_seconds()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();

        const string Edit = "echo '    work_mem: 8MB' >>examples/postgres/patroni/patroni.yml";
        await ChangeAsync(site, "deployment", () => site.Laptop.TypeAsync($"{Edit}; {Deploy} --app pg"));
        Assert.Equal("8MB", await site.SqlAsync("SHOW work_mem"));
        await ChangeAsync(site, "reboot --all", () => RebootAllAsync(site, killsEngines: false));

        await site.MoveAsync("address", await site.FindAsync("async"));
        var round = await LossTests.LoseAsync(site, "address", isCable: false);
        Report($"only the address: {round}");
        Assert.InRange(round.Pause, 0, 5);

        await ChangeAsync(site, "reboot --all with killed engines", () => RebootAllAsync(site, killsEngines: true));
        await site.AssertNoRowIsLostAsync();
    }

    private static async Task ChangeAsync(FailoverSite site, string title, Func<Task> change)
    {
        var (timeline, begun) = (await site.ReadTimelineAsync(), Now);
        await change();
        await site.SettleAsync();
        var (pause, promotions) = (await site.MeasurePauseAsync(begun), await site.ReadTimelineAsync() - timeline);
        Report($"{title}: {promotions} promotion, longest pause {pause:0.0} s, in {Now - begun:0} s");
        Assert.Equal(1, promotions);
        Assert.InRange(pause, 0, 10);
    }

    /// <summary>A step is each new value of the operation's record, or of the stage in a drain.</summary>
    private static async Task RebootAllAsync(FailoverSite site, bool killsEngines)
    {
        const string ReadStep = "curl -sfm 1 '127.0.0.1:2379/v2/keys/_coreos.com/fleet?recursive=true' | tr -d '\\\\' "
            + """| grep -oE '"stage":"(Draining|Ordered|Away)"|"action":"(reboot|recover)"|"phase":"Running","finished"' | sort""";
        const string Kill = "etcdctl get /_coreos.com/fleet/lease/engine-leader | grep -f /etc/machine-id && systemctl kill -s KILL fleet";
        int[] before = [.. site.Members.Select(number => site[number].Boots)];
        await site.First.TypeAsync("fleetctl reboot --all --no-block");
        var (seen, kills) = ("", 0);
        for (double end = Now + 900; seen.Length == 0 || seen.Contains("Running", StringComparison.Ordinal); await Task.Delay(300))
        {
            Assert.True(Now < end, $"the reboot has not ended: {seen}");
            var members = await Task.WhenAll(site.Members.Select(number => site[number].RunInNetworkAsync("ss -ltn | grep :2380")));
            int[] up = [.. site.Members.Where((_, index) => members[index].ExitCode == 0)];
            Assert.InRange(up.Length, 2, 3);
            if ((await site[up[0]].RunInNetworkAsync(ReadStep)).Output is { Length: > 0 } step && step != seen)
            {
                seen = step;
                var outcomes = await Task.WhenAll(up.Where(_ => killsEngines).Select(number => site[number].RunAsync(Kill)));
                kills += outcomes.Count(outcome => outcome.ExitCode == 0);
            }
        }

        Report($"{kills} engines killed");
        await site.First.UntilAsync("fleetctl status | tee /dev/stderr | grep -x 'Reboot: done'");
        Assert.Equal(before.Select(boots => boots + 1), site.Members.Select(number => site[number].Boots));
        Assert.Equal("3\n", await site.First.ShellAsync("fleetctl list-units | awk '/web@/ { print $2 }' | sort -u | wc -l"));
    }
}
