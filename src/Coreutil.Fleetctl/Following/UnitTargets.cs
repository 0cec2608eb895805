using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Following;

/// <summary>Sets the desired state of units.</summary>
internal static class UnitTargets
{
    private static readonly TimeSpan _longestRepair = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Writes the desired state of each unit. Returns the names of the units to wait for. These include units that still stop because of an
    /// earlier command. Global units are only reported, because there is nothing to wait for.
    /// </summary>
    public static async Task<ImmutableArray<string>> SetAsync(
        IFleetApi api, AppletContext context, IEnumerable<string> names, string state, string verb, CancellationToken cancel)
    {
        var sent = ImmutableArray.CreateBuilder<string>();
        foreach (string name in names)
        {
            var unit = await api.FindUnitAsync(name, cancel)
                ?? throw new FleetApiException($"unable to find Unit({name})");
            bool isGlobal = UnitWaiter.IsGlobal(unit);
            if (verb == "load" && unit.DesiredState == "launched")
            {
                await context.Error.WriteLineAsync($"Unit {name} was started before: load stops it".AsMemory(), cancel);
            }

            if (verb == "start" && XFleetRequirements.Read(name, unit.File).ExtraOf is { } number)
            {
                string owner = number > 0 ? $"deployment {number}" : "its drain, rebalance or restart";
                await context.Error.WriteLineAsync($"Unit {name} is an extra instance: {owner} removes it".AsMemory(), cancel);
            }

            if (unit.DesiredState != state)
            {
                await new WaitingLine(api, context).SendAsync(() => api.PutUnitAsync(name, state, null, cancel), cancel);
            }
            else
            {
                await ConfirmAsync(api, name, state, cancel);
            }

            if (isGlobal)
            {
                await context.Out.WriteLineAsync($"Triggered global unit {name} {verb}".AsMemory(), cancel);
            }
            else if (unit.DesiredState != state || unit.CurrentState != state || (state != "launched" && await IsStoppingAsync(api, name, cancel)))
            {
                sent.Add(name);
            }
        }

        return sent.ToImmutable();
    }

    /// <summary>
    /// Does work that stops launched units for a short time. If it fails or is interrupted, the units are launched again, because nothing else would do that.
    /// </summary>
    public static async Task<T> KeepLaunchedAsync<T>(IFleetApi api, AppletContext context, IReadOnlyCollection<string> names, Func<Task<T>> work)
    {
        bool isDone = false;
        try
        {
            var result = await work();
            isDone = true;
            return result;
        }
        finally
        {
            foreach (string name in isDone ? [] : names)
            {
                await LaunchAgainAsync(api, context, name);
            }
        }
    }

    public static Task TellUnknownAsync(AppletContext context, IReadOnlyCollection<string> names, CancellationToken cancel) => names.Count == 0
        ? Task.CompletedTask
        : context.Error.WriteLineAsync($"Units not found in registry: {string.Join(' ', names)}".AsMemory(), cancel);

    /// <summary>An earlier command may have ended with an unknown result. Only a write makes etcd refuse its delayed request.</summary>
    private static async Task ConfirmAsync(IFleetApi api, string name, string state, CancellationToken cancel)
    {
        try
        {
            await api.PutUnitAsync(name, state, null, cancel);
        }
        catch (FleetApiException)
        {
            // The unit has the state, so the command succeeds as in upstream fleet, also at a read-only address.
        }
    }

    private static async Task LaunchAgainAsync(IFleetApi api, AppletContext context, string name)
    {
        using var limit = new CancellationTokenSource(_longestRepair, context.Time);
        try
        {
            await api.PutUnitAsync(name, "launched", null, limit.Token);
        }
        catch (Exception failure) when (failure is FleetApiException or OperationCanceledException)
        {
            await context.Error.WriteLineAsync($"Unit {name} may stay stopped: {Hint.Of("start", name)} starts it");
        }
    }

    private static async Task<bool> IsStoppingAsync(IFleetApi api, string name, CancellationToken cancel) =>
        (await api.FindStatesAsync(name, cancel)).Any(state => state.Activity == Activity.Deactivating);
}
