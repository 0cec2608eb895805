using Coreutil.FunctionalTests.Fleet.Apps;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>Secrets, jobs, timers and repair with each real unit manager and store (docs/reference/unit-settings.md).</summary>
/// <param name="store">The store of machines with unitd. Null: hosts with systemd.</param>
public abstract class ApplicationTests(StoreKind? store)
{
    /// <summary>The parts share one fleet, because its start takes longer than most of them.</summary>
    [Fact]
    [Repetitions]
    public async Task An_application_runs_without_handwork()
    {
        Repetition.LeaveToLongRun(when: store is not null);
        await using var site = await ApplicationSite.StartAsync(store);

        await RunReturnsTheOutputAndTheExitCodeAsync(site);
        await RunLosesNoOutputAsync(site);
        await ASkippedRunIsReportedAsync(site);
        await AnInterruptStopsARunAsync(site);
        await ARunEndsAtItsLimitAsync(site);
        await TheLastAttemptOfAJobIsItsResultAsync(site);
        await TheLargestSecretArrivesByteForByteAsync(site);
        await ANewValueIsADeploymentWithAWayBackAsync(site);
        await OnlyARestartRepeatsAJobAsync(site);
        await AFailingCheckRestartsItsUnitAsync(site);
        await ATimerWithClaimsReportsItsResultAsync(site);
        await APersistentTimerCatchesUpOnceAsync(site);
        await AppSteps.ValuesAndSecretsArriveUnchangedAsync(site);
        await AppSteps.AFailedDeploymentShowsItsCauseAsync(site);
    }

    private static async Task RunReturnsTheOutputAndTheExitCodeAsync(ApplicationSite site)
    {
        await site.WriteAsync("answer.service", "[Service]\nExecStart=/bin/sh -c 'echo %p; sleep 1; echo two: 2 >&2; exit 42'");

        var outcome = await site.TryAsync("fleetctl run answer.service");

        Assert.Equal((42, "answer\ntwo: 2\n"), (outcome.ExitCode, outcome.Output));
        Assert.Equal("", await site.RunAsync("fleetctl list-unit-files --no-legend"));
    }

    /// <summary>The lines exceed the default rate limit of both managers, and unitd's default journal.</summary>
    private static async Task RunLosesNoOutputAsync(ApplicationSite site)
    {
        // It is one command, because journald reads each command from its own socket, and may mix their lines.
        await site.WriteAsync("much.service", """
            [Service]
            ExecStart=/bin/sh -c 'seq -f %%0100g 60000; printf "a\tb\rc\n%%060000d\n" 1'
            """);

        string expected = await site.RunAsync(@"{ seq -f %0100g 60000; printf 'a\tb\rc\n%060000d\n' 1; } | cksum");

        Assert.Equal(expected, await site.RunAsync("fleetctl run much.service >much.out && cksum <much.out"));
    }

    private static async Task ASkippedRunIsReportedAsync(ApplicationSite site)
    {
        foreach (var (condition, once) in new[] { ("ExecCondition=/bin/false", "true"), ("[Unit]\nConditionPathExists=/none", "false") })
        {
            await site.WriteAsync("unmet.service", $"[Service]\nExecStart=/bin/true\n{condition}");
            await site.WriteAsync("unmet.timer", $"[Timer]\nOnActiveSec=1s\nAccuracySec=1us\n[X-Fleet]\nOnce={once}");

            Assert.Contains("was skipped: ", await site.RunAsync("fleetctl run unmet.service 2>&1"), StringComparison.Ordinal);

            await site.RunAsync("fleetctl deploy --wait 0s unmet.service unmet.timer");
            await site.UntilAsync("fleetctl list-timers --no-legend --fields result | grep skipped");
            await site.RunAsync("fleetctl destroy unmet.timer unmet.service");
            await site.UntilAsync("test -z \"$(fleetctl list-units --no-legend)\"");
        }
    }

