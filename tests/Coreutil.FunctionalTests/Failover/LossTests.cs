using System.Globalization;
using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>Measures the pauses of a client that writes rows. Timers set these times, so they hardly depend on the computer.</summary>
public sealed class LossTests
{
    private const string StartHaproxy = """
        printf '%s\n' 'listen db' 'bind 127.0.0.1:5000' 'timeout connect 1s' 'timeout client 1m' 'timeout server 1m' \
            'option httpchk GET /primary' 'default-server check port 8008 inter 1s fall 2 rise 1 on-marked-down shutdown-sessions' \
            'server n1 10.0.0.1:5433' 'server n2 10.0.0.2:5433' 'server n3 10.0.0.3:5433' >/etc/haproxy/haproxy.cfg
        systemctl enable --now haproxy
        sync --file-system /etc
        """;

    private static readonly string[] _roles = ["primary", "sync", "address", "primary", "engine", "etcd", "async"];

    [Fact]
    public Task Writes_resume_by_themselves_after_a_power_cut_of_each_role() => LoseInTurnAsync("power cut", rounds: 20);

    [Fact]
    public Task Writes_resume_by_themselves_after_a_pulled_cable_of_each_role() => LoseInTurnAsync("pulled cable", rounds: 10);

    private static async Task LoseInTurnAsync(string loss, int rounds)
    {
        SkipUnlessSoaking("outages");
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await Task.WhenAll(site.Members.Select(number => site[number].ShellAsync(StartHaproxy)));

        // Each machine must have the port of Connect=, wherever the web instances are.
        await site.First.ShellAsync("""
            printf '%s\n' '[Service]' 'ExecStart=/bin/sleep infinity' '[X-Fleet]' Global=true Connect=pg-db:15433 >/root/probe.service
            fleetctl start /root/probe.service
            """);

        List<Round> results = [];
        for (int round = 0; round < rounds; round++)
        {
            results.Add(await LoseAsync(site, _roles[round % _roles.Length], isCable: loss == "pulled cable"));
            Report($"{loss} {round + 1}: {results[^1]}");
        }

        await site.AssertNoRowIsLostAsync();
        Assert.All(results, round => Assert.InRange(Math.Max(round.Pause, round.PauseAtReturn), 0, 45));
        Assert.InRange(results.Select(round => round.Pause).Order().ElementAt(rounds / 2), 0, 30);
        Assert.InRange(results.Max(round => round.BehindHaproxy)!.Value, double.MinValue, 2);
    }

    internal static async Task<Round> LoseAsync(FailoverSite site, string role, bool isCable)
    {
        int victim = await site.FindAsync(role);
        bool isPrimary = victim == await site.FindAsync("primary");
        string forecast = $"{(await site.ForecastAsync(victim))?["recovery"]}";
        Assert.Equal(isPrimary ? "Promotion" : "Standby", forecast);
        int timeline = await site.ReadTimelineAsync();

        double begun = Now;
        var undo = isCable ? await CutBothLinksAsync(site.Faults[victim]) : await site.Faults[victim].CutPowerAsync();
        var witness = site[site.Members.First(number => number != victim)];
        double[] followed = isPrimary ? await Task.WhenAll(AwaitPrimaryAsync(15433), AwaitPrimaryAsync(5000)) : [];

        // The machine stays away until the engine has moved its units, because that could disturb the site once more.
        await witness.UntilAsync("fleetctl status | grep '1 lost'");
        await witness.UntilAsync($"[ $(fleetctl list-units | grep -c 'web@.*/10.0.0.[^{victim}].*running') = 3 ]");
        double pause = await site.MeasurePauseAsync(begun);
        if (isCable && isPrimary)
        {
            // Patroni steps down after up to three timeouts of etcd, which can be later than the promotion.
            const string Ask = "PGPASSWORD=probe PGCONNECT_TIMEOUT=2 psql -At -U probe -d app -c 'SELECT pg_is_in_recovery()'";
            await site[victim].UntilAsync($"{Ask} -h 10.0.0.{victim} -p 5433 | grep -x t");
            var local = await site[victim].RunAsync($"sleep 3; {Ask} -h localhost -p 15433");
            Assert.True(local.ExitCode != 0, "the machine that is cut off leads its clients to its own standby");
        }

        double returned = Now;
        await undo();
        await site.SettleAsync();
        Assert.Equal(timeline + (isPrimary ? 1 : 0), await site.ReadTimelineAsync());
        double? lag = isPrimary ? Math.Round(followed[0] - followed[1], 1) : null;
        return new(role, forecast, Math.Round(pause, 1), Math.Round(await site.MeasurePauseAsync(returned), 1), lag);

        async Task<double> AwaitPrimaryAsync(int port) => double.Parse(
            await witness.ShellAsync($"{Script("await-primary")} {port} 10.0.0.{victim} | head -n 1"), CultureInfo.InvariantCulture);
    }

    private static async Task<Undo> CutBothLinksAsync(FaultyHost host)
    {
        Undo[] links = await Task.WhenAll(host.CutPrivateLinkAsync(), host.CutPublicLinkAsync());
        return () => Task.WhenAll(links.Select(undo => undo()));
    }

    internal sealed record Round(string Role, string Forecast, double Pause, double PauseAtReturn, double? BehindHaproxy);
}
