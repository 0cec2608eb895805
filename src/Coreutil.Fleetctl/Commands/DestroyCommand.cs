using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

internal static class DestroyCommand
{
    /// <summary>etcd syncs concurrent deletes together, and an agent gets them in one assignment.</summary>
    private const int AtOnce = 16;

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(5);

    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("destroy", "Destroy one or more units in the cluster")
        {
            units,

            // Old scripts pass these options. The command does not wait.
            new Option<int>("--block-attempts"),
            new Option<bool>("--no-block"),
        };
        var force = new ForceOption(command);
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => DestroyInTurnAsync(api, parsed, cancel),
            message => $"Error destroying units: {message}",
            cancel));
        return command;

        Task<int> DestroyInTurnAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (app.Read(parsed) is not { } name || parsed.GetRequiredValue(units).Length > 0)
            {
                return DestroyAsync(api, parsed, cancel);
            }

            var target = new CommandTarget(name) { Kind = CommandKind.Destroy };
            return new WaitingLine(api, session.Context).KeepPlaceAsync(target, DestroyWholeAsync, cancel);

            async Task<int> DestroyWholeAsync() =>
                await IsOnlyAwaitedAsync(api, session.Context, name, cancel) ? ExitCode.Success : await DestroyAsync(api, parsed, cancel);
        }

        async Task<int> DestroyAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            string[] words = parsed.GetRequiredValue(units);
            if (await app.FindAsync(api, parsed, cancel) is { } own)
            {
                await CancelEarlierAsync(api, session.Context, words.Length == 0 ? [] : [.. own.Select(words)], cancel);
                return await DestroyAppAsync(api, session.Context, own, words, cancel);
            }

            var named = await force.ExpandAsync(api, parsed, units, cancel);
            await CancelEarlierAsync(api, session.Context, [.. named.Select(UnitName.Mangle)], cancel);
            return await RunAsync(api, session.Context, named, AtOnce, cancel);
        }
    }

    /// <param name="atOnce">1 keeps the order of the units, also if the command is interrupted.</param>
    internal static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, IReadOnlyList<string> units, int atOnce, CancellationToken cancel)
    {
        if (units.Count == 0)
        {
            await context.Error.WriteLineAsync("No units given".AsMemory(), cancel);
            return ExitCode.Success;
        }

        await AdmissionCheck.AskAsync(api, context, new() { Remove = [.. units.Select(UnitName.Mangle)] }, cancel);
        await DeleteAsync(api, context, units, atOnce, cancel);
        return ExitCode.Success;
    }

    private static async Task DeleteAsync(
        IFleetApi api, AppletContext context, IEnumerable<string> units, int atOnce, CancellationToken cancel)
    {
        var unknown = new List<string>();
        foreach (string[] names in units.Select(UnitName.Mangle).Chunk(atOnce))
        {
            Task<bool>[] deletes = [.. names.Select(name => api.DeleteUnitAsync(name, cancel))];
            var all = Task.WhenAll(deletes);
            await all.EndAsync();
            foreach (var (name, delete) in names.Zip(deletes).Where(unit => unit.Second.IsCompletedSuccessfully))
            {
                if (await delete)
                {
                    await context.Out.WriteLineAsync($"Destroyed {name}".AsMemory(), cancel);
                }
                else
                {
                    unknown.Add(name);
                }
            }

            // A failure ends the command only now, so that it has named each unit that is gone.
            await all;
        }

        await UnitTargets.TellUnknownAsync(context, unknown, cancel);
    }

    /// <summary>Cancels the application's earlier commands. Returns true if nothing but those was left of it.</summary>
    private static async Task<bool> IsOnlyAwaitedAsync(IFleetApi api, AppletContext context, string app, CancellationToken cancel)
    {
        bool hasCancelled = await EarlierCommands.CancelAsync(api, context, new(app), "destroy", cancel);
        return hasCancelled && (await api.Operations.ListAppsAsync(cancel)).All(other => other.Name != app);
    }

    private static Task CancelEarlierAsync(IFleetApi api, AppletContext context, string[] units, CancellationToken cancel) =>
        units.Length == 0 ? Task.CompletedTask : EarlierCommands.CancelAsync(api, context, new() { Units = units }, "destroy", cancel);

    private static async Task<int> DestroyAppAsync(
        IFleetApi api, AppletContext context, AppUnits app, string[] words, CancellationToken cancel)
    {
        await AdmissionCheck.AskAsync(api, context, new() { Remove = [.. app.Select(words)] }, cancel);

        // A deployment would go on to create its remaining units.
        var deployments = words.Length == 0 ? await api.Operations.ListDeploymentsAsync(cancel) : [];
        if (deployments.LastOrDefault(one => one.Plan.App == app.Name) is { Progress: { IsOver: false, IsCommitted: false } } last)
        {
            await api.Operations.AbortDeploymentAsync(last.Number, cancel);
            context.Error.WriteLine($"Deployment {last.Number} is being aborted.");
        }

        if (words.Length == 0 && app.Preview is { } preview)
        {
            return await EndPreviewAsync(api, context, app, preview.Id, cancel);
        }

        var settings = (await api.ListUnitsAsync(cancel)).Where(unit => app.Contains(unit.Name))
            .ToDictionary(unit => unit.Name, unit => XFleetRequirements.Read(unit.Name, unit.File).Application);
        string[] staying = words.Length == 0 ? await FindStayingAsync(api, app.Name, [.. settings.Values], cancel) : [];
        if (words.Length == 0 && app.Id is { } id)
        {
            await EndAsync(api, context, app, id, cancel);
        }
        else
        {
            var turns = app.Select(words)
                .GroupBy(name => AppRemoval.TurnOf(name, settings.GetValueOrDefault(name, ApplicationSettings.None)));
            foreach (var units in turns.OrderBy(turn => turn.Key))
            {
                await DeleteAsync(api, context, units, AtOnce, cancel);
            }
        }

        await TellStayingAsync(context, staying);
        return ExitCode.Success;
    }

    private static async Task<int> EndPreviewAsync(IFleetApi api, AppletContext context, AppUnits app, string id, CancellationToken cancel)
    {
        var kills = new KillReport(api, context);
        await kills.UpdateAsync(cancel);
        await EndAsync(api, context, app, id, cancel);
        await kills.UpdateAsync(cancel);
        context.Error.WriteLine($"The preview {app.Name} has ended. Secrets stay, and so does data that was not its own.");
        await TellStayingAsync(context, await FindStayingAsync(api, app.Name, units: [], cancel));
        return ExitCode.Success;
    }

    private static async Task EndAsync(IFleetApi api, AppletContext context, AppUnits app, string id, CancellationToken cancel)
    {
        var first = await new WaitingLine(api, context).SendAsync(() => AskAsync(cancel), cancel);
        if (first.IsRemoved && (await api.Operations.ListAppsAsync(cancel)).Any(other => other.Name == app.Name))
        {
            throw new FleetApiException($"{app.Name} was deployed again meanwhile, and stays: see 'fleetctl apps'");
        }

        string waiting = app.Preview is null ? "the engine has yet to remove the units" : "the preview is being removed";
        var end = await new OperationWatch(context, "The removal continues in the cluster.")
            .UntilAsync(AskAsync, one => one.IsRemoved ? null : waiting, _timeout, cancel);
        context.Out.Write(string.Concat(app.Select([]).Select(unit => $"Destroyed {unit}\n")));
        context.Error.Note(end.Warnings);

        Task<PreviewEnd> AskAsync(CancellationToken limit) => api.Operations.EndAppAsync(id, app.Preview is not null, limit);
    }

    private static Task TellStayingAsync(AppletContext context, string[] staying) =>
        context.Error.WriteAsync(staying.Length == 0 ? "" : $"These stay:\n  {string.Join("\n  ", staying)}\n");

    private static async Task<string[]> FindStayingAsync(IFleetApi api, string app, ApplicationSettings[] units, CancellationToken cancel)
    {
        var copies = await api.Data.ListDataAsync(withSizes: false, cancel);
        var machines = await api.ListMachinesAsync(cancel);
        var secured = units.Where(unit => unit.RouteCertificate is null).SelectMany(unit => unit.Routes).Where(route => route.IsSecure);
        return
        [
            .. copies.Where(copy => copy.Users.Any(user => user.App == app))
                .Select(copy => $"the data {copy.Data} on {MachineLegend.Of(copy.MachineId, machines, isFull: false)}"),
            .. units.Any(unit => unit.Backup is not null) ? (string[])["the snapshots of its backups"] : [],
            .. units.SelectMany(unit => unit.SecretNames).Distinct().Select(name => $"the secret {name}"),
            .. secured.Select(route => $"the certificate of {route.Host}, until it expires").Distinct(),
        ];
    }
}
