using Coreutil.FunctionalTests.Backups;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

public sealed class SingleDatabaseTests
{
    [Fact]
    public async Task The_forecast_for_a_single_database_comes_true_on_each_machine()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.SaveProgramOf07Async();
        await site.First.TypeAsync("""
            mkdir pg && sed '/X-Fleet/a Backup=vault' examples/shop/db.service >pg/db.service
            echo 'host all all samenet trust' >pg/pg_hba.conf
            fleetctl deploy --app pg --set DB_PORT=5433 pg
            fleetctl exec pg-db psql -h localhost -p 5433 -c 'CREATE ROLE app LOGIN' -c 'CREATE DATABASE app OWNER app'
            echo -n unused | fleetctl secret set pg-password
            """);
        await site.Laptop.TypeAsync($"{SiteLaptop.UnpackRecipes}; sed -i s/Instances=3/Instances=1/ feeds/web@.service");
        await site.FollowAsync("Keep the address");
        await site.First.TypeAsync("fleetctl data backup pg-db; fleetctl status --failover");
        await site.First.FailsAsync("fleetctl reboot --all", $"Note: {Url} is down while");

        const string Visit = $"curl -skfm 1 --connect-to ::{Address}: {Url}/healthcheck";
        List<string> forecasts = [];
        foreach (int number in site.Members)
        {
            var outage = (await site.ForecastAsync(number) ?? await site.ForecastAsync(number, "ingress"))!;
            double begun = Now;
            var boot = await site.Faults[number].CutPowerAsync();
            await site.Outside.ShellAsync($"until {Visit} || [ $SECONDS -gt 70 ]; do sleep 0.2; done");
            Report($"n{number}, {outage["duration"]}: down for {Now - begun:0.0} s");
            forecasts.Add($"{outage["recovery"]}");
            Assert.Equal(forecasts[^1], (Now - begun) switch { < 10 => "Address", < 60 => "Move", _ => "Machine" });
            Assert.Equal(forecasts[^1] == "Machine", outage["lastBackup"] is not null);
            await boot();
            await site.First.UntilAsync($"{Visit} && [ $(fleetctl status | grep -cE 'serving$|3 of 3 members') = 4 ] && sleep 5");
        }

        Assert.Contains("Machine", forecasts);
    }
}
