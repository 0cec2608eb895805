using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

internal static class DestroyCommand
{
    /// <summary>etcd syncs concurrent deletes together, and an agent gets them in one assignment.</summary>
    private const int AtOnce = 16;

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
            async api => await app.FindAsync(api, parsed, cancel) is { } own
                ? await DestroyAppAsync(api, session.Context, own, parsed.GetRequiredValue(units), cancel)
                : await RunAsync(api, session.Context, await force.ExpandAsync(api, parsed, units, cancel), AtOnce, cancel),
            message => $"Error destroying units: {message}",
            cancel));
        return command;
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

        return ExitCode.Success;
    }

    private static async Task<int> DestroyAppAsync(
        IFleetApi api, AppletContext context, AppUnits app, string[] words, CancellationToken cancel)
    {
        // A deployment would go on to create its remaining units.
        var last = words.Length == 0 ? (await api.Operations.ListDeploymentsAsync(cancel)).LastOrDefault() : null;
        if (last is { Progress: { IsOver: false, IsCommitted: false } } && last.Plan.App == app.Name)
        {
            await api.Operations.AbortDeploymentAsync(last.Number, cancel);
        }

        // A prefix with a password outlasts the route around it, which would get its requests. Templates go after their instances, so
        // that a second attempt still finds the instances that a scale has made.
        var guarded = (await api.ListUnitsAsync(cancel))
            .Where(unit => app.Contains(unit.Name) && XFleetRequirements.Read(unit.Name, unit.File).Application.Site.Password is not null)
            .Select(unit => unit.Name).ToHashSet();
        var turns = app.Select(words).GroupBy(name => (guarded.Contains(name), UnitName.IsTemplate(name)));
        foreach (var units in turns.OrderBy(turn => turn.Key))
        {
            await RunAsync(api, context, [.. units], AtOnce, cancel);
        }

        return ExitCode.Success;
    }
}
