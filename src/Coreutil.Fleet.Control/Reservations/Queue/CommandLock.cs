using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Reservations.Queue;

/// <summary>Who has sent a request.</summary>
/// <param name="Name">The caller, as fleetd has found it out.</param>
/// <param name="TicketId">Set by a client that repeats its request while it must wait, and so keeps its place in the queue.</param>
public readonly record struct Requester(string? Name = null, string? TicketId = null)
{
    public const string TicketHeader = "Fleet-Ticket";
}

/// <summary>A command, as it is on one snapshot.</summary>
/// <param name="CarryOutAsync">Refuses the command, or makes its writes.</param>
internal sealed record Change<T>(Intent Intent, Func<CancellationToken, Task<T>> CarryOutAsync)
{
    /// <summary>Refuses what <see cref="CarryOutAsync"/> would refuse, and writes nothing. It runs before a preview gives way.</summary>
    public Func<CancellationToken, Task> CheckAsync { get; init; } = _ => Task.CompletedTask;
}

/// <summary>
/// Answers one changing command: it proceeds, it waits for a <see cref="Blocker"/>, or it is refused with a code.
/// <para>
/// etcd 2 cannot compare several keys in one write. So a command first writes its claims as a <see cref="Ticket"/>, is then judged on a
/// snapshot that has this ticket, and removes it only after its own writes. Of two commands that conflict, the later one therefore sees
/// the ticket of the other or its result. Commands that do not conflict never wait for each other, not even for one that has crashed.
/// </para>
/// </summary>
internal sealed class CommandLock(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time, Requester requester)
{
    /// <summary>A command without rivals needs two rounds, however long each one takes.</summary>
    private const int FewestRounds = 5;

    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _renewal = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly string _id = requester.TicketId ?? Guid.NewGuid().ToString("N");

    // The ticket to remove at the end, as it was last written.
    private Ticket? _own;
    private long _writtenAt;

    // The sequence number of the command's announcement, if it has one.
    private ulong? _announcedSequence;

    // What the command has wanted on the last snapshot.
    private Intent? _intent;

    public Task<T> PassAsync<T>(Func<RegistrySnapshot, Change<T>> prepare, CancellationToken cancel) =>
        PassAsync(snapshot => Task.FromResult(prepare(snapshot)), cancel);

    /// <param name="prepare">Is called for each new snapshot, and changes nothing.</param>
    /// <exception cref="FleetApiException">The command must wait, or is refused.</exception>
    public async Task<T> PassAsync<T>(Func<RegistrySnapshot, Task<Change<T>>> prepare, CancellationToken cancel)
    {
        try
        {
            var change = await EnterAsync(prepare, cancel);
            return await HoldAsync(change.CarryOutAsync, cancel);
        }
        catch (FleetApiException busy) when (busy.IsBusy && _intent is { Needs.IsEmpty: false })
        {
            await QueueAsync(_intent, cancel);
            throw;
        }
        finally
        {
            await LeaveAsync();
        }
    }

    private async Task<Change<T>> EnterAsync<T>(Func<RegistrySnapshot, Task<Change<T>>> prepare, CancellationToken cancel)
    {
        // This outlasts the ticket of a command that has crashed.
        long begun = time.GetTimestamp();
        for (int round = 0; round < FewestRounds || time.GetElapsedTime(begun) < 2 * _ttl; round++)
        {
            var snapshot = await read(cancel);
            _own ??= snapshot.Tickets.GetValueOrDefault(_id) is { } queued ? queued with { Attempt = null } : null;
            _announcedSequence = snapshot.Tickets.GetValueOrDefault(Ticket.AnnouncementOf(_id))?.Sequence;
            await new CommandQueue(registry, read, time, requester).ThrowIfCancelledAsync(snapshot, cancel);
            var (change, blocker) = await HoldAsync(_ => JudgeAsync(snapshot), cancel);
            if (change.Intent.Needs.IsEmpty || await TryEnterAsync(change, blocker, snapshot, cancel))
            {
                return change;
            }
        }

        throw new FleetApiException("other commands or a slow etcd have held this one up: run it again") { Code = ErrorCode.Busy };

        async Task<(Change<T>, Blocker?)> JudgeAsync(RegistrySnapshot snapshot)
        {
            var change = await prepare(snapshot);
            _intent = change.Intent;
            return (change, _intent.Needs.IsEmpty ? null : Conflicts.FindBlocker(_intent, ClusterState.Of(snapshot), _id));
        }
    }

