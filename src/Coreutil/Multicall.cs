using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;

namespace Coreutil;

/// <summary>
/// Selects the applet by the name with which the program was called, or else by the first argument. It also implements the options of <c>coreutil</c> itself.
/// </summary>
internal static class Multicall
{
    public const string ProgramName = "coreutil";

    public static async Task<int> RunAsync(
        ImmutableArray<Applet> applets, AppletContext context, string[] commandLine, CancellationToken cancel)
    {
        string[] arguments = commandLine[1..];
        // Remove the leading dash that a login shell has in its name.
        string name = Path.GetFileName(commandLine[0]).TrimStart('-');
        if (Find(applets, name) is { } byName)
        {
            return await InvokeAsync(byName, context, arguments, cancel);
        }

        switch (arguments)
        {
            case [] or ["--help" or "-h"]:
                await WriteListAsync(applets, context);
                return ExitCode.Success;
            case ["--version" or "-v"]:
                context.Out.WriteLine($"{ProgramName} {ProgramVersion.Current}");
                // This line has no second field, because scripts take the version from all lines with cut -d' ' -f2 or with awk.
                context.Out.WriteLine($"  commit={BuiltCommit.Read()}");
                return ExitCode.Success;
            case ["--list"]:
                foreach (var applet in applets.Where(applet => !applet.IsHidden))
                {
                    context.Out.WriteLine(applet.Name);
                }

                return ExitCode.Success;
            case ["--install", ..]:
                return await LinkInstaller.RunAsync(applets, context, arguments[1..]);
            case ["completion", .. var words]:
                return await Completion.RunAsync(applets, context, words);
            case ["help"]:
                await WriteListAsync(applets, context);
                return ExitCode.Success;
            case ["help", var topic, .. var names]:
                return Find(applets, topic) is { } described
                    ? await HelpAsync(described, context, names)
                    : await RefuseAsync(context, topic);
            default:
                return Find(applets, arguments[0]) is { } chosen
                    ? await InvokeAsync(chosen, context, arguments[1..], cancel)
                    : await RefuseAsync(context, arguments[0]);
        }
    }

    private static Task<int> InvokeAsync(Applet applet, AppletContext context, string[] arguments, CancellationToken cancel)
    {
        if (!applet.KeepsUmask)
        {
            Umask.ForbidWritesOfOthers();
        }

        return applet.InvokeAsync(context, arguments, cancel);
    }

    private static Applet? Find(ImmutableArray<Applet> applets, string name) => applets.FirstOrDefault(applet => applet.Name == name);

    /// <summary>Prints the complete help of an applet or of one of its commands, also into a pipe.</summary>
    private static async Task<int> HelpAsync(Applet applet, AppletContext context, string[] names)
    {
        await context.Out.WriteAsync(applet.Style.Help(applet.CreateNamedCommand(context), names, context.OutTerminal));
        return ExitCode.Success;
    }

    public static async Task<int> RefuseAsync(AppletContext context, string name)
    {
        string what = name.StartsWith('-') ? "option" : "applet";
        await context.Error.WriteLineAsync($"{ProgramName}: unknown {what} '{name}'; '{ProgramName} --list' names the applets");
        return name.StartsWith('-') ? ExitCode.Usage : ExitCode.NotFound;
    }

    private static Task WriteListAsync(ImmutableArray<Applet> applets, AppletContext context)
    {
        var page = new HelpPage(context.OutTerminal);
        page.AddText(
            $"""
            {ProgramName} {ProgramVersion.Current}: etcd, fleet and confd as one static binary

            usage: {ProgramName} APPLET [arguments]
                   {ProgramName} help APPLET [COMMAND]
                   {ProgramName} {Completion.Usage}
                   {ProgramName} --install DIR [--hard] [--force]
                   {ProgramName} --list | --version
                   APPLET [arguments]    (by a link of that name)
            """);
        page.AddList("applets", applets.Where(applet => !applet.IsHidden).Select(applet => (applet.Name, applet.Summary)));
        return context.Out.WriteAsync(page.ToString());
    }
}
