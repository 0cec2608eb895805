using System.CommandLine;
using System.CommandLine.Help;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// Selects the commands and options for help and completion. A symbol without a description exists only for old scripts, and is left out. A hidden symbol is
/// listed, because only the upstream form of the help hides it.
/// </summary>
public static class Listed
{
    public static bool IsDescribed(Symbol symbol) => !string.IsNullOrEmpty(symbol.Description);

    public static IEnumerable<Command> Commands(Command parent) => parent.Subcommands.Where(IsDescribed);

    /// <summary>The options of the last command in a path that begins with the program. The styles answer --help and --version without a declaration.</summary>
    public static IEnumerable<Option> Options(IReadOnlyList<Command> path)
    {
        var inherited = path.Reverse().Skip(1).SelectMany(parent => parent.Options.Where(option => option.Recursive));
        var options = path[^1].Options.Concat(inherited)
            .Where(option => IsDescribed(option) && option is not (HelpOption or VersionOption))
            .Append(new Option<bool>("--help", "-h") { Description = "show the help" });
        return (path.Count == 1 ? options.Append(new Option<bool>("--version") { Description = "print the version" }) : options).DistinctBy(option => option.Name);
    }

    /// <summary>The names of an option, the main name first. A name of one letter has one dash.</summary>
    public static IEnumerable<string> Names(Option option) => GoFlags.Names(option).Select(name => (name.Length == 1 ? "-" : "--") + name);

    public static string Summary(Symbol symbol) => (symbol.Description ?? "").Split('\n')[0];
}
