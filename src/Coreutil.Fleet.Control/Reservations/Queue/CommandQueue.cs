using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Reservations.Queue;

/// <summary>
/// Cancels the commands that wait at the <see cref="CommandLock"/>, and those that have announced themselves and not passed it yet.
/// <para>
/// A waiting command rewrites its ticket with each request, so its cancellation is a second ticket beside it, without claims. A command
/// gets the lock only on a snapshot that has its own attempt. If it writes that attempt after the cancellation, it sees both, and
/// gives up. If it has written it before, the cancellation waits for the end of the attempt. So when <see cref="CancelAsync"/> returns,
/// each earlier command has either begun, or never will.
/// </para>
/// </summary>
public sealed class CommandQueue(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time, Requester requester) : IQueueApi
{
    private const int LongestCommand = 100;

    /// <summary>Nothing renews an announcement, so that it also outlasts the sleep of a laptop.</summary>
    private static readonly TimeSpan _announcementTtl = TimeSpan.FromDays(1);

    /// <summary>A deployment waits this long for an earlier one to reach the queue, so that those of one moment all run.</summary>
    private static readonly TimeSpan _courtesy = TimeSpan.FromSeconds(2);

    /// <summary>A waiting client asks several times in this time, and an attempt has ended or expired.</summary>
    private static readonly TimeSpan _longestSilence = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private string OwnId => requester.TicketId ?? throw Invalid($"this request needs the header {Requester.TicketHeader}");