    private async Task<bool> TryEnterAsync<T>(Change<T> change, Blocker? blocker, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var intent = change.Intent;
        if (blocker is not null && blocker.Ticket?.Attempt is null)
        {
            string? app = intent.Deployment?.App;
            if (intent.HaltsPreviews && PreviewDeployments.Find(blocker, app, snapshot) is { } running)
            {
                await change.CheckAsync(cancel);
                await PreviewDeployments.HaltAsync(running, $"it has given way to {app ?? "a permanent unit"}", registry, cancel);
                blocker = blocker with { Reason = $"That preview has the {blocker.Resource}, so its deployment is halted.", Abort = null };
            }

            throw FleetApiException.Busy(blocker);
        }

        // Of two commands that see each other's attempts, the later one steps back.
        bool goesFirst = blocker is null || _own?.Sequence < blocker.Ticket!.Sequence;
        bool isAttempting = _own is { Attempt: not null } && _own.Reservation.Covers(intent.Needs);
        bool isFresh = time.GetElapsedTime(_writtenAt) < _ttl / 2;
        if (_own is null || goesFirst != isAttempting || !isFresh)
        {
            await WriteAsync(intent, goesFirst ? Guid.NewGuid().ToString("N") : null, cancel);
            return false;
        }

        if (blocker is null && snapshot.Tickets.GetValueOrDefault(_id)?.Attempt == _own.Attempt)
        {
            return true;
        }

        await Task.Delay(_pause, time, cancel);
        return false;
    }

    /// <summary>Leaves a ticket for the client's next request. It expires if the client has gone.</summary>
    private async Task QueueAsync(Intent intent, CancellationToken cancel)
    {
        if (requester.TicketId is not null)
        {
            await WriteAsync(intent, attempt: null, cancel);
            _own = null;
        }
    }

    private async Task WriteAsync(Intent intent, string? attempt, CancellationToken cancel)
    {
        _own = new(intent.Title, intent.Needs, requester.Name, attempt, _own?.Sequence ?? _announcedSequence ?? 0)
        {
            Target = intent.Target,
            IsOfPreview = intent.IsOfPreview,
        };
        _writtenAt = time.GetTimestamp();
        ulong index = await RegistryCall.RunAsync(registry.SetTicketAsync(_id, _own, _ttl, isRenewal: false, cancel));
        _own = _own.Sequence == 0 ? _own with { Sequence = index } : _own;
    }

    /// <summary>
    /// Renews the ticket while the command is judged or writes. If that fails, others may have gone ahead, so the work ends. The
    /// renewals begin first, because the work may compute for long before it returns its task.
    /// </summary>
    private async Task<T> HoldAsync<T>(Func<CancellationToken, Task<T>> work, CancellationToken cancel)
    {
        if (_own is not { } ticket)
        {
            return await work(cancel);
        }

        using var held = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        using var ended = new CancellationTokenSource();
        var renewing = RenewAsync(ticket, held, ended.Token, cancel);
        try
        {
            return await work(held.Token);
        }
        catch (OperationCanceledException) when (held.IsCancellationRequested && !cancel.IsCancellationRequested)
        {
            string text = $"the command has lost its reservation, and may be incomplete: {await renewing}";
            throw new FleetApiException(text) { Code = ErrorCode.RegistryError };
        }
        finally
        {
            // A late renewal must not overwrite the next value of the ticket.
            ended.Cancel();
            await renewing;
        }
    }

    /// <summary>Returns why it has cancelled the work, or null if that has ended first.</summary>
    private async Task<string?> RenewAsync(Ticket ticket, CancellationTokenSource held, CancellationToken ended, CancellationToken cancel)
    {
        try
        {
            while (true)
            {
                await Task.Delay(_renewal, time, ended);
                long sentAt = time.GetTimestamp();
                await RegistryCall.RunAsync(registry.SetTicketAsync(_id, ticket, _ttl, isRenewal: true, cancel));
                _writtenAt = sentAt;
            }
        }
        catch (OperationCanceledException)
        {
            return null;
        }
        catch (FleetApiException lost)
        {
            held.Cancel();
            return lost.Message;
        }
    }

    private async Task LeaveAsync()
    {
        if (_own is null)
        {
            return;
        }

        using var limit = new CancellationTokenSource(_renewal, time);
        try
        {
            await (_announcedSequence is null ? Task.CompletedTask : registry.RemoveTicketAsync(Ticket.AnnouncementOf(_id), limit.Token));
            await registry.RemoveTicketAsync(_id, limit.Token);
        }
        catch (Exception failure) when (failure is OperationCanceledException || ExpectedFailure.Is(failure))
        {
            // The ticket expires, and the result of the command must reach its user.
        }
    }
}
