using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Faults;

/// <summary>The option <c>--cells</c> of <c>./build.sh soak</c>, which runs a part of a table.</summary>
internal static class Cells
{
    public static string Pattern => Environment.GetEnvironmentVariable("COREUTIL_CELLS") ?? "";

    public static bool Selects(string cell) => Regex.IsMatch(cell, Pattern);
}
