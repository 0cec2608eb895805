using System.Globalization;
using System.Text.RegularExpressions;

namespace Coreutil.Core.Terminals;

/// <summary>The width and the colours of a terminal. Values of keys, unit files and logs never pass through it.</summary>
public sealed partial record Terminal(int Columns, bool HasColour)
{
    private const int Unlimited = int.MaxValue;

    /// <summary>False if the terminal understands no control sequences.</summary>
    public bool CanRedraw { get; init; } = true;

    /// <summary>Applies COLUMNS, NO_COLOR and TERM to a terminal with this width. A terminal that reports a width of 0 has no limit.</summary>
    public static Terminal Create(int columns, Func<string, string?> variable)
    {
        bool isDumb = variable("TERM") is null or "dumb";
        int width = int.TryParse(variable("COLUMNS"), CultureInfo.InvariantCulture, out int chosen) && chosen > 0 ? chosen : columns;
        return new(width > 0 ? width : Unlimited, !isDumb && variable("NO_COLOR") is null) { CanRedraw = !isDumb };
    }

    /// <summary>Asks the kernel for the terminal of a descriptor. Null if the descriptor is no terminal.</summary>
    public static Terminal? Find(int descriptor, Func<string, string?> variable) =>
        WindowSize.Of(descriptor) is { } size ? Create(size.Columns, variable) : null;

    /// <summary>Removes the limit of the width if the user has asked for whole lines.</summary>
    public Terminal Widen(bool isFull) => isFull ? this with { Columns = Unlimited } : this;

    public string Bold(string text) => Paint(text, "1");

    /// <summary>Gives a text the colour of a unit's or member's state: green, yellow, red or none.</summary>
    public string PaintAs(string state, string text) => state switch
    {
        "active" or "running" or "healthy" => Paint(text, "32"),
        "activating" or "deactivating" or "auto-restart" or "pending" or "unready" or "drained" or "away" or "skipped" => Paint(text, "33"),
        "failed" or "lost" or "not-found" or "bad-setting" or "unhealthy" or "unreachable" or "stalled" => Paint(text, "31"),
        _ => text,
    };

    /// <summary>Breaks long lines between words. The continued lines are indented.</summary>
    public string Wrap(string text) => Wrap(text, _ => 2);

    /// <summary>Wraps the status of units or the health of members, and paints the states. A line with a label continues below its value.</summary>
    public string Report(string text) =>
        State().Replace(Wrap(text, line => Math.Max(2, Label().Match(line).Length)), found => PaintAs(found.Groups["state"].Value, found.Value));

    private string Wrap(string text, Func<string, int> hanging) => string.Join('\n', text.Split('\n').Select(line =>
    {
        string words = line.TrimStart(' ');
        string margin = line[..^words.Length];
        return margin + string.Join('\n' + margin, TextWidth.Break(words, Columns - margin.Length, hanging(words)));
    }));

    private string Paint(string text, string code) => HasColour && text.Length > 0 ? $"\e[{code}m{text}\e[0m" : text;

    [GeneratedRegex(@"^\w+: ")]
    private static partial Regex Label();

    // A unit's dot takes the state of the next line with "Active:".
    [GeneratedRegex(@"^[●×](?=.*?^ +Active: (?<state>\w+))|(?<=^( +Active:|member \w+ is|cluster is) )(?<state>\w+)", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex State();
}
