using System.Text.RegularExpressions;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor;

/// <summary>
/// A unit that has stopped must leave nothing behind. Its next run is like the first one, no timer is pending, and the unit looks like one that was never
/// started. These rules hold for every row of the table, whatever happens during the run.
/// </summary>
public sealed partial class RepeatedLivesTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    /// <summary>The settings of <c>a.service</c>, and the events of one run.</summary>
    public static TheoryData<string, string> Lives => new()
    {
        { "ExecStart=/a", "start; exit /a" },
        { "ExecStart=/a", "start; stop; die /a 15" },
        { "ExecStart=/a", "start; exit /a 3; reset-failed" },
        { "ExecStart=/a\nExecStartPre=/pre\nExecStartPost=/post\nExecStop=/stop\nExecStopPost=/end", "start; exit /pre; exit /post; stop; exit /stop; die /a 15; exit /end" },
        { "ExecStart=/a\nExecStartPre=/pre1\nExecStartPre=/pre2\nExecStopPost=/end", "start; exit /pre1; exit /pre2 1; exit /end; reset-failed" },
        { "ExecStart=/a\nRestart=on-failure\nRestartSec=7", "start; exit /a 1; pass 7; exit /a 1; pass 7; exit /a" },
        { "ExecStart=/a\nRestart=always\nRestartSec=7", "start; exit /a 1; pass 7; stop; die /a 15" },
        { "ExecStart=/a\nRestart=always\nRestartSec=7", "start; exit /a 1; stop" },
        { "ExecStart=/a\nRestart=always\nRestartSec=7", "start; restart; die /a 15; stop; die /a 15" },
        { "ExecStart=/a\nType=oneshot\nRemainAfterExit=yes\nExecStop=/stop", "start; exit /a; stop; exit /stop" },
        { "ExecStart=/a\nExecStart=/b\nType=oneshot", "start; exit /a; exit /b" },
        { "ExecStart=/a\nExecStart=/b\nType=oneshot\nTimeoutStartSec=9", "start; exit /a; pass 9; die /b 15; reset-failed" },
        { "ExecStart=/a\nType=notify\nWatchdogSec=9", "start; notify READY=1 STATUS=good; pass 8; notify WATCHDOG=1; pass 8; stop; die /a 15" },
        { "ExecStart=/a\nType=notify\nWatchdogSec=9\nRestart=on-watchdog\nRestartSec=7", "start; notify READY=1; pass 9; die /a 6; pass 7; notify READY=1; notify STOPPING=1; exit /a" },
        { "ExecStart=/a\nType=notify\nWatchdogSec=9", "start; notify READY=1 WATCHDOG_USEC=4000000; pass 4; die /a 6; reset-failed" },
        { "ExecStart=/a\nType=notify\nTimeoutStartSec=9\nTimeoutStopSec=5", "start; pass 9; pass 5; die /a 9; reset-failed" },
        { "ExecStart=/a\nType=notify", "start; notify READY=1; notify RELOADING=1; notify READY=1; stop; die /a 15" },
        { "ExecStart=/a\nType=notify\nTimeoutStartSec=9", "start; notify READY=1; notify RELOADING=1; pass 9; stop; die /a 15" },
        { "ExecStart=/a\nExecReload=/reload\nTimeoutStartSec=9", "start; reload; exit /reload 1; reload; pass 9; die /reload 9; stop; die /a 15" },
        { "ExecStart=/a\nRuntimeMaxSec=9\nTimeoutStopSec=5", "start; pass 9; pass 5; die /a 9; reset-failed" },
        { "ExecStart=/a\nTimeoutStopSec=5\nSendSIGKILL=no", "start; stop; pass 5; pass 5; exit /a; reset-failed" },
        { "ExecStart=/a\nType=forking\nPIDFile=HOST/pid\nTimeoutStartSec=9", "start; fork /a /daemon; exit /a; pass 9; die /daemon 15; reset-failed" },
        { "ExecStart=/a\nType=forking\nGuessMainPID=no", "start; fork /a /daemon; exit /a; stop; die /daemon 15" },
        { "ExecStart=/a\nExecCondition=/c", "start; exit /c 1" },
        { "ExecStart=/a\nExecStopPost=/end", "full; start; room; reset-failed" },
    };

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [MemberData(nameof(Lives))]
    public async Task Each_run_is_like_the_first_one_and_leaves_nothing_behind(string settings, string life)
    {
        _host.Write("a.service", $"[Unit]\nStartLimitIntervalSec=0\n[Service]\n{settings.Replace("HOST", _host[""], StringComparison.Ordinal)}\n");
        string untouched = await LookAsync();
        string first = Join(await LiveAsync(life));
        for (int again = 0; again < 2; again++)
        {
            Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
            Assert.Equal(untouched, await LookAsync());
            _host.AssertNothingIsAwaited();
            Assert.Empty(Directory.GetFiles(_host["state/run"], "a.service*"));
            Assert.Empty(Directory.GetFileSystemEntries(_host["groups"]));
            Assert.Equal(0, await _host.AskAsync(supervisor => supervisor.JobCount));

            Assert.Equal(first, Join(await LiveAsync(life)));
        }
    }

    // Each supervisor must know everything that the previous one knew, even if that one was killed.
    [Theory]
    [SlowTest]
    [MemberData(nameof(Lives))]
    public async Task A_run_is_the_same_under_changing_supervisors(string settings, string life)
    {
        _host.Write("a.service", $"[Unit]\nStartLimitIntervalSec=0\n[Service]\n{settings.Replace("HOST", _host[""], StringComparison.Ordinal)}\n");
        var undisturbed = await LiveAsync(life);

        foreach (bool isAsked in (bool[])[true, false])
        {
            Assert.Equal(Join(undisturbed), Join(await LiveAsync(life, () => _host.ReplaceSupervisorAsync(isAsked))));
        }
    }

    private static string Join((string Seen, string Told) life) => $"{life.Seen}\n{life.Told}";

    /// <summary>Returns everything that is visible during the run, and the lines of the journal.</summary>
    private async Task<(string Seen, string Told)> LiveAsync(string life, Func<Task>? afterEachStep = null)
    {
        int told = (await _host.JournalAsync("a.service")).Length;
        var seen = new List<string>();
        foreach (string step in life.Split("; "))
        {
            await DoAsync(step.Split(' '));
            await (afterEachStep?.Invoke() ?? Task.CompletedTask);
            seen.Add($"{step}: {string.Join(", ", _host.Children.TakeLog())}\n{await LookAsync()}");
        }

        return (Anonymous(string.Join('\n', seen)), Anonymous(string.Join('\n', (await _host.JournalAsync("a.service"))[told..])));
    }

    private async Task DoAsync(string[] step)
    {
        switch (step[0])
        {
            case "exit":
                await _host.ExitAsync(step[1], step.Length > 2 ? int.Parse(step[2], null) : 0);
                break;
            case "die":
                await _host.DieAsync(step[1], int.Parse(step[2], null));
                break;
            case "fork":
                _host.Children.Fork(step[1], step[2]);
                break;
            case "pass":
                await _host.PassAsync(TimeSpan.FromSeconds(int.Parse(step[1], null)));
                break;
            case "full" or "room":
                _host.Children.IsFull = step[0] == "full";
                break;
            case "notify":
                await _host.AskAsync(supervisor => Assert.IsType<ServiceUnit>(supervisor.Units.Find("a.service")).TryNotify(
                    _host.Children.Find("/a").Pid, [.. step[1..].Select(field => field.Split('=')).Select(field => KeyValuePair.Create(field[0], field[1]))]));
                await _host.StatesAsync("a.service");
                break;
            default:
                await _host.DoAsync(step[0], "a.service");
                break;
        }
    }

    private async Task<string> LookAsync() => Anonymous((await _host.DoAsync(new UnitdRequest { Verb = "show", Names = ["a.service"] })).Text);

    /// <summary>Removes the parts that differ in each run: times, process numbers and the invocation ID.</summary>
    private static string Anonymous(string text) => OfOneLife().Replace(text, "~");

    [GeneratedRegex(@"\b1\d{9}\b|(?<=Timestamp=).+|(?<=TimestampMonotonic=)[1-9]\d*|(?<=_time=\[)(?!n/a)[^]]*|(?<=InvocationID=).+")]
    private static partial Regex OfOneLife();
}
