using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// The command line of upstream etcdctl 2. Go's flags may stand before and after the words. A wrong call fails as in etcdctl 3.4.
/// The HelpName of an option is the default that the help shows. The HelpName of an argument is its text in the usage line.
/// </summary>
/// <param name="programName">The name in the first line of the help.</param>
/// <param name="version">The version in the help and in the output of <c>--version</c>.</param>
internal sealed class EtcdctlStyle(string programName, string version) : CommandLineStyle
{
    private static readonly Option<bool> _version = new("--version", "-v");
    private static readonly Option<bool> _help = new("--help", "-h");

    /// <summary>
    /// Puts the arguments into the order in which upstream etcdctl reads them. Everything from the first flag up to <c>--</c> moves before the words that
    /// precede it, so that flags may follow the key. Nothing moves after <c>--</c>, and a <c>--</c> after a word remains a word.
    /// </summary>
    public static ImmutableArray<string> FlagsFirst(IReadOnlyList<string> arguments)
    {
        int terminator = arguments.TakeWhile(argument => argument != "--").Count();
        int firstFlag = arguments.Take(terminator).TakeWhile(argument => !argument.StartsWith('-')).Count();
        return [.. arguments.Take(terminator).Skip(firstFlag), .. arguments.Take(firstFlag), .. arguments.Skip(terminator)];
    }

    protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments)
    {
        var handOver = new HandOver(context, arguments);
        var help = new EtcdctlHelp(this, programName, version, context, IsStrict(root, arguments), handOver);
        switch (GoFlags.Parse(arguments, name => OneOf(name, _help, _version) ?? GoFlags.Find(root, name)))
        {
            case GoFlagResult.Refused refused:
                return help.IncorrectUsage([root], refused);
            case GoFlagResult.Parsed parsed when IsSet(parsed, _help):
                return help.Show([root]);
            case GoFlagResult.Parsed parsed when IsSet(parsed, _version):
                context.Out.WriteLine($"{programName} version {version}");
                return new CommandLineReading.Answered(ExitCode.Success);
            case GoFlagResult.Parsed parsed:
                var reading = ReadCommand([root], Canonical(parsed), parsed.Words, help);
                var endpoints = EtcdctlEndpoints.Choose(name => ValueOf(parsed, name), context.Variable);
                if (reading is not CommandLineReading.Canonical || !Etcd3Settings.MayBeIn(context, endpoints))
                {
                    return reading;
                }

                return new CommandLineReading.Chosen(async cancel =>
                    await handOver.TryForSettingsAsync(endpoints, cancel) ?? await CarryOutAsync(root, context, reading, cancel));
            default:
                throw new InvalidOperationException("unknown reading");
        }
    }

    protected override string? DefaultOf(Option option) => option.HelpName;

    /// <summary>Reads the words after <paramref name="path"/>, which begin with the name of a subcommand or with help.</summary>
    private static CommandLineReading ReadCommand(
        ImmutableArray<Command> path, ImmutableArray<string> canonical, ImmutableArray<string> words, EtcdctlHelp help)
    {
        if (words is [])
        {
            return help.Show(path);
        }

        var rest = words[1..];
        if (words[0] is "help" or "h")
        {
            return ReadHelp(path, rest, help);
        }

        if (Find(path[^1], words[0]) is not { } command)
        {
            return help.NoTopic(path, words[0]);
        }

        path = [.. path, command];
        canonical = [.. canonical, command.Name];
        bool isGroup = command.Subcommands.Count > 0;
        return GoFlags.Parse(isGroup ? rest : FlagsFirst(rest), name => OneOf(name, _help) ?? GoFlags.Find(command, name)) switch
        {
            GoFlagResult.Refused refused => help.IncorrectUsage(path, refused),
            // A group accepts --help and ignores it.
            GoFlagResult.Parsed inner when isGroup => ReadCommand(path, canonical, inner.Words, help),
            GoFlagResult.Parsed inner when IsSet(inner, _help) => help.Show(path),
            GoFlagResult.Parsed inner => new CommandLineReading.Canonical([.. canonical, .. Canonical(inner), "--", .. InOrder(command, rest, inner.Words)]),
            _ => throw new InvalidOperationException("unknown reading"),
        };
    }

    /// <summary>Reads the help command. It shows a topic in the form of a command, and without a topic the form of the program.</summary>
    private static CommandLineReading ReadHelp(ImmutableArray<Command> path, ImmutableArray<string> rest, EtcdctlHelp help) =>
        GoFlags.Parse(FlagsFirst(rest), name => OneOf(name, _help)) switch
        {
            GoFlagResult.Refused refused => help.IncorrectHelp(path, refused.Message),
            GoFlagResult.Parsed parsed when IsSet(parsed, _help) || parsed.Words is ["help" or "h", ..] => help.ShowHelpCommand(path),
            GoFlagResult.Parsed { Words: [] } => help.ShowProgram(path),
            GoFlagResult.Parsed { Words: [var topic, ..] } => Find(path[^1], topic) is { } described ? help.ShowCommand([.. path, described]) : help.NoTopic(path, topic),
            _ => throw new InvalidOperationException("unknown reading"),
        };

    /// <summary>
    /// Restores the order of the words if they end with the command line of another program. If there were flags between them and no <c>--</c>, the words
    /// before the flags were moved. The key must stay before the program.
    /// </summary>
    private static ImmutableArray<string> InOrder(Command command, ImmutableArray<string> given, ImmutableArray<string> words)
    {
        bool isProgram = command.Arguments.FirstOrDefault()?.HelpName?.EndsWith("[args...]", StringComparison.Ordinal) == true;
        int moved = given.TakeWhile(argument => !argument.StartsWith('-')).Count();
        return isProgram && !given.Contains("--") && moved <= words.Length ? [.. words[^moved..], .. words[..^moved]] : words;
    }

    private static Command? Find(Command parent, string name) => parent.Subcommands.FirstOrDefault(command => command.Name == name);

    private static Option<bool>? OneOf(string name, params Option<bool>[] options) =>
        Array.Find(options, option => GoFlags.Names(option).Contains(name));

    private static string? ValueOf(GoFlagResult.Parsed parsed, string name) =>
        parsed.Flags.LastOrDefault(flag => flag.Option.Name == $"--{name}").Value is { Length: > 0 } value ? value : null;

    private static bool IsSet(GoFlagResult.Parsed parsed, Option<bool> option) => parsed.Flags.LastOrDefault(flag => flag.Option == option).Value == "true";

    /// <summary>
    /// Whether the arguments contain <c>--strict</c>, an addition of coreutil. Its position does not matter, because it must also work if the arguments
    /// cannot be parsed.
    /// </summary>
    private static bool IsStrict(Command root, IReadOnlyList<string> arguments) =>
        GoFlags.Find(root, "strict") is not null && arguments.TakeWhile(argument => argument != "--").Any(argument => argument is "--strict" or "-strict");

    /// <summary>Like Go, uses the last value of a repeated flag, unless the flag collects all values. An empty value becomes a separate word.</summary>
    private static ImmutableArray<string> Canonical(GoFlagResult.Parsed parsed) =>
    [
        .. parsed.Flags.Where(flag => flag.Option != _help && flag.Option != _version)
            .GroupBy(flag => flag.Option)
            .SelectMany(same => same.Key.ValueType.IsArray ? same.AsEnumerable() : [same.Last()])
            .SelectMany(flag => flag.Value.Length > 0 ? (string[])[flag.Canonical] : [flag.Option.Name, ""]),
    ];
}
