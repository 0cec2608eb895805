using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// Remembers in a file which registry this machine works for. A store that lost its data has another name, and so has the store of another cluster. Orders from
/// such a store would stop every unit on this machine.
/// </summary>
public sealed class KnownRegistry(string file)
{
    private string? _epoch = File.Exists(file) ? File.ReadAllText(file).Trim() : null;

    /// <summary>True if this machine has worked for a registry before.</summary>
    public bool IsAny => _epoch is { Length: > 0 };

    /// <summary>True if the agent may follow the orders without a confirmation by an operator.</summary>
    /// <param name="epoch">The name of the registry that the orders come from.</param>
    /// <param name="hasUnits">True if this machine has units that the orders could stop.</param>
    public bool IsTrusted(string? epoch, bool hasUnits) => !hasUnits || !IsAny || _epoch == epoch;

    /// <summary>Returns true if the machine worked for another registry before.</summary>
    /// <exception cref="IOException">The name cannot be saved.</exception>
    public bool Follow(string? epoch)
    {
        if (epoch is null || epoch == _epoch)
        {
            return false;
        }

        AtomicFile.Write(file, Encoding.UTF8.GetBytes(epoch));
        _epoch = epoch;
        return true;
    }
}
