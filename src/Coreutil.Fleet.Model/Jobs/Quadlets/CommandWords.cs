using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>Writes words in the syntax of an Exec line, so that each stays one argument (systemd.service(5)).</summary>
public static partial class CommandWords
{
    /// <summary>Specifiers and variables keep their effect.</summary>
    public static string Quote(string word) => PlainWord().IsMatch(word) ? word : $"\"{string.Concat(word.Select(Escape))}\"";

    /// <summary>Takes the effect from specifiers and variables.</summary>
    public static string AsText(string word) =>
        word.Replace("%", "%%", StringComparison.Ordinal).Replace("$", "$$", StringComparison.Ordinal);

    /// <summary>Turns all other variables into text, because the unit manager would replace them by nothing.</summary>
    public static string KeepVariables(string word, Func<string, bool> isKept) => Dollar().Replace(word, found =>
    {
        bool isVariable = found.Groups["name"] is { Success: true, Value: var name } && isKept(name);
        return isVariable || found.Value == "$$" ? found.Value : $"${found.Value}";
    });

    private static string Escape(char letter) => letter switch
    {
        '"' or '\\' => $"\\{letter}",
        < ' ' or '\x7f' => $"\\x{(int)letter:x2}",
        _ => $"{letter}",
    };

    [GeneratedRegex(@"\A[A-Za-z0-9_@%+=:,./${}-]+\z")]
    private static partial Regex PlainWord();

    [GeneratedRegex(@"\$\$|\$\{(?<name>\w+)\}|\A\$(?<name>\w+)\z|\$")]
    private static partial Regex Dollar();
}
