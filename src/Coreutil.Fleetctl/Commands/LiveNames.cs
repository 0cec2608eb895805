using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Prints the cluster's names that complete a command line. The scripts of <see cref="CompletionScript"/> call it.</summary>
internal static class LiveNames
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    public static Command Create(FleetctlSession session)
    {
        var line = new Argument<string>("LINE");
        var command = new Command(CompletionScript.LiveCommand) { line };
        command.Hidden = true;
        command.SetAction(async (parsed, cancel) =>
        {
            using var deadline = new Deadline(_timeout, session.Context.Time, cancel);
            var typed = new TypedLine(parsed.GetRequiredValue(line), parsed.RootCommandResult.Command);
            if (typed.FindKind() != NameKind.None)
            {
                var (output, limit) = (session.Context.Out, deadline.Token);
                await session.RunAsync(typed.Parsed, api => PrintAsync(api, typed, output, limit), message => message, limit);
            }

            return ExitCode.Success;
        });
        return command;
    }

    private static async Task<int> PrintAsync(IFleetApi api, TypedLine line, TextWriter output, CancellationToken cancel)
    {
        var names = await ListAsync(api, line, cancel);
        var fitting = names.Where(name => name.StartsWith(line.Beginning!, StringComparison.Ordinal)).Distinct();

        // Other users choose these names, and the shell puts them into a command.
        var harmless = fitting.Where(name => ShellWord.QuoteIfNeeded(name) == name);
        output.Write(string.Concat(harmless.Select(name => $"{name}\n")));
        return ExitCode.Success;
    }

    private static async Task<IEnumerable<string>> ListAsync(IFleetApi api, TypedLine line, CancellationToken cancel) =>
        line.FindKind() switch
        {
            NameKind.Application => (await api.Operations.ListAppsAsync(cancel)).Select(app => app.Name),
            NameKind.Machine => (await api.ListMachinesAsync(cancel)).Select(one => one.Name.Length > 0 ? one.Name : one.Id),
            NameKind.Secret => (await api.Secrets.ListSecretsAsync(cancel)).Select(secret => secret.Name),
            _ => await ListUnitsAsync(api, line.App, cancel),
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
