using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Help;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The help texts of <see cref="EtcdctlStyle"/>. The program, a group of commands and a single command have different forms.</summary>
internal sealed class EtcdctlHelp(
    CommandLineStyle style, string programName, string version, AppletContext context, bool isStrict, HandOver handOver)
{
    private const string Indent = "   ";

    /// <summary>The short flags of etcdctl 3.4, which the help of etcdctl 2.3 lacks.</summary>
    private static readonly string[] _laterNames = ["-f", "-q", "-r", "--rw"];
    private static readonly string[] _helpRow = [Indent + "--help, -h", "show help"];
    private static readonly string[] _versionRow = [Indent + "--version, -v", "print the version"];
    private static readonly string[] _helpCommandRow = [Indent + "help, h", "Shows a list of commands or help for one command"];

    public CommandLineReading IncorrectUsage(ImmutableArray<Command> path, GoFlagResult.Refused refused) =>
        handOver.Try(path, refused.FlagName) ?? RefuseUsage(path, ReasonOf(refused), refused.FlagName, Text(path));

    public CommandLineReading NoTopic(ImmutableArray<Command> path, string topic) =>
        handOver.Try(path, flag: null) ?? RefuseCommand(path, topic);

    public CommandLineReading Show(ImmutableArray<Command> path) => Show(path, Text(path));

    /// <summary>The output of the help command without a topic. It has the form of the program, also for a group.</summary>
    public CommandLineReading ShowProgram(ImmutableArray<Command> path) => Show(path, ProgramText(path));

    /// <summary>
    /// Shows a topic of the help command, or a command that was called with <c>--help</c>. The usage line has the name by which the program was called. For a
    /// command in a group it has the program's own name.
    /// </summary>
    public CommandLineReading ShowCommand(ImmutableArray<Command> path) => Show(path, CommandText(path));

    /// <summary>Shows the help command itself. As in upstream etcdctl, its name is missing outside a group.</summary>
    public CommandLineReading ShowHelpCommand(ImmutableArray<Command> path) => Say(HelpCommandText(path));

    public CommandLineReading IncorrectHelp(ImmutableArray<Command> path, string reason) =>
        RefuseUsage(path, reason, word: null, HelpCommandText(path));

    private CommandLineReading.Answered Show(ImmutableArray<Command> path, string upstreamText)
    {
        if (context.OutTerminal is { } terminal)
        {
            return Say(style.Help(path[0], path.Skip(1).Select(command => command.Name), terminal));
        }

        // A person may read the upstream form through grep or a pager.
        context.Error.Write(context.ErrorTerminal?.Wrap($"'coreutil help {Join(programName, path)}' also lists the additions of coreutil.\n"));
        return Say(upstreamText);
    }

    private string Text(ImmutableArray<Command> path) => path switch
    {
        [_] => ProgramText(path),
        [.., { Subcommands.Count: > 0 } group] => GroupText(Join(programName, path), group),
        _ => CommandText(path),
    };

    private string ProgramText(ImmutableArray<Command> path) => path switch
    {
        [var root] => ProgramText(programName, context.InvokedAs, root, [.. Options(root), _helpRow, _versionRow]),
        _ => ProgramText(Join(programName, path), Join(programName, path), path[^1], [.. Options(path[^1]), _helpRow]),
    };

    private string CommandText(ImmutableArray<Command> path) => CommandText(Join(path.Length > 2 ? programName : context.InvokedAs, path), path[^1]);

    private string HelpCommandText(ImmutableArray<Command> path) =>
        CommandText(path.Length > 1 ? Join(programName, path) + " help" : "", new Command("help", _helpCommandRow[1]) { new Argument<string>("command") { HelpName = "[command]" } });

    private CommandLineReading.Answered Say(string text)
    {
        context.Out.Write(text);
        return new CommandLineReading.Answered(ExitCode.Success);
    }

    private static string Join(string program, ImmutableArray<Command> path) => string.Join(' ', path.Skip(1).Select(command => command.Name).Prepend(program));

    private string ProgramText(string name, string calledAs, Command program, ImmutableArray<string[]> options) =>
        $"""
        NAME:
           {name} - {program.Description}

        USAGE:
           {calledAs} [global options] command [command options] [arguments...]
        {Indent}
        VERSION:
           {version}
        {Indent}
        COMMANDS:
        {Commands(program)}{Indent}
        GLOBAL OPTIONS:
        {ColumnWriter.Format(options)}{Indent}

        """;

    private static string GroupText(string name, Command group) =>
        $"""
        NAME:
           {name} - {group.Description}

        USAGE:
           {name} command [command options] [arguments...]

        COMMANDS:
        {Commands(group)}{Indent}
        OPTIONS:
        {ColumnWriter.Format([.. Options(group), _helpRow])}{Indent}

        """;

    private static string CommandText(string name, Command command)
    {
        string[] description = (command.Description ?? "").Split('\n');
        var options = Options(command);
        string more = description.Length == 1 ? "" : "\nDESCRIPTION:\n" + string.Concat(description.Skip(1).Select(line => line.Length == 0 ? "\n" : $"{Indent}{line}\n"));
        string table = options.IsEmpty ? "" : $"\nOPTIONS:\n{ColumnWriter.Format([.. options])}{Indent}\n";
        return
            $"""
            NAME:
               {name} - {description[0]}

            USAGE:
               {name} {(options.IsEmpty ? "" : "[command options] ")}{command.Arguments.FirstOrDefault()?.HelpName ?? "[arguments...]"}
            {more}{table}
            """;
    }

    private static string Commands(Command parent) => ColumnWriter.Format(
        [.. parent.Subcommands.Where(command => !command.Hidden).Select(command => (string[])[Indent + command.Name, Listed.Summary(command)]), _helpCommandRow]);

    private static ImmutableArray<string[]> Options(Command command) =>
        [.. command.Options.Where(option => !option.Hidden && option is not (HelpOption or VersionOption)).Select(option => (string[])[Indent + Label(option), option.Description ?? ""])];

    /// <summary>The names of an option and its default. An option with a value but no default ends with a blank. A name of one letter has one dash.</summary>
    private static string Label(Option option)
    {
        var names = Listed.Names(option).ToArray();
        string all = string.Join(", ", names.Except(_laterNames));
        return option.ValueType switch
        {
            var type when type == typeof(bool) => all,
            { IsArray: true } => $"{all} [{names[0]} option {names[0]} option]",
            _ => $"{all} {(string.IsNullOrEmpty(option.HelpName) ? "" : $"\"{option.HelpName}\"")}",
        };
    }

    /// <summary>A negative number as a value looks like a flag.</summary>
    private static string ReasonOf(GoFlagResult.Refused refused) => refused.FlagName is [>= '0' and <= '9', ..]
        ? $"{refused.Message}: write -- before the key if the value begins with a dash"
        : refused.Message;

    /// <summary>Like upstream etcdctl, it also prints the help on stdout, except with --strict or on a terminal.</summary>
    private CommandLineReading.Answered RefuseUsage(ImmutableArray<Command> path, string reason, string? word, string help)
    {
        if (!isStrict && (context.OutTerminal is null || context.ErrorTerminal is null))
        {
            context.Out.Write($"Incorrect Usage.\n\n{help}");
        }

        Complain(path, reason, word, $"{programName}: {reason}");
        return new CommandLineReading.Answered(EtcdctlExit.BadArguments);
    }

    private CommandLineReading.Answered RefuseCommand(ImmutableArray<Command> path, string name)
    {
        string reason = $"unknown command '{name}'";
        Complain(path, reason, name, isStrict ? $"{programName}: {reason}" : $"No help topic for '{name}'");
        return new CommandLineReading.Answered(isStrict ? EtcdctlExit.BadArguments : EtcdctlExit.UnknownCommand);
    }

    private void Complain(ImmutableArray<Command> path, string reason, string? word, string lineForPipe) => context.Error.Write(
        context.ErrorTerminal is { } terminal ? CommandLineStyle.Misuse(terminal, path, reason, word) : $"{lineForPipe}\n");
}
