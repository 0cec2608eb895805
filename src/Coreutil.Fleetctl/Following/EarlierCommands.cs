using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleetctl.Following;

/// <summary>Cancels the commands that wait or still build, because they would undo a <c>rollback</c> or a <c>destroy</c>.</summary>
internal static class EarlierCommands
{
    /// <summary>Returns false if there was none.</summary>
    public static async Task<bool> CancelAsync(
        IFleetApi api, AppletContext context, CommandTarget target, string command, CancellationToken cancel)
    {
        var cancelled = await api.Queue.CancelAsync(new(target, command), cancel);
        foreach (var earlier in cancelled)
        {
            context.Error.WriteLine(PlainText.Of($"Cancelled {earlier}, which had not begun."));
        }

        return cancelled.Length > 0;
    }
}
