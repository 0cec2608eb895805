using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>
/// What only a machine itself can see for the alerts. It travels with the machine's heartbeat, so it costs no write. It has no figure
/// that changes on a healthy machine, because each change wakes the engine.
/// </summary>
/// <param name="FailingRoutes">The addresses that fail their visitors at this machine's ingress.</param>
/// <param name="FailingFiles">The files that confd cannot update or reload.</param>
/// <param name="FirstStart">When fleetd first ran on this disk. Only a member of the roster publishes it.</param>
public sealed record MachineVitals(
    DiskUse[] FullDisks, string[] FailingRoutes, string[] FailingFiles, bool IsConfdDown = false, DateTimeOffset? LastBackup = null,
    DateTimeOffset? FirstStart = null)
{
    public static MachineVitals None { get; } = new([], [], []);

    /// <summary>The details of <see cref="FailingRoutes"/>.</summary>
    public FailingRoute[] FailedVisits { get => field ?? []; init; }

    public BlockedConnection[] BlockedConnections { get => field ?? []; init; }

    /// <summary>Null unless the kernel has killed for lack of memory lately.</summary>
    public MemoryKills? Kills { get; init; }

    /// <summary>The parts of the machine that hang or fail, each as a sentence such as "its unit manager does not answer".</summary>
    public string[] Stalls { get => field ?? []; init; }

    /// <summary>One of the <see cref="Stalls"/> keeps fleetd from seeing its units, so their published states may be untrue.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasStaleStates { get; init; }

    /// <summary>The instances behind a <c>Connect=</c> of this machine that accept no connection from it.</summary>
    public string[] UnreachableEndpoints { get => field ?? []; init; }

    /// <summary>The network interfaces that have lost their link.</summary>
    public string[] DownLinks { get => field ?? []; init; }

    /// <summary>The daemons that systemd's watchdog has restarted lately.</summary>
    public string[] RestartedDaemons { get => field ?? []; init; }

    internal bool IsEmpty => this is { BlockedConnections: [], Kills: null }
        and { Stalls: [], UnreachableEndpoints: [], DownLinks: [], RestartedDaemons: [] }
        and { FullDisks: [], FailingRoutes: [], FailingFiles: [], IsConfdDown: false, LastBackup: null, FirstStart: null };
}

/// <summary>A file system, with the percentages that <c>df</c> and <c>df -i</c> show.</summary>
/// <param name="Size">In bytes.</param>
public sealed record DiskUse(string Path, long Size, int Percent, int InodePercent);

/// <param name="Endpoint">The instance that fails. Empty if only all of them together have enough visits to tell.</param>
/// <param name="Hangs">False: the visitors get errors.</param>
public sealed record FailingRoute(string Address, string Endpoint, bool Hangs);

/// <summary>A container that the machine's firewall keeps from its <c>Connect=</c>.</summary>
/// <param name="Text">Continues a sentence that begins with the unit's name, and ends with the missing rule.</param>
public sealed record BlockedConnection(string Unit, string Text);

/// <param name="Largest">The unit that has had the most memory around that time. Empty if none could be measured.</param>
public sealed record MemoryKills(long Count, string Largest, long Bytes);
