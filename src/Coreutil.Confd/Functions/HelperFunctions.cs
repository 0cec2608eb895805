using System.Collections.Immutable;
using System.Numerics;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>Additions of coreutil that confd users often need. If sprig has the same function, its name is used.</summary>
internal static class HelperFunctions
{
    public static ImmutableArray<TemplateFunction> All { get; } =
    [
        new("default", [GoTypes.Interface, GoTypes.AnyValue], values => GoTypes.IsTrue(values[1].Data) ? values[1] : values[0]),
        new("toJSON", [GoTypes.AnyValue], values => Value.Of(DataWriter.Json(values[0].Data))),
        new("toYAML", [GoTypes.AnyValue], values => Value.Of(DataWriter.Yaml(values[0].Data))),
        new("toInt", [GoTypes.AnyValue], values => Value.Of(ToInt(values[0].Data))),
        Define("trim", [GoTypes.String], values => Text(values[0]).Trim(' ', '\t', '\r', '\n', '\v', '\f')),
        Define("trimPrefix", [GoTypes.String, GoTypes.String], values =>
            Text(values[0]).StartsWith(Text(values[1]), StringComparison.Ordinal) ? Text(values[0])[Text(values[1]).Length..] : Text(values[0])),
        Define("hasPrefix", [GoTypes.String, GoTypes.String], values => Text(values[0]).StartsWith(Text(values[1]), StringComparison.Ordinal)),
        Define("hasSuffix", [GoTypes.String, GoTypes.String], values => Text(values[0]).EndsWith(Text(values[1]), StringComparison.Ordinal)),
        Define("indent", [GoTypes.Int, GoTypes.String], values => Indent((long)values[0].Data!, Text(values[1]))),
        Define("quote", [GoTypes.String], values => GoText.Quote(Text(values[0]))),
        new("include", [GoTypes.String, GoTypes.AnyValue], values => values[0]) { IsInclude = true, IsVariadic = true },
        Encrypted("cget"),
        Encrypted("cgets"),
        Encrypted("cgetv"),
        Encrypted("cgetvs"),
    ];

    /// <summary>
    /// Defines a function of upstream confd that is not supported. Its error explains that decryption was removed from confd after 0.16 and is not available
    /// here.
    /// </summary>
    private static TemplateFunction Encrypted(string name) =>
        Define(name, [GoTypes.String], _ => throw NoDecryption()) with { Check = _ => throw NoDecryption() };

    private static FunctionException NoDecryption() =>
        new("encrypted values cannot be read: this confd has no -secret-keyring; decrypt them before they are stored");

    /// <summary>Converts to an integer. Numbers from JSON are floating-point, but add and seq accept only integers.</summary>
    private static long ToInt(object? data) => data switch
    {
        long number => number,
        byte number => number,
        double number when number is > -9.2e18 and < 9.2e18 => (long)number,
        GoNamedInteger number => number.Number,
        string { Length: < 100 } text when BigInteger.TryParse(text, out var number) && number >= long.MinValue && number <= long.MaxValue => (long)number,
        _ => throw new FunctionException($"{GoTypes.NameOf(data)} is not a number"),
    };

    private static string Indent(long count, string text)
    {
        const int MostSpaces = 1000;
        string spaces = new(' ', (int)Math.Clamp(count, 0, MostSpaces));
        Limits.CheckText(text.Length + (text.Count(c => c == '\n') * (long)spaces.Length));
        return string.Join('\n', text.Split('\n').Select(line => line.Length > 0 ? spaces + line : line));
    }
}
