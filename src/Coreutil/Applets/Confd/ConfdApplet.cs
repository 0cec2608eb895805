using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Confd;

/// <summary>Keeps configuration files up to date from templates and keys.</summary>
internal static class ConfdApplet
{
    /// <summary>The upstream release with the same behaviour.</summary>
    public const string CompatibleVersion = "0.16.0";

    public static Applet Declaration { get; } = new()
    {
        Name = "confd",
        Summary = "render configuration files from templates and the keys of a store",
        ManSection = 1,
        KeepsUmask = true,
        CreateCommand = CreateCommand,
        Style = new ConfdStyle(),
    };

    private static RootCommand CreateCommand(AppletContext context)
    {
        var flags = new ConfdFlags();
        var root = new RootCommand(Declaration.Summary);
        // Go's flag package handles -h itself. Remove the options that the framework adds.
        root.Options.Clear();
        foreach (var option in flags.All)
        {
            root.Options.Add(option);
        }

        root.Arguments.Add(flags.Words);
        root.SetAction((parsed, cancel) => ConfdCommand.RunAsync(context, flags, parsed, cancel));
        return root;
    }
}
