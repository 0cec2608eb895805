using System.CommandLine;
using System.CommandLine.Parsing;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Prints the cluster's names that complete a command line. The scripts of <see cref="CompletionScript"/> call it.</summary>
internal static class LiveNames
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    private delegate Task<IEnumerable<string>> NameList(IFleetApi api);

    public static Command Create(FleetctlSession session)
    {
        var line = new Argument<string>("LINE");
        var command = new Command(CompletionScript.LiveCommand) { line };
        command.Hidden = true;
        command.SetAction(async (parsed, cancel) =>
        {
            using var late = new CancellationTokenSource(_timeout, session.Context.Time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
            await PrintAsync(session, parsed.RootCommandResult.Command, parsed.GetRequiredValue(line), either.Token);
            return ExitCode.Success;
        });
        return command;
    }

    private static async Task PrintAsync(FleetctlSession session, Command root, string line, CancellationToken cancel)
    {
        string[] words = [.. line.TrimStart().Split(' ').Skip(1).SelectMany(word => word.Split('=', word.StartsWith('-') ? 2 : 1))];
        string[] before = [.. words.SkipLast(1).Where(word => word.Length > 0).Select(word => word.Trim('\'', '"'))];
        var typed = root.Parse(before, new() { ResponseFileTokenReplacer = null });
        string? app = before.SkipWhile(word => word != "--app").ElementAtOrDefault(1);
        if (words is [.., not ['-', ..] and var last] && ChooseList(PlaceOf(typed, before.LastOrDefault("")), app, cancel) is { } list)
        {
            await session.RunAsync(typed, WriteAsync, message => message, cancel);

            async Task<int> WriteAsync(IFleetApi api)
            {
                // Other users choose these names, and the shell puts them into a command.
                var names = (await list(api)).Where(name => ShellWord.QuoteIfNeeded(name) == name).Distinct();
                await session.Context.Out.WriteAsync(
                    string.Concat(names.Where(name => name.StartsWith(last, StringComparison.Ordinal)).Select(name => $"{name}\n")));
                return ExitCode.Success;
            }
        }
    }

    /// <summary>Returns the option that waits for its value, or the word of the usage line at which the cursor is.</summary>
    private static string PlaceOf(ParseResult typed, string previous)
    {
        var command = typed.CommandResult.Command;
        var options = command.Options.Concat(typed.RootCommandResult.Command.Options);
        if (options.FirstOrDefault(one => !GoFlags.IsBoolean(one) && Listed.Names(one).Contains(previous)) is { } option)
        {
            return option.Name;
        }

        string usage = command.Arguments.FirstOrDefault()?.Name.Split(" | ").First(form => !form.StartsWith('-')) ?? "";
        string[] places = usage.Split(' ');
        int given = typed.CommandResult.Children.OfType<ArgumentResult>().Sum(argument => argument.Tokens.Count);
        string repeated = usage.Contains("...", StringComparison.Ordinal) ? places[^1] : "";
        return (places.ElementAtOrDefault(given) ?? repeated).Trim('[', ']', '.');
    }

    private static NameList? ChooseList(string place, string? app, CancellationToken cancel) => place switch
    {
        "--app" => async api => (await api.Operations.ListAppsAsync(cancel)).Select(one => one.Name),
        "--machine" or "MACHINE" or "MACHINE|UNIT" =>
            async api => (await api.ListMachinesAsync(cancel)).Select(one => one.Name.Length > 0 ? one.Name : one.Id),
        "NAME" or "SECRET" => async api => (await api.Secrets.ListSecretsAsync(cancel)).Select(one => one.Name),
        "--unit" or "--from" or "UNIT" or "UNIT|DATA" or "NUMBER|UNIT" or "SERVICE" or "TEMPLATE" =>
            api => ListUnitsAsync(api, app, cancel),
        _ => null,
    };

    /// <summary>The local files count too, because the shell offers them only if it gets no name.</summary>
    private static async Task<IEnumerable<string>> ListUnitsAsync(IFleetApi api, string? app, CancellationToken cancel)
    {
        if (app is null)
        {
            var files = new DirectoryInfo(".").EnumerateFiles().Select(file => file.Name);
            return (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name)
                .Concat(files.Where(name => UnitName.HasType(ContainerPaths.AsService(name))));
        }

        var units = (await api.Operations.ListAppsAsync(cancel)).Where(one => one.Name == app).SelectMany(one => one.Units);
        return units.Select(unit => unit.StartsWith($"{app}-", StringComparison.Ordinal) ? unit[(app.Length + 1)..] : unit);
    }
}
