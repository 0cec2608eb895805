using System.Collections.Immutable;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Migrations;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Reads the [X-Fleet] of one unit by the rows of <see cref="XFleetTable"/>. It leaves out invalid values.</summary>
/// <param name="unit">The unit's full name, for the specifiers in the values.</param>
public sealed class XFleetSection(string unit, UnitFile file)
{
    private const int LongestList = 100;

    private readonly Dictionary<string, string[]> _lines = StoredMarks.WithRoutes(file)
        .Where(option => option.Section == XFleetRequirements.Section)
        .GroupBy(option => option.Name, option => option.Value, StringComparer.Ordinal)
        .ToDictionary(lines => lines.Key, lines => lines.ToArray(), StringComparer.Ordinal);

    public string Unit => unit;

    public UnitFile File => file;

    public bool Has(XFleetSetting setting) => LinesOf(setting).Length > 0;

    public T? One<T>(XFleetSetting<T> setting) => ValuesOf(setting) is [var value] ? setting.Parse(value) : default;

    public ImmutableArray<T> All<T>(XFleetSetting<T> setting) =>
        [.. ValuesOf(setting).Take(LimitOf(setting)).Select(setting.Parse).OfType<T>()];

    /// <summary>Describes the first invalid value, or returns null.</summary>
    internal SettingError? FindError() => (
        from setting in XFleetTable.Rows.Where(Has)
        let message = FindError(setting)
        where message is not null
        select new SettingError(setting.Name, message)).FirstOrDefault();

    /// <summary>Returns the first setting that keeps fleet 1.0 from running the unit, or null.</summary>
    public string? FindNativeSetting() => ListNativeSettings().FirstOrDefault();

    /// <summary>The result does not depend on the unit's name, because a template and its instances share one stored file.</summary>
    internal IEnumerable<string> ListNativeSettings()
    {
        var names = XFleetTable.Rows.Where(row => LinesOf(row).Any(row.NeedsCoreutil)).Select(row => row.Name);
        return file.HasSection(ContainerSection.Stored) ? names.Prepend("Image") : names;
    }

    private static int LimitOf(XFleetSetting setting) => setting.IsUpstream ? int.MaxValue : LongestList;

    private string? FindError(XFleetSetting setting)
    {
        string[] values = ValuesOf(setting);
        if (values.Length > LimitOf(setting))
        {
            return $"{setting.Name}= has more than {LongestList} values";
        }

        if (Array.Find(values, value => !setting.IsValid(value)) is not { } invalid)
        {
            return null;
        }

        return setting.Explain is { } explain
            ? $"{setting.Name}= in {unit} {explain(invalid)}"
            : $"{setting.Name}={invalid} is not {setting.Expected}";
    }

    private string[] ValuesOf(XFleetSetting setting)
    {
        string[] lines = LinesOf(setting);
        return lines.Length == 0 ? lines : ValuesIn(lines, setting);
    }

    private string[] ValuesIn(string[] lines, XFleetSetting setting)
    {
        var values = lines.Where(line => setting.IsUpstream || !LacksInstance(line))
            .SelectMany(line => setting.Split(XFleetSpecifiers.Expand(line, unit)));
        return setting.Count switch
        {
            XFleetCount.First => [.. values.Take(1)],
            XFleetCount.Last => [.. values.TakeLast(1)],
            _ => [.. values.Distinct()],
        };
    }

    private string[] LinesOf(XFleetSetting setting)
    {
        // Most settings are absent, and a new leader reads each of them for thousands of units.
        string[] lines = _lines.GetValueOrDefault(setting.Name, []);
        foreach (string oldName in setting.OldNames)
        {
            lines = _lines.TryGetValue(oldName, out string[]? more) ? [.. lines, .. more] : lines;
        }

        if (setting.IsUpstream || lines.Length == 0)
        {
            return lines;
        }

        // As in systemd, an empty line removes those before it.
        string[] kept = setting.RefusesEmpty ? lines : lines[(Array.LastIndexOf(lines, "") + 1)..];
        return setting.Count == XFleetCount.Last ? [.. kept.TakeLast(1)] : kept;
    }

    private bool LacksInstance(string line) => UnitName.IsTemplate(unit) && line.Contains("%i", StringComparison.Ordinal);
}
