using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Store;

/// <summary>Vendure with its worker, queue and uploads: docs/reference/failover.md, "A whole stack".</summary>
public sealed class StoreTests
{
    /// <summary>Each way must work again after these seconds. The surviving instances run already, so no start is added.</summary>
    private const int LongestOutage = 50;

    private static readonly (string Name, Func<FaultyHost, Task<Undo>> Begin)[] _faults =
    [
        ("power", host => host.CutPowerAsync()),
        ("private link", host => host.CutPrivateLinkAsync()),
        ("disk", host => host.HangDiskAsync()),
    ];

    [Fact]
    public async Task A_whole_stack_moves_in_goes_back_in_time_and_survives_each_machine()
    {
        SkipUnlessSoaking("store");
        await using var store = await StoreSite.CreateAsync();
        await store.PrepareAsync();

        await store.FollowAsync(StoreSite.MoveIn);
        await store.Site.Laptop.TypeAsync("cd uploads; curl -sf https://store.example.com/assets/$(echo source/*/*) | cmp source/*/*");
        await store.FollowAsync(StoreSite.Maintenance);
        await store.Site.Laptop.TypeAsync("fleetctl destroy --app wiki; fleetctl destroy --app kiosk");
        await AssertRedisIsPrivateAsync(store);
        await store.StartVisitorAsync();

        await GoBackAsync(store);
        await FailEachMachineAsync(store);
    }

    private static async Task AssertRedisIsPrivateAsync(StoreSite store)
    {
        foreach (int port in (int[])[6380, 26380, 8010])
        {
            string connect = $"timeout 2 bash -c '</dev/tcp/10.0.0.1/{port}'";
            await store.Site[2].ShellAsync(connect);
            await store.Site.Outside.ShellAsync($"! {connect}");
        }
    }

    private static async Task GoBackAsync(StoreSite store)
    {
        await store.Site.AwaitArchiveAsync();
        string before = (await store.Site.First.ShellAsync("sleep 2; date -u +%FT%TZ; sleep 2")).Trim();
        string first = store.Read("visit")[0].Id;
        await store.Site.SqlAsync("DELETE FROM tag");

        double begun = Now;
        await store.Site.Laptop.TypeAsync($"examples/postgres/recover.sh --replace pg {before}");
        double ended = Now;
        await store.SettleAsync();

        // The switch is the longest pause of the visitor.
        double[] times = [.. store.Read("visit").Select(one => one.Time).Where(time => time > begun).Order()];
        var (closed, opened) = times.Zip(times.Skip(1)).MaxBy(pause => pause.Second - pause.First);
        Assert.Equal("1", await store.Site.SqlAsync($"SELECT count(*) FROM tag WHERE value = '{first}'"));
        Assert.Empty(await store.FindLostAsync("visit", since: closed));
        Report($"going back took {ended - begun:0} s, writes paused for {opened - closed:0} s, and the site has each later one");
    }

    /// <summary>The primary of Redis fails first, so that each fault meets it.</summary>
    private static async Task FailEachMachineAsync(StoreSite store)
    {
        double begun = Now;
        List<double> outages = [];
        foreach (var (name, begin) in _faults)
        {
            int first = await store.FindRedisAsync();
            foreach (int victim in store.Site.Members.OrderBy(number => number != first))
            {
                outages.Add(await FailAsync(store, victim, name, begin));
            }
        }

        Assert.Empty(await store.FindLostAsync("visit", begun));
        await store.Site.Outside.TypeAsync("""
            cut -d' ' -f2 upload | sed 's/^/url = /' | curl --cacert authorities.pem -sS --fail --fail-early -K - >/dev/null
            """);
        Assert.InRange(outages.Max(), 0, LongestOutage);
    }

    /// <summary>Returns the seconds after which no way has failed any more.</summary>
    private static async Task<double> FailAsync(StoreSite store, int victim, string name, Func<FaultyHost, Task<Undo>> begin)
    {
        var site = store.Site;
        (string Role, int Holder)[] roles =
        [
            ("Redis", await store.FindRedisAsync()),
            ("PostgreSQL", await site.FindAsync("primary")),
            ("address", await site.FindAsync("address")),
        ];
        double begun = Now;

        var undo = await begin(site.Faults[victim]);
        await Task.Delay(TimeSpan.FromSeconds(LongestOutage + 5), TestContext.Current.CancellationToken);
        await store.AwaitEachWayAsync();
        double[] outages = Array.ConvertAll(StoreSite.Ways, way => store.MeasureOutage(way, begun));
        await undo();
        await store.SettleAsync();

        var lost = await store.FindLostAsync("number", begun - 2);
        double span = lost is [] ? 0 : lost.Max(one => one.Time) - lost.Min(one => one.Time);
        string held = string.Join(", ", roles.Where(one => one.Holder == victim).Select(one => one.Role));
        string times = string.Join(", ", StoreSite.Ways.Zip(outages, (way, seconds) => $"{way} {seconds} s"));
        Report($"{name} of n{victim} ({held}): {times}; Redis has lost {lost.Length} writes within {span:0.0} s");
        Assert.InRange(span, 0, 5);
        return outages.Max();
    }
}
