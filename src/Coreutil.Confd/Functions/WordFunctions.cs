using System.Collections.Immutable;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using static Coreutil.Confd.Functions.FunctionSet;
using static Coreutil.Confd.Functions.TextFunctions;

namespace Coreutil.Confd.Functions;

/// <summary>The fork's functions that join the words of a name in another style.</summary>
internal static class WordFunctions
{
    public static ImmutableArray<TemplateFunction> All { get; } =
    [
        Define("snakecase", [GoTypes.String], values => string.Join('_', LowerWords(Text(values[0])))),
        Define("kebabcase", [GoTypes.String], values => string.Join('-', LowerWords(Text(values[0])))),
        Define("camelcase", [GoTypes.String], values =>
            string.Concat(LowerWords(Text(values[0])).Select((word, number) => number == 0 ? word : Capitalized(word)))),
        Define("nospace", [GoTypes.String], values =>
            string.Concat(Runes(Text(values[0])).Where(rune => !Rune.IsWhiteSpace(rune)).Select(GoText.FromRune))),
    ];

    private static IEnumerable<Rune> Runes(string text) => GoText.Runes(text).Select(part => part.Rune);

    private static string[] LowerWords(string text)
    {
        Rune[] runes = [.. Runes(text)];
        var separated = new StringBuilder();
        for (int at = 0; at < runes.Length; at++)
        {
            separated.Append(IsCapitalOfWord(runes, at) ? " " : "").Append(GoText.FromRune(ToLower(runes[at])));
        }

        return separated.ToString().Split([' ', '_', '-'], StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>A row of capitals is one word, but its last one belongs to small letters behind it: "XMLName" is XML and Name.</summary>
    private static bool IsCapitalOfWord(Rune[] runes, int at)
    {
        bool followsCapital = at > 0 && Rune.IsUpper(runes[at - 1]);
        bool precedesSmallLetter = at + 1 < runes.Length && Rune.IsLower(runes[at + 1]);
        return Rune.IsUpper(runes[at]) && (!followsCapital || precedesSmallLetter);
    }

    private static string Capitalized(string word) =>
        GoText.FromRune(Rune.ToUpperInvariant(GoText.RuneAt(word, 0, out int width))) + word[width..];
}
