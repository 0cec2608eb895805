using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Etcd;

/// <summary>The etcd daemon with the flags of etcd 2.3, 3.5 and 3.6, and the older ones of 0.4.</summary>
internal static class EtcdApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "etcd",
        Summary = "the key-value daemon: etcd's v2 API on a durable log",
        ManSection = 1,
        CreateCommand = CreateCommand,
        Style = new EtcdStyle(
            hasV3 =>
            [
                $"etcd Version: {(hasV3 ? ServerVersion.WithV3 : ServerVersion.WithoutV3)}",
                $"Git SHA: coreutil-{ProgramVersion.Current}",
                $"Go Version: none (.NET {Environment.Version})",
                $"Go OS/Arch: linux/{Abi.Current.GoName}",
            ],
            EtcdFlagValues.Refuse,
            (context, failure) => EtcdCommand.FormatLine(
                context.Time.GetLocalNow(), LogLevel.Error, "", $"etcdmain: error verifying flags, {failure}. See 'etcd --help'.")),
    };

    private static RootCommand CreateCommand(AppletContext context)
    {
        var root = new RootCommand(Declaration.Summary);
        foreach (var own in root.Options.ToArray())
        {
            root.Options.Remove(own);
        }

        foreach (var flag in EtcdFlags.All)
        {
            root.Options.Add(flag.ToOption());
        }

        root.Options.Add(new Option<bool>("--version") { Description = "print the version and exit" });
        root.SetAction((parsed, cancel) =>
        {
            var given = parsed.CommandResult.Children.OfType<System.CommandLine.Parsing.OptionResult>()
                .Where(result => !result.Implicit)
                .ToImmutableDictionary(result => result.Option.Name[2..], result => string.Join(',', result.Tokens.Select(token => token.Value)));
            return EtcdCommand.RunAsync(context, given, cancel);
        });
        return root;
    }
}