    private static async Task AnInterruptStopsARunAsync(ApplicationSite site)
    {
        await site.WriteAsync("endless.service", "[Service]\nExecStart=/bin/sh -c 'echo begun; exec sleep 1000'");

        var outcome = await site.TryAsync("""
            env --default-signal=INT fleetctl run endless.service >endless.out &
            until grep -qs begun endless.out; do sleep 0.1; done
            kill -INT $!
            wait $!
            """);

        Assert.Equal(130, outcome.ExitCode);
        await site.UntilAsync("test -z \"$(fleetctl list-units --no-legend)\"");
    }

    private static async Task ARunEndsAtItsLimitAsync(ApplicationSite site)
    {
        await site.WriteAsync("endless.service", "[Service]\nExecStart=/bin/sleep infinity\nRuntimeMaxSec=1");

        var outcome = await site.TryAsync("fleetctl run endless.service");

        Assert.Equal(143, outcome.ExitCode);
    }

    private static async Task TheLastAttemptOfAJobIsItsResultAsync(ApplicationSite site)
    {
        await site.WriteAsync("retry.service", """
            [Service]
            RuntimeDirectory=%N
            RuntimeDirectoryPreserve=restart
            Restart=on-failure
            ExecStart=/bin/sh -c 'cd $RUNTIME_DIRECTORY; test -e tried && echo second || { touch tried; exit 1; }'
            """);

        Assert.Equal("second\n", await site.RunAsync("fleetctl run retry.service"));
    }

    private static async Task TheLargestSecretArrivesByteForByteAsync(ApplicationSite site)
    {
        await site.WriteAsync(
            "sum.service",
            "[Service]\nUser=nobody\nExecStart=/usr/bin/sha256sum $CREDENTIALS_DIRECTORY/blob\n[X-Fleet]\nCredential=blob");
        var missing = await site.TryAsync("fleetctl run sum.service");
        string sum = await site.RunAsync("head -c 1048576 /dev/urandom >blob; fleetctl secret set blob <blob >&2; sha256sum <blob");

        Assert.Contains("the secret blob is not set", missing.Error, StringComparison.Ordinal);
        Assert.StartsWith(sum[..64], await site.RunAsync("fleetctl run sum.service"), StringComparison.Ordinal);
        Assert.Contains("1 MiB", (await site.TryAsync("echo >>blob; fleetctl secret set blob blob")).Error, StringComparison.Ordinal);
        Assert.Equal("Removed secret blob\n", await site.RunAsync("fleetctl secret rm blob"));
    }

    private static async Task ANewValueIsADeploymentWithAWayBackAsync(ApplicationSite site)
    {
        await site.WriteAsync("reader.service", """
            [Service]
            ExecStart=/bin/sh -c 'grep good $CREDENTIALS_DIRECTORY/word && grep -o od-. $CREDENTIALS_DIRECTORY/word && exec sleep 1000'
            [X-Fleet]
            Credential=word
            """);
        await site.RunAsync("printf good-1 | fleetctl secret set word; fleetctl deploy --wait 0s reader.service");

        await site.RunAsync("printf good-2 | fleetctl secret set --wait 0s word");
        var bad = await site.TryAsync("printf bad | fleetctl secret set word");

        Assert.Equal(1, bad.ExitCode);
        string printed = await site.RunAsync(@"fleetctl logs -n 100 reader | grep -oE '(go)?od-.|\*\*\*'");
        Assert.Equal("***\nod-1\n***\nod-2\n***\nod-2\n", printed);
        Assert.Equal("Nothing to do: all units have these files.\n", await site.RunAsync("fleetctl deploy reader.service"));
        await site.RunAsync("fleetctl destroy reader");
    }

