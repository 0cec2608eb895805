using System.Text.RegularExpressions;

namespace Coreutil.Core.Terminals;

/// <summary>Makes a service's text safe for the terminal of an operator. A terminal would carry out control sequences in the text.</summary>
public static partial class PlainText
{
    /// <summary>Removes colours. Any other control character except the tab becomes a question mark.</summary>
    public static string Of(string text) => text.Any(IsUnsafe)
        ? string.Concat(Colours().Replace(text, "").Select(letter => IsUnsafe(letter) ? '?' : letter))
        : text;

    private static bool IsUnsafe(char letter) => char.IsControl(letter) && letter != '\t';

    [GeneratedRegex("\\e\\[[0-9;]*m")]
    private static partial Regex Colours();
}
