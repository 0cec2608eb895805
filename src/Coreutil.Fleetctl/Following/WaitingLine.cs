using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleetctl.Following;

/// <summary>Repeats a request while another operation has what it needs. Each request keeps the command's place in the queue.</summary>
internal sealed class WaitingLine(IFleetApi api, AppletContext context)
{
    /// <summary>A request that names nothing to wait for makes no progress by being repeated.</summary>
    private const int MostBlindRetries = 5;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan _leaveTimeout = TimeSpan.FromSeconds(3);

    private readonly OperationWatch _watch = new(context, "The request that was waiting has not begun.");
    private string? _told;
    private int _blindRetries;

    /// <summary>Gives a command the place of this moment, however long its own work takes, so that it undoes no later one.</summary>
    public async Task<T> KeepPlaceAsync<T>(CommandTarget target, Func<Task<T>> command, CancellationToken cancel)
    {
        try
        {
            await api.Queue.AnnounceAsync(target, cancel);
            return await command();
        }
        finally
        {
            await LeaveAsync();
        }
    }

    public Task SendAsync(Func<Task> send, CancellationToken cancel) => SendAsync(
        async () =>
        {
            await send();
            return true;
        },
        cancel);

    public Task<T> SendAsync<T>(Func<Task<T>> send, CancellationToken cancel) => LeaveIfInterruptedAsync(RepeatAsync(send, cancel));

    /// <summary>Returns the verdict on a command once that need not wait any more.</summary>
    public Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel) =>
        LeaveIfInterruptedAsync(RepeatAsync(request, cancel));

    /// <summary>Frees the command's place, so that nobody waits behind it. If that fails, the place expires.</summary>
    public async Task LeaveAsync()
    {
        using var limit = new CancellationTokenSource(_leaveTimeout, context.Time);
        await api.Queue.WithdrawAsync(limit.Token).EndAsync();
    }

    private static string Describe(Blocker blocker)
    {
        if (blocker.Reason is { } reason)
        {
            return $"Waiting for {blocker.Title}.\n{reason}";
        }

        string sender = blocker.By is null ? "It" : $"It comes from {blocker.By}, and";
        string cause = blocker.WaitsFor is { } first ? $" It waits for the end of {first}." : "";
        string abort = blocker.Abort is null ? "" : $" {blocker.Abort} aborts it.";
        return blocker.HasBegun
            ? $"Waiting for the end of {blocker.Title}.\n{sender} has reserved the {blocker.Resource}.{abort}"
            : $"Waiting behind {blocker.Title}.\n{sender} needs the {blocker.Resource} too.{cause}";
    }

    private async Task<T> LeaveIfInterruptedAsync<T>(Task<T> waiting)
    {
        try
        {
            return await waiting;
        }
        catch (OperationCanceledException) when (_told is not null)
        {
            await LeaveAsync();
            throw;
        }
    }

    private async Task<T> RepeatAsync<T>(Func<Task<T>> send, CancellationToken cancel)
    {
        while (true)
        {
            try
            {
                return await send();
            }
            catch (FleetApiException busy) when (busy.IsBusy)
            {
                await WaitAsync(busy.Blocker, busy.Message, cancel);
            }
        }
    }

    private async Task<Verdict> RepeatAsync(AdmissionRequest request, CancellationToken cancel)
    {
        var verdict = await api.JudgeAsync(request, cancel);
        while (verdict.Code == ErrorCode.Busy)
        {
            await WaitAsync(verdict.Blocker, verdict.Refusal, cancel);
            verdict = await api.JudgeAsync(request, cancel);
        }

        return verdict;
    }

    private async Task WaitAsync(Blocker? blocker, string? reason, CancellationToken cancel)
    {
        _blindRetries = blocker is null ? _blindRetries + 1 : 0;
        if (_blindRetries > MostBlindRetries)
        {
            throw new FleetApiException($"{reason}") { Advice = "Nothing has begun. 'fleetctl status' shows the state of etcd." };
        }

        string? subject = blocker?.Title ?? reason;
        if (subject != _told)
        {
            _told = subject;
            context.Error.WriteLine(blocker is null ? $"Waiting: {reason}" : Describe(blocker));
        }

        await Task.Delay(_pause, context.Time, cancel);

        // Unlike the request itself, a read can be repeated until a restarted fleetd answers.
        await _watch.AskAsync(api.Operations.ListAppsAsync, cancel);
    }
}
