using System.Collections.Immutable;
using Coreutil.Supervisor.Machine;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>Reads one section of a unit file as systemd does. Invalid values are skipped.</summary>
/// <param name="file">The file with all its sections.</param>
/// <param name="section">The name of the section.</param>
/// <param name="unit">The name of the unit.</param>
/// <param name="specifiers">The values of the specifiers.</param>
/// <param name="asked">Receives the name of each setting that is read. unitd ignores all other settings.</param>
internal sealed class UnitSection(UnitFile file, string section, string unit, SpecifierContext specifiers, HashSet<(string Section, string Name)> asked)
{
    /// <summary>07777</summary>
    private const uint MostOfMode = 0xFFF;

    public string Unit => unit;

    public string Expand(string text) => Specifiers.Expand(text, unit, specifiers);

    /// <summary>Returns null if a specifier is unknown.</summary>
    public string? TryExpand(string text) => Specifiers.AreKnown(text, unit, specifiers) ? Expand(text) : null;

    /// <summary>Returns the last value that is not empty, without expanding its specifiers.</summary>
    public string? Raw(string setting) => file.Value(section, Ask(setting)) is { Length: > 0 } value ? value : null;

    public string? Text(string setting) => Raw(setting) is { } value ? Expand(value) : null;

    /// <summary>Returns all values after the last empty one.</summary>
    public IEnumerable<string> List(string setting) => file.ListValues(section, Ask(setting));

    /// <summary>Returns all values, including empty ones.</summary>
    public IEnumerable<string> All(string setting) => file.Values(section, Ask(setting));

    /// <summary>Returns the values of settings that form one list, in the order of the file. An empty value of any of them clears the list.</summary>
    public IEnumerable<(string Setting, string Value)> List(IReadOnlyCollection<string> settings)
    {
        string[] names = [.. settings.Select(Ask)];
        var all = file.Options.Where(option => option.Section == section && names.Contains(option.Name)).ToList();
        return all.Skip(all.FindLastIndex(option => option.Value.Length == 0) + 1).Select(option => (option.Name, option.Value));
    }

    /// <summary>Returns the words of a list setting, with specifiers expanded.</summary>
    public ImmutableArray<string> Words(string setting) =>
        [.. List(setting).SelectMany(value => SplitWords(value)).Select(Expand)];

    public bool Flag(string setting, bool otherwise) => Boolean(Raw(setting)) ?? otherwise;

    public int? Number(string setting) => NumberText.ParseSigned(Raw(setting)) is { } number and >= int.MinValue and <= int.MaxValue ? (int)number : null;

    public uint? Mode(string setting) => Mode((ReadOnlySpan<char>)Raw(setting));

    /// <summary>Returns a time span. Null means that there is no limit. With <paramref name="isZeroInfinite"/>, zero means the same.</summary>
    public TimeSpan? Span(string setting, TimeSpan? otherwise, bool isZeroInfinite)
    {
        if (!TimeSpanText.TryParse(Raw(setting) ?? "", out var span))
        {
            return otherwise;
        }

        return isZeroInfinite && span == TimeSpan.Zero ? null : span;
    }

    public int? Signal(string setting) => Raw(setting) is { } value ? Signals.Parse(value) : null;

    private string Ask(string setting)
    {
        asked.Add((section, setting));
        return setting;
    }

    /// <summary>Splits a value into words without quotes, such as names of units and variables.</summary>
    public static string[] SplitWords(string value) => value.Split((char[])[' ', '\t', '\n'], StringSplitOptions.RemoveEmptyEntries);

    public static bool? Boolean(string? text) => text?.ToLowerInvariant() switch
    {
        "1" or "yes" or "y" or "true" or "t" or "on" => true,
        "0" or "no" or "n" or "false" or "f" or "off" => false,
        _ => null,
    };

    /// <summary>Parses the mode of a file from octal digits.</summary>
    public static uint? Mode(ReadOnlySpan<char> text) => NumberText.ParseOctal(text) is { } mode and <= MostOfMode ? (uint)mode : null;
}
