using System.Collections.Immutable;
using System.CommandLine;
using System.Text;
using Coreutil.Core.Go;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// The style of a program that uses only Go's <c>flag</c> package, like confd. The flags end at the first word, and words are ignored. The last of equal flags
/// counts. Help and usage errors go to stderr, as «Usage of NAME:» and the flags in order of their names. The exit code is 2 for errors and 0 for help.
/// </summary>
public class GoUsageStyle : CommandLineStyle
{
    public static GoUsageStyle Instance { get; } = new();

    protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments) =>
        Answer(root, context, GoFlags.Parse(arguments, name => GoFlags.Find(root, name)));

    /// <summary>Returns the canonical form of the flags, without the words. Or it writes the help or the usage error.</summary>
    protected CommandLineReading Answer(Command root, AppletContext context, GoFlagResult result)
    {
        switch (result)
        {
            case GoFlagResult.Parsed parsed:
                return new CommandLineReading.Canonical([.. Last(parsed.Flags).SelectMany(flag => flag.Words)]);
            case GoFlagResult.HelpRequested when context.ErrorTerminal is { } terminal:
                context.Error.Write(Help(root, [], terminal));
                return new CommandLineReading.Answered(ExitCode.Success);
            case GoFlagResult.Refused refused when context.ErrorTerminal is { } terminal:
                context.Error.Write(Misuse(terminal, [root], refused.Message, refused.FlagName));
                return new CommandLineReading.Answered(ExitCode.Usage);
            case GoFlagResult.Refused refused:
                context.Error.WriteLine(refused.Message);
                context.Error.Write(Usage(root, context.InvokedAs));
                return new CommandLineReading.Answered(ExitCode.Usage);
            default:
                context.Error.Write(Usage(root, context.InvokedAs));
                return new CommandLineReading.Answered(ExitCode.Success);
        }
    }

    /// <summary>The text of Go's PrintDefaults.</summary>
    public static string Usage(Command root, string name)
    {
        var text = new StringBuilder().Append("Usage of ").Append(name).Append(":\n");
        foreach (var option in root.Options.Where(option => !option.Hidden && Listed.IsDescribed(option)).OrderBy(option => option.Name, StringComparer.Ordinal))
        {
            string line = $"  -{GoFlags.Names(option).First()}";
            string type = TypeName(option);
            line += type.Length > 0 ? " " + type : "";
            // The description of a flag with one letter is on the same line.
            text.Append(line).Append(line.Length <= 4 ? "\t" : "\n    \t").Append(option.Description).Append(Default(option)).Append('\n');
        }

        return text.ToString();
    }

    private static IEnumerable<GoFlagValue> Last(ImmutableArray<GoFlagValue> flags) =>
        flags.Where((flag, at) => flag.Option.ValueType.IsArray || !flags.Skip(at + 1).Any(later => later.Option == flag.Option));

    private static string TypeName(Option option) =>
        GoFlags.IsBoolean(option) ? "" : option.ValueType == typeof(int) ? "int" : option.ValueType.IsArray ? "value" : "string";

    private static string Default(Option option) => !option.HasDefaultValue ? "" : option.GetDefaultValue() switch
    {
        string { Length: > 0 } text => $" (default {GoQuote.Quote(text)})",
        int number when number != 0 => FormattableString.Invariant($" (default {number})"),
        _ => "",
    };
}
