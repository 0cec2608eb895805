using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Remarks;

/// <summary>A wrong result, a loss or a leak that a command has found in the user's files.</summary>
/// <param name="Text">Names the place and the effect.</param>
/// <param name="Advice">How to say that it is meant, unless the text tells that. Several harms may share it.</param>
public sealed record Harm(string Text, string? Advice = null)
{
    /// <summary>It lies outside the unit's file, as in a value, so a stored copy of that file does not excuse it.</summary>
    public bool IsOfCommand { get; init; }

    /// <summary>Names all harms at once, so that one edit can mend them.</summary>
    /// <exception cref="FleetApiException">There is one.</exception>
    public static void RefuseAny(IEnumerable<Harm> harms)
    {
        Harm[] all = [.. harms.Distinct()];
        if (all.Length == 0)
        {
            return;
        }

        string[] advice = [.. all.Select(harm => harm.Advice).OfType<string>().Distinct()];
        throw new FleetApiException(string.Join('\n', all.Select(harm => harm.Text)))
        {
            Advice = advice.Length == 0 ? null : string.Join('\n', advice),
        };
    }
}
