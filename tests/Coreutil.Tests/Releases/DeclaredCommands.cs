using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Releases;

/// <summary>Lists the applets, commands and flags that the parser gets, including hidden ones and aliases.</summary>
internal static class DeclaredCommands
{
    public static IEnumerable<string> List() => AppletTable.All.SelectMany(List);

    private static List<string> List(Applet applet)
    {
        var environment = new WatchedEnvironment([]);
        List<string> entries = [$"applet {applet.Name}"];
        Add(entries, applet.Name, applet.CreateCommand(environment.Context));
        entries.AddRange(environment.Entries(applet.Name));
        return entries;
    }

    private static void Add(List<string> entries, string path, Command command)
    {
        foreach (var option in command.Options)
        {
            string value = GoFlags.IsBoolean(option) ? "" : " VALUE";
            entries.AddRange(option.Aliases.Prepend(option.Name).Select(name => $"flag {path} {name}{value}"));
            if (option.HasDefaultValue)
            {
                // A default may come from a variable, which the environment then notes.
                option.GetDefaultValue();
            }
        }

        foreach (var child in command.Subcommands)
        {
            entries.AddRange(child.Aliases.Prepend(child.Name).Select(name => $"command {path} {name}"));
            Add(entries, $"{path} {child.Name}", child);
        }
    }
}
