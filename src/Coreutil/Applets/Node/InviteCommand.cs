using System.Net.Sockets;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;

namespace Coreutil.Applets.Node;

/// <summary>Requests an invitation from the node on this machine. Standard output contains only the command for the other machine.</summary>
internal static class InviteCommand
{
    internal static async Task<int> RunAsync(AppletContext context, string dataDirectory, CancellationToken cancel)
    {
        string socket = NodeRequest.InvitationSocketIn(dataDirectory);
        try
        {
            await using var stream = await UnixSocket.ConnectAsync(socket, cancel);
            using var reader = new StreamReader(stream);
            string answer = await reader.ReadToEndAsync(cancel);
            if (answer.StartsWith('0'))
            {
                await context.Error.WriteLineAsync($"Run this in a shell of root on the new machine within {Invitations.Validity.TotalMinutes} minutes. It is for one machine.");
                await context.Out.WriteLineAsync(answer[1..]);
                return ExitCode.Success;
            }

            await context.Error.WriteLineAsync($"node: {(answer.Length > 0 ? answer[1..] : "the node has ended")}");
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
