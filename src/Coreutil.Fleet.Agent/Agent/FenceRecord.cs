using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.Fleet.Agent;

/// <param name="Units">The fenced units.</param>
/// <param name="SafeAt">
/// A timestamp of this boot, from which no engine gives these units away for one <c>agent_ttl</c>. Null: none does so at all, because
/// the cluster knows that fleetd has ended.
/// </param>
public sealed record FenceState(ImmutableSortedSet<string> Units, long? SafeAt);

/// <summary>Keeps the <see cref="FenceState"/> in a file, because the next fleetd may start while the machine is cut off.</summary>
/// <param name="boot">The identifier of this boot.</param>
public sealed class FenceRecord(string file, string boot)
{
    private const string Held = "held";

    /// <summary>Returns null if this boot has no record.</summary>
    public FenceState? Read()
    {
        if (ReadLines() is not [var written, var stamp, .. var units] || written != boot)
        {
            return null;
        }

        return new([.. units], long.TryParse(stamp, CultureInfo.InvariantCulture, out long safeAt) ? safeAt : null);
    }

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Write(FenceState state)
    {
        string[] lines = [boot, state.SafeAt?.ToString(CultureInfo.InvariantCulture) ?? Held, .. state.Units];
        AtomicFile.WriteForThisBoot(file, Encoding.UTF8.GetBytes(string.Join('\n', lines)));
    }

    private string[] ReadLines()
    {
        try
        {
            return File.ReadAllLines(file);
        }
        catch (Exception absent) when (absent is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
