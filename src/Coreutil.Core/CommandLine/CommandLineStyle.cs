using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using System.Globalization;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// Defines how a family of programs reads its arguments and writes its help. A style converts the arguments into a canonical form for System.CommandLine: every
/// option as <c>--name=value</c>, then <c>--</c> and the positional words. Or it answers by itself, for example with help.
/// </summary>
public abstract class CommandLineStyle
{
    public static CommandLineStyle Modern { get; } = new ModernStyle();

    public HelpOutline? Outline { get; init; }

    public static CommandLineStyle ModernWith(HelpOutline outline) => new ModernStyle { Outline = outline };

    /// <summary>Reads <paramref name="arguments"/>, runs the chosen action and returns the exit code.</summary>
    public async Task<int> InvokeAsync(Command root, AppletContext context, IReadOnlyList<string> arguments, CancellationToken cancel) =>
        await CarryOutAsync(root, context, Read(root, context, arguments), cancel);

    protected async Task<int> CarryOutAsync(Command root, AppletContext context, CommandLineReading reading, CancellationToken cancel)
    {
        switch (reading)
        {
            case CommandLineReading.Answered answered:
                return answered.ExitCode;
            case CommandLineReading.Chosen chosen:
                return await chosen.RunAsync(cancel);
            case CommandLineReading.Canonical canonical:
                var parsed = root.Parse(canonical.Arguments, new ParserConfiguration { EnablePosixBundling = false, ResponseFileTokenReplacer = null });
                if (parsed.Action is HelpAction)
                {
                    var names = parsed.Tokens.Where(token => token.Type == TokenType.Command).Select(token => token.Value);
                    await context.Out.WriteAsync(Help(root, names, context.OutTerminal).AsMemory(), cancel);
                    return ExitCode.Success;
                }

                return await RunAsync(parsed, context, cancel);
            default:
                throw new InvalidOperationException("unknown reading");
        }
    }

    /// <summary>
    /// The help for people, which lists everything that works. A style with an upstream form of the help uses it only on a terminal.
    /// <paramref name="names"/> selects a command below <paramref name="root"/>. Unknown names are skipped.
    /// </summary>
    public string Help(Command root, IEnumerable<string> names, Terminal? terminal)
    {
        List<Command> path = [root];
        foreach (string name in names)
        {
            path.AddRange(path[^1].Subcommands.Where(child => child.Name == name));
        }

        var command = path[^1];
        string next = command.Subcommands.Count == 0 ? "" : command.Action is null ? "COMMAND" : "[COMMAND]";
        string[] usage = [.. path.Select(part => part.Name), "[options]", next, .. command.Arguments.Select(Placeholder)];
        var inherited = path.SkipLast(1).SelectMany(parent => parent.Options).ToHashSet();
        var options = Listed.Options(path).Where(option => Outline is null || !inherited.Contains(option)).OrderBy(inherited.Contains);
        List<(string Name, string Heading, (string, string) Row)> entries =
        [
            .. Listed.Commands(command).Select(child => (child.Name, "Commands", (child.Name, Listed.Summary(child)))),
            .. options.Select(one => (one.Name, inherited.Contains(one) ? "Global options" : HeadingOf(one), Describe(one))),
        ];
        var page = new HelpPage(terminal);
        page.AddText($"{command.Description}\n\nUsage: {string.Join(' ', usage.Where(word => !string.IsNullOrWhiteSpace(word)))}");
        page.AddList("Arguments", command.Arguments.Where(Listed.IsDescribed).Select(argument => (argument.Name, Listed.Summary(argument))));
        page.AddExamples(Outline?.ExamplesOf(path) ?? []);
        foreach (var (heading, members) in path.Count == 1 ? Outline?.Groups ?? [] : [])
        {
            page.AddList(heading, members.Select(name => entries.First(entry => entry.Name == name).Row));
            entries.RemoveAll(entry => members.Contains(entry.Name));
        }

        foreach (var section in entries.GroupBy(entry => entry.Heading, entry => entry.Row))
        {
            page.AddList(section.Key, section);
        }

        if (Outline is not null && inherited.Any(option => option.Recursive && option is not HelpOption))
        {
            page.AddText($"'{root.Name} --help' has the options for all commands.");
        }

        return page.ToString();
    }

