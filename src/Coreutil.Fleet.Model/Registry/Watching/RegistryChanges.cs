using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Registry.Watching;

/// <summary>Names what differs between two snapshots. It may name more than that.</summary>
public sealed class RegistryChanges
{
    /// <summary>The units whose job or whose states have changed.</summary>
    public HashSet<string> Units { get; } = new(StringComparer.Ordinal);

    /// <summary>The machines whose keys or whose assignment have changed.</summary>
    public HashSet<string> Machines { get; } = new(StringComparer.Ordinal);

    /// <summary>The data whose record has changed.</summary>
    public HashSet<DataPlace> Data { get; } = [];
}
