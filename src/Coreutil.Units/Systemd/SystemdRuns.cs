using System.Diagnostics;
using Coreutil.Units.Files;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>Reads when services ran and timers fired, from the properties of org.freedesktop.systemd1(5).</summary>
internal sealed class SystemdRuns(SystemdBus bus, SystemdOptions options, TimeProvider time)
{
    // The values of si_code in waitid(2).
    private const int Killed = 2;
    private const int Dumped = 3;

    public TimerStamps Stamps { get; } = new(Path.Combine(options.IsUser ? DataHome(options) : "/var/lib", "systemd", "timers"));

    public async Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel)
    {
        string path = SystemdManagerCalls.ObjectPath(service);
        var unit = await bus.ReadPropertiesAsync(path, "Unit", cancel);
        var began = WallTime(unit["InactiveExitTimestamp"]);
        if (UnitName.Suffix(service) != "service")
        {
            return new(began, ExitCode: 0);
        }

        var main = await bus.ReadPropertiesAsync(path, "Service", cancel);
        int status = main["ExecMainStatus"].GetInt32();
        return new(began, main["ExecMainCode"].GetInt32() is Killed or Dumped ? LastRun.BySignal + status : status)
        {
            HasTimedOut = main["Result"].GetString() == "timeout",
        };
    }

    public async Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel)
    {
        var unit = await bus.ReadPropertiesAsync(SystemdManagerCalls.ObjectPath(name), "Unit", cancel);
        if (WallTime(unit["ConditionTimestamp"]) is { } tested)
        {
            return tested >= requested && !unit["ConditionResult"].GetBool();
        }

        // systemd forgets an inactive unit that no other one refers to. Only the text of its message tells a skip from a success.
        await ManagerJournal.SyncAsync(cancel);
        string since = FormattableString.Invariant($"--since=@{requested.ToUnixTimeMilliseconds() / 1000m}");
        string[] matches = [since, "JOB_TYPE=start", "JOB_RESULT=done"];
        string message = await ManagerJournal.ReadLastAsync(name, options.IsUser, "MESSAGE", matches, cancel) ?? "";
        return message.Split(' ')[0] is not ("Finished" or "Started") && message.Contains(" skipped", StringComparison.Ordinal);
    }

    public async Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel)
    {
        var properties = await bus.ReadPropertiesAsync(SystemdManagerCalls.ObjectPath(timer), "Timer", cancel);
        DateTimeOffset?[] next = [WallTime(properties["NextElapseUSecRealtime"]), MonotonicTime(properties["NextElapseUSecMonotonic"])];
        return new(WallTime(properties["LastTriggerUSec"]) ?? Stamps.Read(timer), next.Min());
    }

    private static string DataHome(SystemdOptions options) =>
        options.Variable("XDG_DATA_HOME") ?? Path.Combine(options.Variable("HOME") ?? "/", ".local", "share");

    private static DateTimeOffset? WallTime(VariantValue microseconds) => DateTimeOffset.UnixEpoch + SpanOf(microseconds);

    /// <summary>Zero and the largest number stand for "never".</summary>
    private static TimeSpan? SpanOf(VariantValue microseconds) =>
        microseconds.GetUInt64() is > 0 and < long.MaxValue / 100 and var count ? TimeSpan.FromMicroseconds((long)count) : null;

    // Stopwatch reads CLOCK_MONOTONIC, as systemd does.
    private DateTimeOffset? MonotonicTime(VariantValue microseconds) =>
        time.GetUtcNow() + SpanOf(microseconds) - Stopwatch.GetElapsedTime(startingTimestamp: 0);
}
