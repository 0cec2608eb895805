using System.Net.Sockets;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;

namespace Coreutil.Applets.Node;

/// <summary>Requests an invitation from the local node. Standard output contains only the command for the other machine.</summary>
internal static class InviteCommand
{
    internal static async Task<int> RunAsync(
        AppletContext context, string dataDirectory, bool isWorker, CancellationToken cancel, bool isJson = false)
    {
        string socket = NodeRequest.InvitationSocketIn(dataDirectory);
        try
        {
            var (command, warnings) = await InvitationSocket.AskAsync(socket, isWorker, cancel);
            Array.ForEach(warnings, warning => context.Error.WriteLine($"node: note: {warning}"));
            double minutes = Invitations.Validity.TotalMinutes;
            await context.Error.WriteLineAsync(
                $"Run this in a shell of root on the new machine within {minutes} minutes. It is for one machine.");
            await context.Out.WriteAsync(isJson ? JsonOutput.OfInvitations([command], context.Time) : $"{command}\n");
            return ExitCode.Success;
        }
        catch (JoinException refused)
        {
            await context.Error.WriteLineAsync($"node: {refused.Message}");
        }
        catch (Exception failure) when (failure is SocketException or IOException)
        {
            await context.Error.WriteLineAsync(Permission.IsDenied(failure)
                ? $"node: {Permission.Denied} for '{socket}': use sudo"
                : $"node: no node answers on {socket} ({failure.Message}): start it, or name its directory with --data-dir");
        }

        return ExitCode.Failure;
    }
}
