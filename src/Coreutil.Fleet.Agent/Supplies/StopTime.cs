using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Supplies;

/// <summary>Calculates how long a stop can take by the unit's own settings (systemd.service(5), TimeoutStopSec=).</summary>
public static class StopTime
{
    private const string Section = "Service";
    private static readonly TimeSpan _usual = TimeSpan.FromSeconds(90);

    /// <summary>Returns the sum of all time limits. Each stop command has its own limit, and so has the termination of the remaining processes.</summary>
    public static TimeSpan LongestOf(UnitFile file)
    {
        if (!file.HasSection(Section))
        {
            return TimeSpan.Zero;
        }

        int steps = 1 + file.ListValues(Section, "ExecStop").Count() + file.ListValues(Section, "ExecStopPost").Count();
        var limit = FindTimeout(file) ?? _usual;
        return limit < Holds.Forever / steps ? limit * steps : Holds.Forever;
    }

    /// <summary>Returns null if the unit sets none. Zero and infinity mean "no limit".</summary>
    public static TimeSpan? FindTimeout(UnitFile file)
    {
        string? text = file.Options.LastOrDefault(option => option is { Section: Section, Name: "TimeoutStopSec" or "TimeoutSec" })?.Value;
        return text is null || !TimeSpanText.TryParse(text, out var span) ? null
            : span is { } limit && limit > TimeSpan.Zero ? limit
            : Holds.Forever;
    }
}
