using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Logging;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Setup;

/// <summary>
/// Lets other machines join the cluster of this one. Standard output contains only the commands for these machines. The process ends when all of them have
/// joined, or when their invitations have expired.
/// </summary>
internal static class InviteCommand
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    internal static async Task RunAsync(AppletContext context, int machines, CancellationToken cancel)
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        var member = InstalledServices.MemberAt(
            cluster.Address ?? throw new SetupException("this machine is not set up yet: run 'coreutil setup' first"), Requirements.MachineId());
        using var logs = LineLoggerProvider.CreateFactory(context.Error, (_, _, _, message) => $"setup: {message}", LogLevel.Warning, context.Time);
        await using var port = new JoinPort(member, cluster, logs.CreateLogger("setup"), context.Time) { AreNamesMachineIds = true };
        string advice = machines == 1 ? "this line on the new machine" : "one of these lines on each new machine";
        await context.Error.WriteLineAsync($"Run {advice}, in a shell of root, within {Invitations.Validity.TotalMinutes} minutes:");
        for (int machine = 0; machine < machines; machine++)
        {
            await context.Out.WriteLineAsync($"{JoinToken.Variable}={await port.InviteAsync(cancel)} coreutil setup --join {new IPEndPoint(member.Address, member.JoinPort)}");
        }

        await context.Out.FlushAsync(cancel);
        await WaitAsync(context, port, machines, cancel);
    }

    private static async Task WaitAsync(AppletContext context, JoinPort port, int machines, CancellationToken cancel)
    {
        var joined = new HashSet<string>(StringComparer.Ordinal);
        while (joined.Count < machines)
        {
            await Task.Delay(_interval, context.Time, cancel);
            foreach (string peerUrl in (await port.FindJoinedAsync(cancel)).Where(joined.Add))
            {
                await context.Error.WriteLineAsync($"{new Uri(peerUrl).Host} has joined");
            }

            if (!await port.SweepAsync(cancel) && joined.Count < machines)
            {
                throw new SetupException("not all invited machines have joined in time: run 'coreutil setup invite' again");
            }
        }
    }
}
