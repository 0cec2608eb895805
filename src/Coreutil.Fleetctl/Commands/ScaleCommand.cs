using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Older;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Starts and destroys numbered instances of a template. This command is an addition of coreutil.</summary>
internal static class ScaleCommand
{
    private const int MostInstances = OperationRequest.MaxUnits;

    internal sealed record Request(IReadOnlyList<string> Words, WaitPolicy Policy, bool IsDryRun)
    {
        public AppUnits? App { get; init; }
    }

    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("TEMPLATE COUNT") { Arity = ArgumentArity.ZeroOrMore };
        var isDryRun = new Option<bool>("--dry-run") { Description = "Print the changes, and do not make them" };
        var wait = new WaitOptions("start");
        var watch = new WatchOption(session.Context);
        var command = new Command("scale", "Run a number of instances of a template") { words, isDryRun };
        wait.AddTo(command);
        watch.AddTo(command);
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api => await RunAsync(api, session.Context, await ReadAsync(api, parsed, cancel), cancel),
            message => $"Error scaling units: {message}",
            cancel));
        return command;

        async Task<Request> ReadAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            var policy = wait.Read(parsed) with { Watch = watch.Read(parsed) };
            var own = await app.FindAsync(api, parsed, cancel);
            return new(parsed.GetRequiredValue(words), policy, parsed.GetValue(isDryRun)) { App = own };
        }
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, Request request, CancellationToken cancel)
    {
        string[] words = await ContainerPaths.ResolveAsync(api, request.Words, cancel);
        if (words is not [var path, var number] || TemplateOf(UnitName.Mangle(path)) is not { } template
            || !int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int count) || count > MostInstances)
        {
            await context.Error.WriteLineAsync($"Give one template and a number from 0 to {MostInstances}, as in 'fleetctl scale web 5'".AsMemory(), cancel);
            return ExitCode.Usage;
        }

        try
        {
            string place = Path.Combine(Path.GetDirectoryName(path) ?? "", template);
            place = request.App?.ResolveFile(place) ?? place;
            if (request.IsDryRun)
            {
                return await RunAsync();
            }

            var target = new CommandTarget(request.App?.Name) { Kind = CommandKind.Scale, Units = [Path.GetFileName(place)] };
            return await new WaitingLine(api, context).KeepPlaceAsync(target, RunAsync, cancel);

            Task<int> RunAsync() => ScaleAsync(api, context, request, place, count, cancel);
        }
        catch (UnitCreationException failure)
        {
            await context.Error.WriteLineAsync($"Error creating units: {failure.Message}".AsMemory(), cancel);
        }
        catch (UnitWaitException failure)
        {
            await context.Error.WriteLineAsync($"Error waiting for units: {failure.Message}".AsMemory(), cancel);
        }

        return ExitCode.Failure;
    }

    /// <param name="path">The place where the template may be a local file.</param>
    private static async Task<int> ScaleAsync(
        IFleetApi api, AppletContext context, Request request, string path, int count, CancellationToken cancel)
    {
        string template = Path.GetFileName(path);
        var local = await api.FindUnitAsync(template, cancel) is null ? UnitSource.Read(template, path) : null;
        using var arguments = new UnitArguments(api, context) { IsOfApp = request.App is not null };
        var scale = new OperationRequest(OperationKind.Scale)
        {
            Units = [template],
            Count = count,
            Files = local is null ? [] : [new(template, (await arguments.PackAsync(local, cancel)).Serialise())],
            IsImmediate = request.Policy.IsNotWaiting,
        };
        bool hasEngine = await OperationFollower.IsOfferedAsync(api, cancel);
        var trial = hasEngine ? await api.Operations.BeginAsync(scale with { IsDryRun = true }, cancel) : null;
        var steps = trial?.Steps ?? await OlderScale.PlanAsync(api, template, count, hasFile: local is not null, cancel);
        await AdmissionCheck.WarnAsync(context, trial?.Warnings);
        context.Error.Note(trial?.Notes);
        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        await TellPlanAsync(context, units, $"{template} is already scaled to {count}", request.IsDryRun);
        if (request.IsDryRun)
        {
            return ExitCode.Success;
        }

        var wanted = units[StepAction.Check].Concat(units[StepAction.Start]);
        string[] paths = [.. wanted.Select(name => Path.Combine(Path.GetDirectoryName(path) ?? "", name))];
        if (!hasEngine)
        {
            return await RunWithoutEngineAsync(api, context, [.. units[StepAction.Destroy]], paths, request.Policy, cancel);
        }

        if (local is not null)
        {
            await arguments.ShipAsync(local, cancel);
        }

        var files = await arguments.ReadFilesAsync(paths, cancel);
        await new StartRun(api, context, request.Policy, cancel).RunAsync(scale with { Files = [.. scale.Files.Union(files)] });
        return request.Policy.IsNotWaiting ? ExitCode.Success : await FinalState.JudgeAsync(api, context, scale.Units, cancel);
    }

    /// <param name="units">The units by their <see cref="StepAction"/>.</param>
    private static async Task TellPlanAsync(AppletContext context, ILookup<string, string> units, string noChange, bool isDryRun)
    {
        if (units.Contains(StepAction.Skip))
        {
            string names = string.Join(' ', units[StepAction.Skip]);
            await context.Error.WriteLineAsync($"Instances without a plain number stay and do not count: {names}");
        }

        string[] changes =
        [
            .. units[StepAction.Destroy].Select(name => $"Would destroy {name}"),
            .. units[StepAction.Start].Select(name => $"Would start {name}"),
        ];
        if (isDryRun || changes.Length == 0)
        {
            await context.Out.WriteLineAsync(string.Join('\n', changes.DefaultIfEmpty(noChange)));
        }
    }

    /// <summary>Returns null for an instance or an invalid name.</summary>
    private static string? TemplateOf(string name) =>
        $"{UnitName.Prefix(name)}@.{UnitName.Suffix(name)}" is var template && !UnitName.IsInstance(name) && UnitName.Refusal(template) is null ? template : null;

    /// <summary>Scales with the requests of upstream's API.</summary>
    private static async Task<int> RunWithoutEngineAsync(
        IFleetApi api, AppletContext context, string[] surplus, string[] wanted, WaitPolicy policy, CancellationToken cancel)
    {
        int code = surplus.Length == 0 ? ExitCode.Success : await DestroyCommand.RunAsync(api, context, surplus, atOnce: 1, cancel);
        var start = new TargetCommand.Request("start", "launched", wanted, IsReplacing: false, policy) { OffersReplace = false };
        return code != ExitCode.Success || wanted.Length == 0 ? code : await TargetCommand.RunAsync(api, context, start, cancel);
    }
}
