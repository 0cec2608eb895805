using System.CommandLine;
using System.Globalization;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Fleetctl;

/// <summary>
/// The command line of fleetctl. It accepts everything that fleet 0.x (Go's flag package) and 1.0 (cobra) accept: one or two dashes, <c>=</c> or a blank, and
/// flags anywhere before <c>--</c>. An unknown flag or command is an error on stderr with exit code 2. Upstream fleet 1.0 prints its usage and exits with 0.
/// </summary>
internal sealed class FleetctlStyle(string program, string version) : CommandLineStyle
{
    /// <summary>The names that other tools have for the same commands.</summary>
    private static readonly Dictionary<string, string> _synonyms = new(StringComparer.Ordinal)
    {
        ["delete"] = "destroy",
        ["ls"] = "list-units",
        ["ps"] = "list-units",
        ["rm"] = "destroy",
    };

    /// <summary>
    /// The commands of fleet 1.0, and adopt. A later command does not take their short forms away: <c>lo</c> means load, although logs
    /// exists.
    /// </summary>
    private static readonly string[] _earlierCommands =
    [
        "cat", "destroy", "fd-forward", "help", "journal", "list-machines", "list-unit-files", "list-units", "load", "restart", "ssh", "start", "status", "stop",
        "submit", "unload", "verify", "version", "adopt",
    ];

    protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments)
    {
        if (arguments is ["version" or "-v" or "-version" or "--version", ..])
        {
            context.Out.WriteLine($"{program} version {version}");
            return new CommandLineReading.Answered(ExitCode.Success);
        }

        // Flags may stand before the command. Find the command first, because several commands can have a flag with the same name.
        var command = FindCommand(root, arguments);
        bool wantsHelp = false;
        var divided = BeforeForeignCommand(root, command, arguments);
        var innermost = FindPath(root, WithoutFlags(root, command, arguments)).LastOrDefault();
        var parsed = GoFlags.Parse(divided, FindFlag, isInterspersed: true);
        if (parsed is GoFlagResult.Refused refused)
        {
            string message = refused.Message.Replace("flag provided but not defined: -", "unknown flag: --", StringComparison.Ordinal);
            return Refuse(context, command?.Name == "setup" ? $"{message}. The options of 'coreutil setup' go behind --" : message);
        }

        if (parsed is not GoFlagResult.Parsed { } read)
        {
            wantsHelp = true;
            read = new GoFlagResult.Parsed([], [.. WithoutFlags(root, command, arguments)]);
        }

        var words = read.Words;
        if (words.Length == 0 || Find(root, words[0])?.Name == "help")
        {
            context.Out.Write(HelpFor(context, root, FindPath(root, words.Skip(1))));
            return new CommandLineReading.Answered(ExitCode.Success);
        }

        var path = FindPath(root, words);
        if (path.Length == 0)
        {
            string? meant = _synonyms.GetValueOrDefault(words[0]) ?? Spelling.Nearest(words[0], root.Subcommands.Where(known => !known.Hidden).Select(known => known.Name));
            return Refuse(context, $"unknown command \"{words[0]}\" for \"{program}\"{(meant is null ? "" : $", did you mean \"{meant}\"?")}");
        }

        if (wantsHelp)
        {
            context.Out.Write(HelpFor(context, root, path));
            return new CommandLineReading.Answered(ExitCode.Success);
        }

        command = path[^1];
        bool runsAlone = command.Action is not null && words.Length == path.Length;
        if (command.Subcommands.Count > 0 && !runsAlone)
        {
            string choices = string.Join(", ", command.Subcommands.Select(choice => choice.Name));
            return Refuse(context, $"\"{program} {command.Name}\" needs one of these commands: {choices}");
        }

        if (read.Flags.FirstOrDefault(flag => !root.Options.Contains(flag.Option) && !command.Options.Contains(flag.Option)) is { Option: not null } foreign)
        {
            return Refuse(context, $"unknown flag: {foreign.Option.Name}");
        }

        // Use the last value of a repeated flag, unless it takes a list.
        var repeated = read.Flags.GroupBy(flag => flag.Option);
        GoFlagValue[] flags = [.. repeated.SelectMany(same => same.Key is Option<string[]> ? same : same.TakeLast(1))];
        var ofRoot = flags.Where(flag => root.Options.Contains(flag.Option)).SelectMany(flag => flag.Words);
        var ofCommand = flags.Where(flag => command.Options.Contains(flag.Option)).SelectMany(flag => flag.Words);
        return new CommandLineReading.Canonical([.. ofRoot, .. NamesOf(path), .. ofCommand, "--", .. words.Skip(path.Length)]);

        // Two subcommands can have a flag with the same name too.
        Option? FindFlag(string name) => (innermost is null ? null : GoFlags.Find(innermost, name)) ?? FindOption(root, command, name);
    }

    protected override string Placeholder(Argument argument) => argument.Name;

    /// <summary>The value of a flag may look like a command. Behind a wrong word, any command serves to read the flags.</summary>
    private static Command? FindCommand(Command root, IReadOnlyList<string> arguments)
    {
        Command[] named = [.. arguments.Select(argument => Find(root, argument)).OfType<Command>().Distinct()];
        return Array.Find(named, IsFirstWord) ?? named.FirstOrDefault();

        bool IsFirstWord(Command command) => Find(root, WithoutFlags(root, command, arguments).FirstOrDefault("")) == command;
    }

    private static Option? FindOption(Command root, Command? command, string name)
    {
        Command[] owners = command is null ? [root] : [command, .. command.Subcommands, root];
        return owners.Select(owner => GoFlags.Find(owner, name)).FirstOrDefault(option => option is not null);
    }

    /// <summary>Returns the arguments that are neither flags nor their values.</summary>
    private static IEnumerable<string> WithoutFlags(Command root, Command? command, IReadOnlyList<string> arguments)
    {
        for (int at = 0; at < arguments.Count; at++)
        {
            if (!arguments[at].StartsWith('-'))
            {
                yield return arguments[at];
            }
            else if (FindOption(root, command, arguments[at].TrimStart('-')) is { } option && !GoFlags.IsBoolean(option))
            {
                at++;
            }
        }
    }

    /// <summary>Returns the command that the first word names, and its subcommand if the second word names one.</summary>
    private static Command[] FindPath(Command parent, IEnumerable<string> words) =>
        words.FirstOrDefault() is { } word && Find(parent, word) is { } command ? [command, .. FindPath(command, words.Skip(1))] : [];

    private static string[] NamesOf(Command[] path) => [.. path.Select(command => command.Name)];

    /// <summary>Finds a command by its name, or by an unambiguous beginning of its name, like cobra.</summary>
    private static Command? Find(Command root, string name)
    {
        if (root.Subcommands.FirstOrDefault(command => command.Name == name) is { } exact)
        {
            return exact;
        }

        Command[] beginnings = [.. root.Subcommands.Where(command => !command.Hidden && name.Length > 0 && command.Name.StartsWith(name, StringComparison.Ordinal))];
        if (beginnings.Length > 1)
        {
            // "for" and "se" have meant forget-machine and secret since before these commands existed.
            beginnings = Array.FindAll(beginnings, command => command.Name is not ("forward" or "setup"));
        }

        return beginnings.Length == 1 ? beginnings[0] : Array.FindAll(beginnings, command => _earlierCommands.Contains(command.Name)) is [var earlier] ? earlier : null;
    }

    /// <summary>
    /// In <c>ssh MACHINE uptime -p</c> and <c>exec UNIT ls -l</c>, everything after the target belongs to the remote command. Inserts
    /// <c>--</c> there, unless the user has written it.
    /// </summary>
    private static List<string> BeforeForeignCommand(Command root, Command? command, IReadOnlyList<string> arguments)
    {
        List<string> all = [.. arguments];
        int at = 0;
        for (bool hasCommand = false; at < all.Count && all[at] != "--"; at++)
        {
            if (all[at].StartsWith('-'))
            {
                string name = all[at].TrimStart('-');
                var option = GoFlags.Find(root, name) ?? (command is null ? null : GoFlags.Find(command, name));
                at += option is not null && !GoFlags.IsBoolean(option) ? 1 : 0;
            }
            else if (!hasCommand)
            {
                if (Find(root, all[at])?.Name is not ("ssh" or "exec"))
                {
                    return all;
                }

                hasCommand = true;
            }
            else
            {
                bool isNamedByFlag = all.Take(at).Any(word => word.TrimStart('-').Split('=')[0] is "machine" or "unit" or "m" or "u" && word.StartsWith('-'));
                all.Insert(isNamedByFlag && command?.Name == "ssh" ? at : at + 1, "--");
                return all;
            }
        }

        return all;
    }

    private CommandLineReading.Answered Refuse(AppletContext context, string message)
    {
        context.Error.WriteLine($"Error: {message}");
        context.Error.WriteLine($"Run '{program} --help' for usage.");
        return new CommandLineReading.Answered(ExitCode.Usage);
    }

    private string HelpFor(AppletContext context, Command root, Command[] path) =>
        context.OutTerminal is { } terminal ? Help(root, [.. NamesOf(path)], terminal)
        : path.Length == 0 ? TopHelp(root)
        : CommandHelp(root, path);

    private string TopHelp(Command root)
    {
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"NAME:\n\t{program} - {root.Description}\n\nUSAGE:\n\t{program}\n\nVERSION:\n\t{version}\n\nCOMMANDS:\n");
        return text.Append(Commands(root)).Append("\nOPTIONS:\n").Append(Options(root)).Append('\n').ToString();
    }

    private string CommandHelp(Command root, Command[] path)
    {
        var command = path[^1];
        string name = string.Join(' ', NamesOf(path));
        var text = new StringBuilder();
        string arguments = string.Concat(command.Arguments.Select(argument => $" {argument.Name}"));
        text.Append(CultureInfo.InvariantCulture, $"NAME:\n\t{name} - {command.Description}\n\nUSAGE:\n\t{program} {name}{arguments}\n");
        if (command.Subcommands.Count > 0)
        {
            text.Append("\nCOMMANDS:\n").Append(Commands(command));
        }

        string own = Options(command);
        if (own.Length > 0)
        {
            text.Append("\nOPTIONS:\n").Append(own);
        }

        return text.Append("\nGLOBAL OPTIONS:\n").Append(Options(root)).Append('\n').ToString();
    }

    private static StringBuilder Commands(Command parent)
    {
        var text = new StringBuilder();
        var shown = parent.Subcommands.Where(command => !command.Hidden);
        foreach (var command in shown.OrderBy(command => command.Name, StringComparer.Ordinal))
        {
            // Go's tabwriter uses cells of eight characters here, so names of up to seven letters need a second tab.
            string gap = command.Name.Length < 8 ? "\t\t" : "\t";
            text.Append(CultureInfo.InvariantCulture, $"\t{command.Name}{gap}{command.Description}\n");
        }

        return text;
    }

    /// <summary>Formats the options like pflag: names and types are padded to the longest, and the default is in parentheses.</summary>
    private static string Options(Command command)
    {
        var rows = command.Options.Where(IsShown).OrderBy(option => option.Name, StringComparer.Ordinal)
            .Select(option => (Left: $"      {option.Name}{TypeOf(option)}", Right: option.Description + DefaultSuffix(option))).ToArray();
        int width = rows.Select(row => row.Left.Length).DefaultIfEmpty().Max();
        return string.Concat(rows.Select(row => $"{row.Left.PadRight(width)}   {row.Right}\n"));
    }

    /// <summary>The help omits deprecated flags, which exist only for old scripts.</summary>
    private static bool IsShown(Option option) =>
        !option.Hidden && option.Name is not ("--help" or "-?") && Listed.IsDescribed(option);

    private static string TypeOf(Option option) => GoFlags.IsBoolean(option) ? ""
        : option.ValueType == typeof(int) ? " int"
        : option.ValueType == typeof(double) ? " float"
        : option.ValueType == typeof(TimeSpan) || option.ValueType == typeof(TimeSpan?) ? " duration"
        : " string";

    private static string DefaultSuffix(Option option) => !option.HasDefaultValue ? "" : option.GetDefaultValue() switch
    {
        string { Length: > 0 } text => $" (default {GoQuote.Quote(text)})",
        int number and not 0 => string.Create(CultureInfo.InvariantCulture, $" (default {number})"),
        double number and not 0 => string.Create(CultureInfo.InvariantCulture, $" (default {number})"),
        TimeSpan => $" (default {option.HelpName})",
        true => " (default true)",
        _ => "",
    };
}
