using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Logging;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Setup;

/// <summary>
/// Lets other machines join the cluster of this one. Standard output contains only the commands for these machines. The process ends when
/// all of them have joined, or when their invitations have expired.
/// </summary>
internal static class InviteCommand
{
    internal static async Task RunAsync(
        AppletContext context, int machines, bool isWorker, EtcdChoices etcd, bool isJson, CancellationToken cancel)
    {
        using var logs = LineLoggerProvider.CreateFactory(context.Error, FormatLine, LogLevel.Warning, context.Time);
        await using var invitations = new SetupInvitations(logs.CreateLogger("setup"), context.Time);
        foreach (string warning in await invitations.OfferAsync(isWorker, etcd, machines, cancel))
        {
            context.Error.WriteLine($"setup: note: {warning}");
        }

        string advice = machines == 1 ? "this line on the new machine" : "one of these lines on each new machine";
        context.Error.WriteLine($"Run {advice}, in a shell of root, within {Invitations.Validity.TotalMinutes} minutes:");
        var commands = new List<string>();
        for (int machine = 0; machine < machines; machine++)
        {
            commands.Add(await invitations.InviteAsync(cancel));
        }

        context.Out.Write(isJson ? JsonOutput.OfInvitations(commands, context.Time) : $"{string.Join('\n', commands)}\n");
        await context.Out.FlushAsync(cancel);
        await invitations.WaitAsync(address => context.Error.WriteLine($"{address} has joined"), cancel);
    }

    private static string FormatLine(DateTimeOffset now, LogLevel level, string category, string message) => $"setup: {message}";
}
