using System.Globalization;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// How long the units of a machine stay assigned to it after its object has expired. The machine itself publishes this time, because it knows when its units
/// will have stopped.
/// </summary>
public static class Holds
{
    /// <summary>The units stay until the machine is back, or until an operator declares that it will not come back.</summary>
    public static readonly TimeSpan Forever = TimeSpan.FromDays(36_500);

    /// <summary>The hold of a fleetd that ends and leaves its units running. It is long enough for an upgrade or a repair.</summary>
    /// <remarks>Nothing would stop the fenced units of such a machine, so with this hold or a longer one they stay for ever.</remarks>
    public static readonly TimeSpan Absence = TimeSpan.FromMinutes(10);

    internal static string Write(TimeSpan hold) => ((long)Math.Ceiling(hold.TotalSeconds)).ToString(CultureInfo.InvariantCulture);

    internal static TimeSpan Read(string text) =>
        double.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out double seconds) && seconds < Forever.TotalSeconds ? TimeSpan.FromSeconds(seconds) : Forever;
}