    public Task AnnounceAsync(CommandTarget target, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(target), ErrorCode.Invalid);
        string title = target.Kind switch
        {
            CommandKind.Destroy => $"the removal of {target.App}",
            CommandKind.Scale => $"a scale of {target.Units.FirstOrDefault()}",
            _ => TitleOfDeployment(target.App),
        };
        var ticket = new Ticket(title, Reservation.None, requester.Name) { Target = target };
        string name = Ticket.AnnouncementOf(OwnId);
        return RegistryCall.RunAsync(registry.SetTicketAsync(name, ticket, _announcementTtl, isRenewal: false, cancel));
    }

    public Task WithdrawAsync(CancellationToken cancel) => RegistryCall.RunAsync(() => RemoveAsync(OwnId, cancel));

    public Task<QueuedCommand[]> CancelAsync(Cancellation request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request.Target), ErrorCode.Invalid);
        ThrowIfRefused(request.Command.Length > LongestCommand ? $"command may have {LongestCommand} characters" : null, ErrorCode.Invalid);
        var (target, command) = request;
        string reason = $"a later {command}{Sender} has cancelled this command, so it has not begun";
        return CancelEarlierAsync(IsMeant, reason, cancel);

        // Two users may destroy an application at the same time.
        bool IsMeant(EarlierCommand earlier) => earlier.Targets.Where(other => (other.Kind, command) != (CommandKind.Destroy, "destroy"))
            .Any(other => (target.App is not null && other.App == target.App) || other.SharesUnit(target));
    }

    /// <summary>Returns null unless a later command has cancelled this one.</summary>
    public string? WhyCancelled(RegistrySnapshot snapshot) =>
        requester.TicketId is { } id ? snapshot.Tickets.GetValueOrDefault(Ticket.CancellationOf(id))?.Title : null;

    internal static string TitleOfDeployment(string? app) => $"a deployment of {(string.IsNullOrEmpty(app) ? "files" : app)}";

    /// <summary>Ends the announcement of a command that has begun. A cancellation stays, because the engine has yet to see it.</summary>
    internal async Task EndAnnouncementAsync(CancellationToken cancel)
    {
        // The command goes on after a failure here, and its client removes the announcement at its end.
        if (requester.TicketId is { } id)
        {
            await ExpectedFailure.TryAsync(registry.RemoveTicketAsync(Ticket.AnnouncementOf(id), cancel));
        }
    }

    /// <summary>Gives the deployments that this one would overtake a moment to reach the queue.</summary>
    internal async Task AwaitEarlierAsync(CancellationToken cancel)
    {
        long begun = time.GetTimestamp();
        while (requester.TicketId is { } id && time.GetElapsedTime(begun) < _courtesy && WouldOvertake((await read(cancel)).Tickets, id))
        {
            await Task.Delay(_pause, time, cancel);
        }

        bool WouldOvertake(IReadOnlyDictionary<string, Ticket> tickets, string id) =>
            !tickets.ContainsKey(id) && tickets.GetValueOrDefault(Ticket.AnnouncementOf(id))?.Target is { } target
            && FindEarlier(tickets).Any(earlier => earlier.Queued is null && earlier.CouldUndo(target));
    }

    /// <summary>Keeps the commands that began before this deployment from undoing it. The caller holds the lock.</summary>
    internal Task OvertakeAsync(CommandTarget target, CancellationToken cancel)
    {
        string reason = $"a deployment{Sender} that began later has overtaken this command, which therefore goes no further. "
            + "Repeat it only if it should replace that deployment";
        return CancelEarlierAsync(earlier => earlier.CouldUndo(target), reason, cancel);
    }

    /// <summary>Ends a command that a later one has cancelled, and frees its place.</summary>
    /// <exception cref="FleetApiException">The command is cancelled.</exception>
    internal async Task ThrowIfCancelledAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (WhyCancelled(snapshot) is { } reason)
        {
            await RegistryCall.RunAsync(() => RemoveAsync(OwnId, cancel));
            ThrowIfRefused(reason, ErrorCode.Cancelled);
        }
    }

    private string Sender => requester.Name is { } name ? $" from {name}" : "";

    private static string? WhyMalformed(CommandTarget target) => target.Units.Contains(null) ? "units has null in it" : null;

    private Task RemoveAsync(string id, CancellationToken cancel) =>
        RemoveAllAsync([id, Ticket.AnnouncementOf(id), Ticket.CancellationOf(id)], cancel);

    private Task RemoveAllAsync(string[] names, CancellationToken cancel) =>
        Task.WhenAll(names.Select(name => registry.RemoveTicketAsync(name, cancel)));

    private IEnumerable<EarlierCommand> FindEarlier(IReadOnlyDictionary<string, Ticket> tickets)
    {
        ulong sequence = Ticket.FindSequence(tickets, requester.TicketId ?? "") ?? ulong.MaxValue;
        return
            from id in tickets.Keys.Select(Ticket.CommandOf).Distinct()
            where Ticket.FindSequence(tickets, id) < sequence
            select new EarlierCommand(id, tickets.GetValueOrDefault(Ticket.AnnouncementOf(id)), tickets.GetValueOrDefault(id));
    }

    private async Task<QueuedCommand[]> CancelEarlierAsync(Func<EarlierCommand, bool> isMeant, string reason, CancellationToken cancel)
    {
        EarlierCommand[] earlier = [.. FindEarlier((await read(cancel)).Tickets).Where(isMeant)];
        var cancellation = new Ticket(reason, Reservation.None);
        foreach (var (id, announced, _) in earlier)
        {
            var ttl = announced is null ? _longestSilence : _announcementTtl;
            await RegistryCall.RunAsync(registry.SetTicketAsync(Ticket.CancellationOf(id), cancellation, ttl, isRenewal: false, cancel));
        }

        foreach (var (id, _, _) in earlier)
        {
            await AwaitAttemptAsync(id, cancel);
            await RegistryCall.RunAsync(() => RemoveAllAsync([id, Ticket.AnnouncementOf(id)], cancel));
        }

        return [.. earlier.Where(one => one.Queued?.Attempt is null).Select(one => QueuedCommand.Of(one.Queued ?? one.Announced!))];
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

    /// <summary>The tickets of another command, which has at least one of them.</summary>
    private sealed record EarlierCommand(string Id, Ticket? Announced, Ticket? Queued)
    {
        public IEnumerable<CommandTarget> Targets => new[] { Announced?.Target, Queued?.Target }.OfType<CommandTarget>();

        public bool CouldUndo(CommandTarget later) => Announced?.Target?.CouldUndo(later) == true;
    }
}
