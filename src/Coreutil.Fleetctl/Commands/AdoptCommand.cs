using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Confirms that the present registry is the right one, although it differs from the earlier one. Machines with running units then follow its orders. This
/// command is an addition of coreutil.
/// </summary>
internal static class AdoptCommand
{
    public static Command Create(FleetctlSession session)
    {
        var command = new Command("adopt", "Let machines with running units follow this registry");
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, session.Context, cancel), message => $"Error adopting the registry: {message}", cancel));
        return command;
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, CancellationToken cancel)
    {
        if (!await api.AdoptRegistryAsync(cancel))
        {
            await context.Error.WriteLineAsync("This fleetd cannot adopt a registry: it is not coreutil's".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        await context.Out.WriteLineAsync("For ten minutes every machine follows this registry. Units that it does not name are stopped.".AsMemory(), cancel);
        return ExitCode.Success;
    }
}