    /// <summary>Formats a usage error for a terminal. The upstream programs add their whole help, which scrolls the error away.</summary>
    public static string Misuse(Terminal terminal, IReadOnlyList<Command> path, string message, string? word)
    {
        var known = Listed.Commands(path[^1]).Select(child => child.Name).Concat(Listed.Options(path).SelectMany(GoFlags.Names));
        string guess = word is not null && Spelling.Nearest(word, known) is { } meant && meant != word ? $", did you mean '{meant}'?" : "";
        return terminal.Wrap($"{path[0].Name}: {message}{guess}\nRun '{string.Join(' ', path.Select(part => part.Name))} --help' for usage.\n");
    }

    /// <summary>The section of an option in <see cref="Help"/>.</summary>
    protected virtual string HeadingOf(Option option) => "Options";

    /// <summary>The form of an argument in the usage line of <see cref="Help"/>.</summary>
    protected virtual string Placeholder(Argument argument)
    {
        string name = argument.Name + (argument.Arity.MaximumNumberOfValues > 1 ? "..." : "");
        return argument.HelpName ?? (argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name);
    }

    /// <summary>The default of an option in <see cref="Help"/>.</summary>
    protected virtual string? DefaultOf(Option option) => !option.HasDefaultValue ? null : option.GetDefaultValue() switch
    {
        bool isOn => isOn ? "true" : null,
        TimeSpan => option.HelpName,
        IConvertible value => value.ToString(CultureInfo.InvariantCulture),
        _ => null,
    };

    protected abstract CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments);

    /// <summary>Runs the parsed command. If the parser reports errors, it writes one line with a usage error instead.</summary>
    protected virtual async Task<int> RunAsync(ParseResult parsed, AppletContext context, CancellationToken cancel)
    {
        // Show the last error, because it is the most specific. The parser reports a missing command before the word that was meant as a command.
        if (parsed.Errors.Count > 0)
        {
            await context.Error.WriteLineAsync($"{parsed.RootCommandResult.Command.Name}: {parsed.Errors[^1].Message}".AsMemory(), cancel);
            return ExitCode.Usage;
        }

        return await parsed.InvokeAsync(
            new InvocationConfiguration
            {
                Output = context.Out,
                Error = context.Error,
                EnableDefaultExceptionHandler = false,
                // ProcessContext handles signals. It cancels the token and knows the exit codes.
                ProcessTerminationTimeout = null,
            },
            cancel);
    }

    private (string Label, string Description) Describe(Option option)
    {
        bool showsDefault = DefaultOf(option) is not (null or "" or "false") && option.Description?.Contains("(default", StringComparison.Ordinal) != true;
        return (
            string.Join(", ", Listed.Names(option)) + (GoFlags.IsBoolean(option) ? "" : " VALUE"),
            option.Description + (showsDefault ? $" (default: {DefaultOf(option)})" : ""));
    }

    /// <summary>The style of programs without an upstream original. System.CommandLine reads their arguments.</summary>
    private sealed class ModernStyle : CommandLineStyle
    {
        protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments)
        {
            root.Add(new HelpOption());
            root.Add(new VersionOption());
            return new CommandLineReading.Canonical([.. arguments]);
        }

        /// <summary>Refuses unknown options. The parser treats them as arguments, and the program would search for a unit with that name.</summary>
        protected override async Task<int> RunAsync(ParseResult parsed, AppletContext context, CancellationToken cancel)
        {
            bool mayBeWords = parsed.Tokens.Any(token => token.Type == TokenType.DoubleDash);
            var words = parsed.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens).Select(token => token.Value);
            if (!mayBeWords && words.Concat(parsed.UnmatchedTokens).FirstOrDefault(word => word.Length > 1 && word[0] == '-') is { } unknown)
            {
                await context.Error.WriteLineAsync($"{parsed.RootCommandResult.Command.Name}: unrecognized option '{unknown}'".AsMemory(), cancel);
                return ExitCode.Usage;
            }

            return await base.RunAsync(parsed, context, cancel);
        }
    }
}
