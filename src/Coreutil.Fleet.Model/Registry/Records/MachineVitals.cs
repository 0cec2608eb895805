namespace Coreutil.Fleet.Registry.Records;

/// <summary>
/// What only a machine itself can see for the alerts. It travels with the machine's heartbeat, so it costs no write. It has no figure
/// that changes on a healthy machine, because each change wakes the engine.
/// </summary>
/// <param name="FailingRoutes">The addresses for which this machine's ingress returns mostly 5xx.</param>
/// <param name="FailingFiles">The files that confd cannot update or reload.</param>
/// <param name="FirstStart">When fleetd first ran on this disk. Only a member of the roster publishes it.</param>
public sealed record MachineVitals(
    DiskUse[] FullDisks, string[] FailingRoutes, string[] FailingFiles, bool IsConfdDown = false, DateTimeOffset? LastBackup = null,
    DateTimeOffset? FirstStart = null)
{
    public static MachineVitals None { get; } = new([], [], []);

    internal bool IsEmpty =>
        this is { FullDisks: [], FailingRoutes: [], FailingFiles: [], IsConfdDown: false, LastBackup: null, FirstStart: null };
}

/// <summary>A file system, with the percentages that <c>df</c> and <c>df -i</c> show.</summary>
/// <param name="Size">In bytes.</param>
public sealed record DiskUse(string Path, long Size, int Percent, int InodePercent);
