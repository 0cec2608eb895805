using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Linux;

namespace Coreutil.Core.ServiceManager;

/// <summary>
/// Feeds the service manager's watchdog while the program is alive (sd_watchdog_enabled(3)). A timer in the thread pool does that, so a
/// stopped process or a starved pool feeds nothing.
/// </summary>
public sealed class Watchdog : IAsyncDisposable
{
    /// <summary>
    /// The packaged units set this variable, and the program then turns the watchdog on. <c>WatchdogSec=</c> would also kill a program
    /// that feeds nothing, such as an earlier release or another etcd.
    /// </summary>
    private const string LimitVariable = "COREUTIL_WATCHDOG_SEC";

    private const int FeedsPerLimit = 8;

    private readonly string? _socket;
    private readonly TimeSpan _limit;
    private readonly ITimer? _timer;

    private Watchdog(string? socket, TimeSpan limit, TimeProvider time)
    {
        (_socket, _limit) = (socket, limit);
        if (socket is not null && limit > TimeSpan.Zero)
        {
            Feed();
            _timer = time.CreateTimer(_ => FeedIfAlive(), state: null, limit / FeedsPerLimit, limit / FeedsPerLimit);
        }
    }

    /// <summary>No child may inherit these, because it would speak for this process.</summary>
    public static ImmutableArray<string> Variables { get; } = ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", LimitVariable];

    /// <summary>Asked several times within the limit, and one "true" is enough. It must not block.</summary>
    public Func<bool> IsAlive { get; set; } = () => true;

    /// <summary>A slow disk is no reason for a restart, because the next process would wait for it too.</summary>
    internal Func<bool> WaitsForDisk { get; set; } = OwnThreads.AnyWaitsForDisk;

    /// <summary>Call it before any child starts, because it takes the <see cref="Variables"/> out of the environment.</summary>
    /// <param name="variable">Reads the environment as it was at the start.</param>
    public static Watchdog Start(Func<string, string?> variable, TimeProvider time)
    {
        foreach (string name in Variables)
        {
            Environment.SetEnvironmentVariable(name, null);
        }

        return new(variable("NOTIFY_SOCKET"), ReadLimit(variable), time);
    }

    /// <summary>Turns the watchdog off, because a slow disk can delay the end of the process.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_timer is not null)
        {
            await _timer.DisposeAsync();
            SystemdNotify.SendWithoutWaiting(_socket, "WATCHDOG_USEC=0");
        }
    }

    /// <summary>Zero if this process has no watchdog. The manager ignores the child of a wrapper script, and logs each message.</summary>
    private static TimeSpan ReadLimit(Func<string, string?> variable)
    {
        if (ReadNumber("WATCHDOG_USEC") is { } microseconds && IsThisProcess("WATCHDOG_PID"))
        {
            return TimeSpan.FromMicroseconds(Math.Min(microseconds, TimeSpan.MicrosecondsPerDay));
        }

        if (ReadNumber(LimitVariable) is { } seconds && IsThisProcess("SYSTEMD_EXEC_PID"))
        {
            return TimeSpan.FromSeconds(Math.Min(seconds, TimeSpan.SecondsPerDay));
        }

        return TimeSpan.Zero;

        bool IsThisProcess(string name) => ReadNumber(name) is not { } pid || pid == Environment.ProcessId;

        long? ReadNumber(string name) =>
            long.TryParse(variable(name), NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : null;
    }

    private void FeedIfAlive()
    {
        if (IsAlive() || WaitsForDisk())
        {
            Feed();
        }
    }

    /// <summary>Each message repeats the limit, because a manager that is busy may have missed the first one.</summary>
    private void Feed() => SystemdNotify.SendWithoutWaiting(_socket, $"WATCHDOG_USEC={(long)_limit.TotalMicroseconds}\nWATCHDOG=1");
}