    private static async Task OnlyARestartRepeatsAJobAsync(ApplicationSite site)
    {
        const string Count = "fleetctl logs -n 100 migrate | grep -c migrated";
        await site.WriteAsync("migrate.service", "[Service]\nType=oneshot\nExecStart=/bin/echo migrated\n[X-Fleet]\nOnce=true");
        await site.WriteAsync("user.service", """
            [Unit]
            Requires=migrate.service
            After=migrate.service
            [Service]
            ExecStart=/bin/sleep 1000
            [X-Fleet]
            MachineOf=migrate.service
            """);

        await site.RunAsync("fleetctl deploy --wait 0s user.service migrate.service; fleetctl stop user migrate; fleetctl start migrate");
        string once = await site.RunAsync(Count);
        await site.RunAsync("fleetctl restart migrate");

        Assert.Equal("1\n", once);
        await site.UntilAsync($"test $({Count}) = 2");
        await site.RunAsync("fleetctl destroy user migrate");
    }

    private static async Task AFailingCheckRestartsItsUnitAsync(ApplicationSite site)
    {
        await site.WriteAsync("deaf.service", $"""
            [Service]
            ExecStart=/bin/sh -c 'echo listening; exec sleep 1000'
            [X-Fleet]
            Check=http://:{FreePorts.Next()}/
            CheckRestartSec=1s
            """);

        await site.RunAsync("fleetctl start --no-block deaf.service");

        await site.UntilAsync("test $(fleetctl logs -n 100 deaf | grep -c ': listening') -ge 2");
        await site.RunAsync("fleetctl destroy deaf");
    }

    private static async Task ATimerWithClaimsReportsItsResultAsync(ApplicationSite site)
    {
        await site.WriteAsync("claimed.service", "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'exit 3'");
        await site.WriteAsync("claimed.timer", "[Timer]\nOnActiveSec=1s\nOnCalendar=2060-01-01 UTC\n[X-Fleet]\nOnce=true");

        await site.RunAsync("fleetctl deploy --wait 0s claimed.service claimed.timer");

        string row = await site.UntilAsync("fleetctl list-timers --fields unit,next,result,skipped | grep failed");
        Assert.Equal(
            ["claimed.timer", "2060-01-01T00:00:00Z", "failed (3)", "0\n"], row.Split('\t', StringSplitOptions.RemoveEmptyEntries));
        await site.RunAsync("fleetctl destroy claimed.timer claimed.service");
    }

    /// <summary>
    /// The only time of the timer passes while it is stopped. It then moves to another machine, and back to the first one.
    /// </summary>
    private static async Task APersistentTimerCatchesUpOnceAsync(ApplicationSite site)
    {
        const string Timer = "[Timer]\nPersistent=true\nAccuracySec=1us\nOnCalendar=2060-01-01 UTC";
        const string Machine = "fleetctl list-timers --no-legend --full --fields machine | cut -d/ -f1";
        const string Last = "fleetctl list-timers --no-legend --fields last,result | grep succeeded";
        await site.WriteAsync("report.service", "[Service]\nType=oneshot\nExecStart=/bin/echo reported");
        await site.WriteAsync("report.timer", Timer);
        await site.RunAsync("fleetctl deploy --wait 0s report.service report.timer; fleetctl stop report.timer");
        string first = (await site.RunAsync(Machine)).Trim();
        await site.RunAsync("date -u -d '1 second' '+OnCalendar=%F %T UTC' >>report.timer; fleetctl deploy --wait 0s report.timer");

        await site.RunAsync($"fleetctl drain {first}; fleetctl start report.timer");
        string caughtUp = await site.UntilAsync(Last);
        await site.RunAsync($"""
            fleetctl undrain {first}
            fleetctl drain $(fleetctl list-machines --no-legend --full --fields machine | grep -v {first})
            """);

        Assert.Equal(first, (await site.RunAsync(Machine)).Trim());
        Assert.Equal(caughtUp, await site.RunAsync(Last));
        Assert.DoesNotContain("reported", await site.RunAsync($"fleetctl logs --machine {first} report"), StringComparison.Ordinal);
    }
}

public sealed class ApplicationOnUnitdTests() : ApplicationTests(StoreKind.BuiltIn);

public sealed class ApplicationOnEtcd35Tests() : ApplicationTests(StoreKind.Etcd35);

public sealed class ApplicationOnSystemdTests() : ApplicationTests(store: null);
