using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Applets.Etcd;

/// <summary>
/// The command line of upstream etcd 2.3. It has Go's flags and a usage text with three forms. The help lists the declared options in their sections.
/// </summary>
/// <param name="versionLines">The output of <c>--version</c>, with or without the v3 API.</param>
/// <param name="refuse">Takes the name of a flag without dashes and its value. Returns why the value is invalid, or null.</param>
/// <param name="failureLine">Formats the log line for a command line with an unexpected word.</param>
internal sealed class EtcdStyle(
    Func<bool, IReadOnlyList<string>> versionLines,
    Func<string, string, string?> refuse,
    Func<AppletContext, string, string> failureLine) : CommandLineStyle
{
    private const string Usage =
        """
        usage: etcd [flags]
               start an etcd server

               etcd --version
               show the version of etcd

               etcd -h | --help
               show the help information about etcd

        """;

    protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments)
    {
        switch (GoFlags.Parse(arguments, name => Find(root, name)))
        {
            case GoFlagResult.HelpRequested when context.OutTerminal is { } terminal:
                context.Out.Write(Help(root, [], terminal));
                return new CommandLineReading.Answered(ExitCode.Success);
            case GoFlagResult.HelpRequested:
                WriteHelp(root, context.Out);
                return new CommandLineReading.Answered(ExitCode.Success);
            case GoFlagResult.Refused refused:
                return Misused(context, refused.Message);
            case GoFlagResult.Parsed parsed when parsed.Flags.Select(RefuseValue).FirstOrDefault(message => message is not null) is { } message:
                return Misused(context, message);
            case GoFlagResult.Parsed { Words: [var word, ..] }:
                context.Error.WriteLine(failureLine(context, $"'{word}' is not a valid flag"));
                return new CommandLineReading.Answered(ExitCode.Failure);
            case GoFlagResult.Parsed parsed when parsed.Flags.Any(flag => flag is { Option.Name: "--version", Value: "true" }):
                foreach (string line in versionLines(EnablesV3(parsed, context)))
                {
                    context.Out.WriteLine(line);
                }

                return new CommandLineReading.Answered(ExitCode.Success);
            case GoFlagResult.Parsed parsed:
                // Go uses the last value of a repeated flag. Only coreutil's own list flags collect all values.
                return new CommandLineReading.Canonical(
                    [.. parsed.Flags.GroupBy(flag => flag.Option).SelectMany(same => same.Key is Option<string[]> ? same : same.TakeLast(1)).Select(flag => flag.Canonical)]);
            default:
                throw new InvalidOperationException("unknown reading");
        }
    }

    protected override string HeadingOf(Option option) =>
        EtcdFlags.Find(GoFlags.Names(option).First()) is { Section.Length: > 0 } flag ? $"{flag.Section} flags" : "other flags";

    protected override string? DefaultOf(Option option) => option.HelpName;

    private static bool EnablesV3(GoFlagResult.Parsed parsed, AppletContext context)
    {
        string? given = parsed.Flags.Where(flag => flag.Option.Name == "--enable-v3").Select(flag => flag.Value).LastOrDefault();
        return GoFlags.ParseBoolean(given ?? context.Variable("ETCD_ENABLE_V3") ?? "") == true;
    }

    private string? RefuseValue(GoFlagValue flag)
    {
        string name = GoFlags.Names(flag.Option).First();
        return flag.Option is not GoIgnoredOption && refuse(name, flag.Value) is { } reason ? $"invalid value {GoQuote.Quote(flag.Value)} for flag -{name}: {reason}" : null;
    }

    private static CommandLineReading.Answered Misused(AppletContext context, string message)
    {
        context.Error.WriteLine(message);
        context.Out.WriteLine(Usage);
        return new CommandLineReading.Answered(ExitCode.Usage);
    }

    /// <summary>Finds an option. Upstream etcd does not declare help as an option, so help is never found.</summary>
    private static Option? Find(Command root, string name) => name is "h" or "help" or "?" ? null : GoFlags.Find(root, name);

    /// <summary>Flags in no section are shown only on a terminal.</summary>
    private static void WriteHelp(Command root, TextWriter output)
    {
        output.Write(Usage);
        foreach (var section in EtcdFlags.All.Where(flag => flag.Section.Length > 0).GroupBy(flag => flag.Section))
        {
            output.WriteLine();
            output.WriteLine($"{section.Key} flags:");
            output.WriteLine();
            foreach (var option in section.Select(flag => GoFlags.Find(root, flag.Name)).OfType<Option>())
            {
                output.WriteLine($"\t{option.Name} '{option.HelpName ?? "false"}'");
                output.WriteLine($"\t\t{option.Description}");
            }
        }
    }
}
