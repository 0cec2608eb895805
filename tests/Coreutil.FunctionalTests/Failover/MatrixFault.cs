using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Faults;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>A row of the matrix in docs/reference/faults.md.</summary>
/// <param name="Cause">Gets the faulty machine, and that of the database's primary. The primary gets its synchronous standby.</param>
/// <param name="Alert">A pattern for the line of a message that names the right part.</param>
internal sealed record MatrixFault(string Name, Func<FaultyHost, FaultyHost, Task<Undo>> Cause, string Alert)
{
    private const string Lost = "FleetMachineLost: |IngressIsDown: .*its machine is lost";
    private const string Unreachable = "(Instance|Service)Unreachable: ";
    private const string Disk = "FleetMachineStalled: .*its disk";

    public static MatrixFault PrivateLink { get; } = new("private-link", (host, _) => host.CutPrivateLinkAsync(), $"{Lost}|{Unreachable}");

    public static MatrixFault Systemd { get; } =
        new("systemd", (host, _) => host.StopSystemdAsync(), "FleetMachineStalled: .*its unit manager");

    /// <summary>The site has no containers, so dockerd has no row.</summary>
    public static IReadOnlyList<MatrixFault> All { get; } =
    [
        PrivateLink,
        new("disk-hangs", (host, _) => host.HangDiskAsync(), Disk),
        new("pair", (host, primary) => host.CutPairAsync(primary), Unreachable),
        Systemd,
        new("fleetd", (host, _) => host.StopDaemonAsync("fleet"), "DaemonRestarted: .*fleet"),
        new("etcd", (host, _) => host.StopDaemonAsync("etcd"), "DaemonRestarted: .*etcd"),
        new("disk-full", (host, _) => host.FillDiskAsync(), $"{Disk}|DiskAlmostFull: |EtcdDiskIsFull: "),
        new("disk-read-only", (host, _) => host.MakeDiskReadOnlyAsync(), Disk),
        new("power", (host, _) => host.CutPowerAsync(), Lost),
        new("public-link", (host, _) => host.CutPublicLinkAsync(), "LinkIsDown: .*public0"),
    ];

    /// <summary>True if the alert names this fault's part, and this machine.</summary>
    public bool IsToldBy(string alert, int machine) => Regex.IsMatch(alert, $"^({Alert})") && Names(alert, machine);

    /// <summary>True if the alert calls another machine broken.</summary>
    public static bool BlamesOther(string alert, int machine) =>
        Regex.IsMatch(alert, $"^({Lost}|FleetMachineStalled: |DaemonRestarted: |LinkIsDown: )") && !Names(alert, machine);

    private static bool Names(string alert, int machine) => Regex.IsMatch(alert, $@"\b(n|10\.0\.0\.){machine}\b");
}
