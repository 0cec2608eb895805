using System.Collections.Immutable;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Machines;

/// <summary>A machine in the cluster. Metadata set through the API overrides the configured metadata.</summary>
public sealed record MachineState
{
    /// <summary>Continues a sentence about a machine that is not <see cref="IsNative"/>.</summary>
    public const string UpstreamAdvice = "runs fleet 1.0: install coreutil there";

    public required string Id { get; init; }

    public string PublicIp { get; init; } = "";

    /// <summary>The machine no longer has <see cref="PublicIp"/>, so others cannot reach it or its units.</summary>
    public bool HasLostAddress { get; init; }

    /// <summary>The machine has just registered, and may run units whose states it has not published yet.</summary>
    public bool HasUnreportedUnits { get; init; }

    /// <summary>The roster has the machine as a member. The machine does not publish this, so a worker cannot claim it.</summary>
    public bool IsMember { get; init; }

    /// <summary>The limits of a worker that a token has admitted, from the roster. Null for a machine that is trusted.</summary>
    public WorkerGrant? Grant { get; init; }

    /// <summary>Empty if the machine does not report it. Several machines may have the same name.</summary>
    public string HostName { get; init; } = "";

    public ImmutableSortedDictionary<string, string> Metadata { get; init; } = NoMetadata;

    /// <summary>The bytes that units can reserve. Zero if the machine does not report them.</summary>
    public ulong Memory { get; init; }

    public int Cpus { get; init; }

    public bool IsEngineDisabled { get; init; }

    public string Version { get; init; } = "";

    /// <summary>The version of coreutil that the machine's fleetd runs. Empty for upstream fleetd, and before 0.4.0.</summary>
    public string CoreutilVersion { get; init; } = "";

    /// <summary>Distinguishes a restarted fleetd of this machine from another machine with the same ID.</summary>
    public string Instance { get; init; } = "";

    /// <summary>True if the machine runs coreutil. Upstream fleetd needs its own layout of the registry.</summary>
    public bool IsNative { get; init; }

    /// <summary>
    /// Null while fleetd runs. An ending fleetd names the units that it may have started, because it will start no others.
    /// </summary>
    public ImmutableArray<string>? LeavesWith { get; init; }

    /// <summary>The ID of the machine's key for secrets, or null if it has none.</summary>
    public string? SecretKeyId { get; init; }

    /// <summary>The engine for <c>.container</c> units, or null.</summary>
    public ContainerEngine? ContainerEngine { get; init; }

    /// <summary>The processor, as images name it. Only a machine with an engine publishes it.</summary>
    public string Architecture { get; init; } = "";

    /// <summary>A random ID that a machine loses with its disk, even if it keeps its own ID. Null for fleet 1.0.</summary>
    public string? Disk { get; init; }

    public bool HasRestic { get; init; }

    /// <summary>The paths of our programs in /usr/bin that are missing there, or run another program.</summary>
    public ImmutableArray<string> LackingPaths { get; init; } = [];

    /// <summary>One of <see cref="PackageManagers.Programs"/>. Null if the machine has none.</summary>
    public string? PackageManager { get; init; }

    public string ResticAdvice => $"it lacks restic, which Backup= needs: {PackageManagers.Advise(PackageManager, "restic")}";

    public FenceScope Fences { get; init; }

    public bool CanReboot { get; init; }

    /// <summary>The machine has /run/reboot-required, or its units or daemons run a library that an update has replaced.</summary>
    public bool NeedsReboot { get; init; }

    /// <summary>The notes of loaded volumes that the engine imports, with their times.</summary>
    public ImmutableSortedDictionary<string, string> DataOf { get; init; } = NoMetadata;

    public MachineVitals Vitals { get; init; } = MachineVitals.None;

    /// <summary>A part of the machine hangs, so it gets a new unit only if no other machine fits. Its units stay as they are.</summary>
    public bool IsStalled => Vitals.Stalls is not [];

    /// <summary>Null if the machine has no ingress.</summary>
    public IngressState? Ingress { get; init; }

    /// <summary>The cluster has <c>--private-ports</c>. Like <see cref="IsMember"/>, this comes from the roster.</summary>
    public bool HasPrivatePorts { get; init; }

    /// <summary>Null on a machine without a roster.</summary>
    public PortFilterState? PortFilter { get; init; }

    /// <summary>Why the machine cannot close the ports of its units, or null.</summary>
    public string? FilterObstacle => this switch
    {
        { IsNative: false } => $"it {UpstreamAdvice}",
        { PortFilter: null } => "it is not in the roster: let it join with 'coreutil setup'",
        _ => PortFilter.Error,
    };

    /// <summary>True if the machine gets no unit with <c>Port=</c>.</summary>
    public bool RefusesPorts => HasPrivatePorts && FilterObstacle is not null;

    /// <summary>The address where other machines reach its API, or null.</summary>
    public string? ApiAddress { get; init; }

    public static ImmutableSortedDictionary<string, string> NoMetadata { get; } = ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    /// <summary>Adds the metadata that was set through the API. An empty value removes a configured key.</summary>
    public MachineState WithDynamicMetadata(IEnumerable<KeyValuePair<string, string>> dynamic)
    {
        var metadata = Metadata.ToBuilder();
        foreach (var (key, value) in dynamic)
        {
            if (value.Length == 0)
            {
                metadata.Remove(key);
            }
            else
            {
                metadata[key] = value;
            }
        }

        return this with { Metadata = metadata.ToImmutable() };
    }
}
