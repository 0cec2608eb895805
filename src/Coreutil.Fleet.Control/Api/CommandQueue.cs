using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>
/// Cancels the commands that wait at the <see cref="ChangeGate"/>, and those that have not reached it because they still build.
/// <para>
/// A waiting command rewrites its ticket with each request, so its cancellation is a second ticket beside it, without claims. A command
/// passes the gate only on a snapshot that has its own attempt. If it writes that attempt after the cancellation, it sees both, and
/// gives up. If it has written it before, the cancellation waits for the end of the attempt. So when <see cref="CancelAsync"/> returns,
/// each earlier command has either begun, or never will.
/// </para>
/// </summary>
public sealed class CommandQueue(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time, Requester requester) : IQueueApi
{
    private const int LongestCommand = 100;

    /// <summary>Nothing renews the ticket of a build, so that it also outlasts the sleep of a laptop.</summary>
    private static readonly TimeSpan _longestBuild = TimeSpan.FromDays(1);

    /// <summary>A waiting client asks several times in this time, and an attempt has ended or expired.</summary>
    private static readonly TimeSpan _longestSilence = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private string OwnId => requester.TicketId ?? throw Invalid($"this request needs the header {Requester.TicketHeader}");

    public Task AnnounceAsync(CommandTarget target, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(target), ErrorCode.Invalid);
        var ticket = new Ticket(TitleOfDeployment(target.App), Reservation.None, requester.Name) { Target = target, IsPreparing = true };
        return RegistryCall.RunAsync(registry.SetTicketAsync(OwnId, ticket, _longestBuild, isRenewal: false, cancel));
    }

    public Task WithdrawAsync(CancellationToken cancel) => RegistryCall.RunAsync(() => RemoveAsync(OwnId, cancel));

    public Task<QueuedCommand[]> CancelAsync(Cancellation request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request.Target), ErrorCode.Invalid);
        ThrowIfRefused(request.Command.Length > LongestCommand ? $"command may have {LongestCommand} characters" : null, ErrorCode.Invalid);
        var (target, command) = request;
        string reason = $"a later {command}{Sender} has cancelled this command, so it has not begun";
        return CancelEarlierAsync(IsMeant, reason, cancel);

        bool IsMeant(Ticket earlier) => (target.App is not null && earlier.Target!.App == target.App) || ShareUnit(earlier.Target!, target);
    }

    internal static string TitleOfDeployment(string? app) => $"a deployment of {(string.IsNullOrEmpty(app) ? "files" : app)}";

    /// <summary>Keeps the builds that began before this deployment from replacing it. The caller has passed the gate.</summary>
    internal Task OvertakeAsync(CommandTarget target, CancellationToken cancel)
    {
        string reason = $"a deployment{Sender} that began later has overtaken this one, which has therefore changed no unit. "
            + "Deploy again only if these files are the newer ones";
        return CancelEarlierAsync(earlier => earlier.IsPreparing && ShareUnit(earlier.Target!, target), reason, cancel);
    }

    /// <exception cref="FleetApiException">A later command has cancelled this one.</exception>
    internal async Task ThrowIfCancelledAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (requester.TicketId is { } id && snapshot.Tickets.GetValueOrDefault(CancellationOf(id)) is { Title: var reason })
        {
            await RegistryCall.RunAsync(() => RemoveAsync(id, cancel));
            ThrowIfRefused(reason, ErrorCode.Cancelled);
        }
    }

    private string Sender => requester.Name is { } name ? $" from {name}" : "";

    /// <summary>No ID of a client has a dot.</summary>
    private static string CancellationOf(string id) => $"{id}.cancelled";

    private static string? WhyMalformed(CommandTarget target) => target.Units.Contains(null) ? "units has null in it" : null;

    private static bool ShareUnit(CommandTarget one, CommandTarget other) =>
        one.Units.Select(Instance.ServiceOf).Intersect(other.Units.Select(Instance.ServiceOf)).Any();

    private async Task RemoveAsync(string id, CancellationToken cancel)
    {
        await registry.RemoveTicketAsync(id, cancel);
        await registry.RemoveTicketAsync(CancellationOf(id), cancel);
    }

    private async Task<QueuedCommand[]> CancelEarlierAsync(Func<Ticket, bool> isMeant, string reason, CancellationToken cancel)
    {
        var tickets = (await read(cancel)).Tickets;
        ulong place = tickets.GetValueOrDefault(requester.TicketId ?? "")?.Place ?? ulong.MaxValue;
        var earlier = tickets.Where(one => one.Value.Target is not null && one.Value.Place < place && isMeant(one.Value)).ToList();
        foreach (var (id, ticket) in earlier)
        {
            var ttl = ticket.IsPreparing ? _longestBuild : _longestSilence;
            var cancellation = new Ticket(reason, Reservation.None);
            await RegistryCall.RunAsync(registry.SetTicketAsync(CancellationOf(id), cancellation, ttl, isRenewal: false, cancel));
        }

        foreach (var (id, _) in earlier)
        {
            await AwaitAttemptAsync(id, cancel);
            await RegistryCall.RunAsync(() => registry.RemoveTicketAsync(id, cancel));
        }

        return [.. earlier.Select(one => one.Value).Where(ticket => ticket.Attempt is null).Select(QueuedCommand.Of)];
    }

    private async Task AwaitAttemptAsync(string id, CancellationToken cancel)
    {
        long begun = time.GetTimestamp();
        while ((await read(cancel)).Tickets.GetValueOrDefault(id) is { Attempt: not null, Title: var title })
        {
            ThrowIfRefused(time.GetElapsedTime(begun) < _longestSilence ? null : $"{title} is still writing: run the command again");
            await Task.Delay(_pause, time, cancel);
        }
    }
}
