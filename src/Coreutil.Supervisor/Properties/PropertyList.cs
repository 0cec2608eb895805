using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Supervisor.State;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Properties;

/// <summary>
/// Properties in systemd's order and format. An empty list has no line. An empty text has a line, which is shown only if the property is requested by name.
/// </summary>
internal sealed class PropertyList
{
    private readonly ImmutableArray<KeyValuePair<string, string>>.Builder _lines = ImmutableArray.CreateBuilder<KeyValuePair<string, string>>();

    public ImmutableArray<KeyValuePair<string, string>> Lines => _lines.ToImmutable();

    public void Add(string name, string? value) => _lines.Add(new(name, value ?? ""));

    public void Add(string name, bool value) => Add(name, value ? "yes" : "no");

    public void Add(string name, long value) => Add(name, value.ToString(CultureInfo.InvariantCulture));

    public void Add(string name, IEnumerable<string> words) => Add(name, string.Join(' ', words));

    public void AddSpan(string name, TimeSpan? span) => Add(name, TimeText.Span(span));

    public void AddMode(string name, uint mode) => Add(name, Convert.ToString(mode, 8).PadLeft(4, '0'));

    /// <summary>Adds the time on both clocks. A missing time is an empty text, and zero.</summary>
    public void AddTime(string name, Moment? moment)
    {
        Add(name, moment is { } given ? TimeText.Timestamp(given.Time) : "");
        Add($"{name}Monotonic", moment?.Monotonic ?? 0);
    }

    /// <summary>Quotes a word that contains a blank, a quote or a backslash.</summary>
    public static string Quote(string word) => word.Length > 0 && word.AsSpan().IndexOfAny(" \t\n\"'\\") < 0
        ? word
        : $"\"{word.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";
}
