using System.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>Finds the one unit that the word of <c>exec</c> or <c>forward</c> means at present, and its machine.</summary>
internal sealed class UnitLocator(IFleetApi api, string word, string? machine, AppOption app, ParseResult parsed)
{
    public async Task<(string Unit, string MachineId)> LocateAsync(CancellationToken cancel)
    {
        try
        {
            var machines = await MachineFilter.ReadAsync(api, machine, cancel);
            string unit = await app.FindAsync(api, parsed, cancel) is { } own ? FindService(own, word) : word;
            var target = await FindTargetAsync(api, unit, machines, cancel);
            return (target.Name, target.MachineId);
        }
        catch (FleetApiException failure) when (failure.IsUnavailable)
        {
            var local = await WithoutQuorum.ReadAsync(api, failure, cancel);
            return (FindLocal(local, word, app.Read(parsed), machine), local.MachineId);
        }
    }

    /// <summary>A template stands for one of its instances, preferably the primary or a healthy one.</summary>
    /// <exception cref="FleetApiException">The argument means no unit on exactly one machine.</exception>
    internal static async Task<UnitStateEntry> FindTargetAsync(
        IFleetApi api, string argument, MachineFilter machines, CancellationToken cancel)
    {
        if (machines.Unknown is { } unknown)
        {
            throw new FleetApiException(unknown);
        }

        string name = await UnitPatterns.ExpandOneAsync(api, argument, cancel);
        bool isTemplate = UnitName.IsTemplate(name);
        var unit = await api.FindUnitAsync(name, cancel);
        if (unit is null && !isTemplate)
        {
            throw new FleetApiException($"unit {name} does not exist") { Advice = "See 'fleetctl list-units'." };
        }

        var states = isTemplate
            ? (await api.ListStatesAsync(cancel)).Where(state => UnitName.Template(state.Name) == name)
            : (await api.FindStatesAsync(name, cancel)).Where(state => unit?.MachineId is null || unit.MachineId == state.MachineId);
        UnitStateEntry[] found = [.. states.Where(state => machines.Selects(state.MachineId))];
        if (found.Length > 1 && !isTemplate)
        {
            throw new FleetApiException($"it is on {found.Length} machines: name one with --machine");
        }

        string nowhere = machines.Text.Length == 0 ? "on no machine" : $"not on machine {machines.Text}";
        return found.MinBy(state => (!state.Activity.IsUp(), -state.PrimaryClaim ?? 0, state.Trouble is not null))
            ?? throw new FleetApiException($"it is {nowhere}") { Advice = "See 'fleetctl list-units'." };
    }

    /// <summary>Returns the one service or template that a word means. Timers and sockets of the same name have no processes.</summary>
    internal static string FindService(AppUnits app, string word)
    {
        var meant = app.Select([word]).RemoveAll(unit => UnitName.Suffix(unit) != "service");
        var services = meant.RemoveAll(unit => UnitName.Template(unit) is { } template && meant.Contains(template));

        // A deployment stores the template last.
        services = services.Length > 1 ? [.. services.Select(Instance.ServiceOf).Distinct()] : services;
        return services is [var only] ? only : throw new FleetApiException($"'{word}' means {services.Length} services of {app.Name}")
        {
            Advice = $"Name one from {Hint.Of("list-units --app", app.Name)}.",
        };
    }

    internal static string FindLocal(WithoutQuorum local, string word, string? app, string? machine)
    {
        var services = Array.FindAll(local.Select(word, app, machine), unit => UnitName.Suffix(unit.Name) == "service");
        if (services.DistinctBy(unit => Instance.ServiceOf(unit.Name)).Count() != 1)
        {
            throw local.Fail($"{local.Notice} Name one service from 'fleetctl status'.");
        }

        return services.OrderByDescending(unit => UnitState.ActivityOf(unit.ActiveState).IsUp()).First().Name;
    }
}
