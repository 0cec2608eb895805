using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>Reads and writes the names of numbered instances, such as <c>app@8001.service</c>.</summary>
public static class InstanceNumber
{
    /// <summary>Returns null unless the instance consists of digits.</summary>
    public static int? Of(string unit) =>
        int.TryParse(UnitName.Instance(unit), NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : null;

    /// <summary>Returns the number of digits that leading zeros fill the instance up to, or null if it has no such zeros.</summary>
    public static int? PaddingOf(string unit) => UnitName.Instance(unit) is ['0', _, ..] padded ? padded.Length : null;

    public static string NameOf(string template, long number, int? padding = null)
    {
        string digits = number.ToString(CultureInfo.InvariantCulture).PadLeft(padding ?? 0, '0');
        return $"{UnitName.Prefix(template)}@{digits}.{UnitName.Suffix(template)}";
    }
}
