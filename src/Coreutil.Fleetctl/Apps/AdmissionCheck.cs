using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Apps;

/// <summary>Asks the cluster about a whole command, before that uploads or changes anything.</summary>
public static class AdmissionCheck
{
    /// <summary>Prints the warnings and notes.</summary>
    /// <exception cref="FleetApiException">The command is refused.</exception>
    public static async Task AskAsync(IFleetApi api, AppletContext context, AdmissionRequest request, CancellationToken cancel)
    {
        var verdict = await new WaitingLine(api, context).JudgeAsync(request, cancel);
        if (verdict.Refusal is { } refusal)
        {
            throw new FleetApiException(refusal);
        }

        await WarnAsync(context, verdict.Warnings);
        context.Error.Note(verdict.Notes);
    }

    public static async Task WarnAsync(AppletContext context, string[]? warnings)
    {
        foreach (string warning in warnings ?? [])
        {
            await context.Error.WriteLineAsync($"WARNING: {warning}");
        }
    }
}
