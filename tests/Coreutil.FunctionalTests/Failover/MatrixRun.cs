using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>
/// Causes one fault on a deployed site, and watches it from outside. The faulty machine has a web instance. Unless a role of the database
/// is named, it has the standby that no commit waits for, so that the database does not decide the result.
/// </summary>
internal sealed class MatrixRun(FailoverSite site, Pager pager)
{
    /// <summary>Visits count as recovered when none has failed for this many seconds. It includes their timeout of five.</summary>
    private const double Calm = 15;

    /// <summary>The longest fault in seconds. It exceeds the goals, so that the result tells late from never.</summary>
    private const double Patience = 180;

    private static readonly string[] _movableRoles = ["engine", "etcd", "address"];

    /// <param name="roles">
    /// The faulty machine gets those of address, etcd and engine that are named, and loses the others. With primary or sync it gets all.
    /// </param>
    public async Task<MatrixResult> MeasureAsync(MatrixFault fault, params string[] roles)
    {
        var (victim, witness) = await ArrangeAsync(roles);
        var partner = site.Faults[await site.FindAsync(roles is ["primary"] ? "sync" : "primary")];
        await Pager.ConnectAsync(witness);

        double begun = Now;
        Undo undo = await fault.Cause(site.Faults[victim], partner);
        while (Now < begun + Patience && !IsOver())
        {
            await Task.Delay(500);
        }

        bool hasRecovered = IsCalm(begun);
        double[] failed = site.ReadFailedVisits(begun);
        double? pause = hasRecovered ? await site.MeasurePauseAsync(begun) : null;
        PagedAlert[] alerts = [.. pager.Read(begun).Select(alert => alert with { Time = alert.Time - begun })];
        Report($"{fault.Name} on n{victim} at {DateTimeOffset.UnixEpoch.AddSeconds(begun):T}, for {Now - begun:0} s");
        Array.ForEach(alerts, alert => Report($"after {alert.Time:0} s: {alert.Text}"));
        await PrintStatusAsync(witness);

        double ended = Now;
        await undo();
        double? healing = await AwaitHealingAsync(witness) - ended;
        return new(fault, roles)
        {
            Recovery = hasRecovered ? failed.DefaultIfEmpty(begun).Max() - begun : null,
            FailedVisits = failed.Length,
            Pause = pause,
            Alert = Array.Find(alerts, alert => fault.IsToldBy(alert.Text, victim)),
            FalseAlerts = [.. alerts.Select(alert => alert.Text).Where(text => MatrixFault.BlamesOther(text, victim))],
            FailedVisitsAtReturn = site.ReadFailedVisits(ended).Length,
            Healing = healing,
        };

        // The fault outlasts the goal for visits, because its harm may begin late.
        bool IsOver() => Now > begun + MatrixResult.VisitsGoal + Calm
            && IsCalm(begun)
            && pager.Read(begun).Any(alert => fault.IsToldBy(alert.Text, victim));
    }

    private static async Task PrintStatusAsync(NspawnHost member)
    {
        var status = await member.RunAsync("timeout 20 fleetctl status 2>&1");
        TestContext.Current.TestOutputHelper!.WriteLine(status.Output);
    }

    private bool IsCalm(double since) => site.ReadFailedVisits(Math.Max(since, Now - Calm)).Length == 0 && site.LastRow > Now - Calm;

    /// <summary>Returns the machine for the fault, and that of a standby, which gets the other roles.</summary>
    private async Task<(int Victim, NspawnHost Witness)> ArrangeAsync(string[] named)
    {
        string databaseRole = named is ["primary" or "sync"] ? named[0] : "async";
        string[] roles = databaseRole == "async" ? named : _movableRoles;

        // An earlier fault may have moved the web instance away.
        await site.First.TypeAsync("fleetctl rebalance");
        int victim = await site.FindAsync(databaseRole);
        int witness = await site.FindAsync(databaseRole == "async" ? "sync" : "async");
        foreach (string role in _movableRoles)
        {
            if (roles.Contains(role) || await site.FindAsync(role) == victim)
            {
                await site.MoveAsync(role, roles.Contains(role) ? victim : witness);
            }
        }

        await site.SettleAsync();
        await site.First.UntilAsync($@"fleetctl list-units | tee /dev/stderr | grep 'web@.*/10\.0\.0\.{victim}\s.*running'");
        foreach (string role in _movableRoles.Append(databaseRole))
        {
            bool isWanted = role == databaseRole || roles.Contains(role);
            Assert.True(isWanted == (await site.FindAsync(role) == victim), $"the role {role} has moved before the fault on n{victim}");
        }

        return (victim, site[witness]);
    }

    /// <summary>Returns when the site was whole and had no alert, or null if the alerts stay. A broken site ends the test.</summary>
    private async Task<double?> AwaitHealingAsync(NspawnHost witness)
    {
        const string AwaitNoAlert = "until fleetctl alerts >/dev/null; do [ $SECONDS -lt 180 ] || exit 1; sleep 1; done";
        await site.SettleAsync();
        if ((await witness.RunAsync(AwaitNoAlert, TimeSpan.FromMinutes(4))).ExitCode == 0)
        {
            return Now;
        }

        await PrintStatusAsync(witness);
        return null;
    }
}
