using System.Collections.Immutable;

namespace Coreutil.Fleet.Machines;

/// <param name="Daemon"><c>etcd</c> or <c>fleetd</c>.</param>
/// <param name="Time">When the watchdog ended it, by this machine's clock.</param>
public readonly record struct WatchdogRestart(string Daemon, DateTimeOffset Time);

/// <summary>
/// Reads the marks that etcd.service and fleet.service leave when their watchdog has struck. The marks are empty files in /run, so they
/// need no disk, and a boot removes them.
/// </summary>
public static class WatchdogRestarts
{
    private static readonly string[] _daemons = ["etcd", "fleetd"];

    /// <summary>Returns the last such restart of each daemon in this boot.</summary>
    public static ImmutableArray<WatchdogRestart> Read(string directory = "/run") =>
    [
        .. from daemon in _daemons
           let mark = new FileInfo(Path.Combine(directory, $"{daemon}.watchdog"))
           where mark.Exists
           select new WatchdogRestart(daemon, mark.LastWriteTimeUtc),
    ];
}
