using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Routes;

/// <summary>One value of <c>Connect=</c>.</summary>
/// <param name="Service">The name of a unit or a template, up to its @ or its type.</param>
public sealed record Connection(string Service, int Port)
{
    public const string Form = "SERVICE:PORT, such as db:15432, with a port from 1024 to 65535";

    /// <summary>The proxy has no right to a lower port.</summary>
    private const int LowestPort = 1024;

    public static Connection? Parse(string text)
    {
        if (text.Split(':') is not [var name, var digits] || name.Contains('/', StringComparison.Ordinal))
        {
            return null;
        }

        string unit = UnitName.Mangle(name);
        bool isPort = ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port >= LowestPort;
        return isPort && UnitName.IsValid(unit) && !UnitName.IsInstance(unit) ? new(UnitName.Prefix(unit), port) : null;
    }

    public override string ToString() => $"{Service}:{Port}";
}
