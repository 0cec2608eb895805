using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;

namespace Coreutil.Fleetctl.Import;

/// <summary>Writes a file of Quadlet, in which the user's values stay text (systemd.syntax(7)).</summary>
internal sealed partial class ContainerText(ImportPlan plan, string mainSection = "Container")
{
    private const int Width = 120;
    private const int LongestLine = 2000;
    private static readonly string[] _sections = ["Unit", "Container", BuildFile.Section, "Service", "X-Fleet"];

    private readonly List<(string Section, string Line)> _lines = [];

    /// <summary>Whether a setting that takes its whole line would read this text back.</summary>
    public static bool FitsLine(string text) =>
        text is not ("" or ['"' or ' ', ..] or [.., '"' or ' ' or '\\']) && !text.Any(char.IsControl);

    /// <summary>Adds a line as it is.</summary>
    public void AddLine(string section, string line) => _lines.Add((section, line));

    /// <summary>Adds a setting of [Container] that takes its whole line.</summary>
    /// <param name="prefix">Stands before the value, and is not escaped.</param>
    public void Add(ComposeValue key, string setting, string value, string prefix = "")
    {
        if (!FitsLine(value))
        {
            plan.Refuse(key, $"{setting}= cannot hold a line break, or a blank, quote or backslash at an end: change the value");
            return;
        }

        AddChecked(key, $"{setting}={prefix}{Escape(value)}");
    }

    /// <summary>Adds a setting of [Container] that is split into words, unless there are none.</summary>
    public void AddWords(ComposeValue key, string setting, params string[] words)
    {
        var lines = new List<string>();
        foreach (string word in words.Select(word => Escape(Quote(word))))
        {
            if (lines is [.., var last] && last.Length + word.Length < Width)
            {
                lines[^1] = $"{last} {word}";
            }
            else
            {
                lines.Add(lines.Count == 0 ? $"{setting}={word}" : $"  {word}");
            }
        }

        if (lines.Count > 0)
        {
            AddChecked(key, string.Join(" \\\n", lines));
        }
    }

    public override string ToString()
    {
        var lines = _lines.ToLookup(one => one.Section, one => $"{one.Line}\n");
        return string.Join('\n', _sections.Where(lines.Contains).Select(section => $"[{section}]\n{string.Concat(lines[section])}"));
    }

    private static string Escape(string text) => Placeholder().Replace(CommandWords.AsText(text), "@$0@");

    private static string Quote(string word)
    {
        string escaped = string.Concat(word.Select(letter => letter switch
        {
            '"' or '\\' => $"\\{letter}",
            '\n' => @"\n",
            < ' ' => $"\\x{(int)letter:x2}",
            _ => $"{letter}",
        }));
        bool isPlain = escaped == word && word is [not ('#' or ';' or '['), ..] && !word.Any(one => char.IsWhiteSpace(one) || one == '\'');
        return isPlain && !ShellSyntax.IsIn(word) ? word : $"\"{escaped}\"";
    }

    private void AddChecked(ComposeValue key, string text)
    {
        if (text.Split('\n').Any(line => Encoding.UTF8.GetByteCount(line) > LongestLine))
        {
            plan.Refuse(key, $"a line of a unit file cannot hold more than {LongestLine} bytes of it: move the text into a file");
        }

        AddLine(mainSection, text);
    }

    [GeneratedRegex("@[A-Za-z_][A-Za-z0-9_]*@")]
    private static partial Regex Placeholder();
}
