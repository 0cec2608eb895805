using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Starts and destroys numbered instances of a template. This command is an addition of coreutil.</summary>
internal static class ScaleCommand
{
    private const int MostInstances = 1000;

    internal sealed record Request(IReadOnlyList<string> Words, WaitPolicy Policy, bool IsDryRun);

    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("TEMPLATE COUNT") { Arity = ArgumentArity.ZeroOrMore };
        var isDryRun = new Option<bool>("--dry-run") { Description = "Print the changes, and do not make them" };
        var wait = new WaitOptions("start");
        var watch = new WatchOption(session.Context);
        var command = new Command("scale", "Run a number of instances of a template") { words, isDryRun };
        wait.AddTo(command);
        watch.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, new(parsed.GetRequiredValue(words), wait.Read(parsed) with { Watch = watch.Read(parsed) }, parsed.GetValue(isDryRun)), cancel),
            message => $"Error scaling units: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, Request request, CancellationToken cancel)
    {
        if (request.Words is not [var path, var number] || TemplateOf(UnitName.Mangle(path)) is not { } template
            || !int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int count) || count > MostInstances)
        {
            await context.Error.WriteLineAsync($"Give one template and a number from 0 to {MostInstances}, as in 'fleetctl scale web 5'".AsMemory(), cancel);
            return ExitCode.Usage;
        }

        string directory = Path.GetDirectoryName(path) ?? "";
        var units = (await api.ListUnitsAsync(cancel)).DistinctBy(unit => unit.Name).ToDictionary(unit => unit.Name, StringComparer.Ordinal);
        var alive = (await api.ListMachinesAsync(cancel)).Select(machine => machine.Id).ToHashSet(StringComparer.Ordinal);
        var states = (await api.ListStatesAsync(cancel)).Where(state => alive.Contains(state.MachineId));
        var unavailable = (await api.ReadAvailabilityAsync(cancel))?.Unavailable ?? [];
        var plan = ScalePlan.For(template, count, units.Values, states, unavailable.Select(instance => instance.Unit).ToHashSet());

        // The last instance may hold the only copy of the unit file, so a count of 0 needs the template too.
        if ((count == 0 || !plan.Wanted.All(units.ContainsKey)) && !units.ContainsKey(template) && !File.Exists(Path.Combine(directory, template)))
        {
            throw new FleetApiException($"the template {template} is neither in the cluster nor a local file") { Advice = $"Store it with 'fleetctl submit {template}'." };
        }

        if (plan.Surplus.FirstOrDefault(name => XFleetRequirements.Read(name, units[name].File).IsSticky) is { } sticky)
        {
            throw new FleetApiException($"{sticky} has Sticky=true, and would lose its machine") { Advice = "Choose the instances yourself with 'fleetctl destroy'." };
        }

        if (!plan.Others.IsEmpty)
        {
            await context.Error.WriteLineAsync($"Instances without a plain number stay and do not count: {string.Join(' ', plan.Others)}".AsMemory(), cancel);
        }

        string[] changes =
        [
            .. plan.Surplus.Select(name => $"Would destroy {name}"),
            .. plan.Wanted.Where(name => units.GetValueOrDefault(name)?.DesiredState != "launched").Select(name => $"Would start {name}"),
        ];
        if (request.IsDryRun || changes.Length == 0)
        {
            await context.Out.WriteLineAsync(string.Join('\n', changes.DefaultIfEmpty($"{template} is already scaled to {count}")).AsMemory(), cancel);
        }

        if (request.IsDryRun)
        {
            return ExitCode.Success;
        }

        // The surplus goes first. It may occupy the machines that wanted instances wait for.
        int code = plan.Surplus.IsEmpty
            ? ExitCode.Success
            : await DestroyCommand.RunAsync(api, context, plan.Surplus, atOnce: 1, cancel);
        string[] paths = [.. plan.Wanted.Select(name => Path.Combine(directory, name))];
        var start = new TargetCommand.Request("start", "launched", paths, IsReplacing: false, request.Policy) { OffersReplace = false };
        return code != ExitCode.Success || count == 0 ? code : await TargetCommand.RunAsync(api, context, start, cancel);
    }

    /// <summary>Returns null for an instance or an invalid name.</summary>
    private static string? TemplateOf(string name) =>
        $"{UnitName.Prefix(name)}@.{UnitName.Suffix(name)}" is var template && !UnitName.IsInstance(name) && UnitName.Refusal(template) is null ? template : null;
}
