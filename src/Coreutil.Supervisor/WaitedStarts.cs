using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Units;

namespace Coreutil.Supervisor;

/// <summary>
/// Finds out the results of starts from a unitd of d8eabb7 or caacb7b, which keeps running when fleetd is upgraded. Its states have no
/// result, so the request of a start stays open until the job has ended. The results last as long as this process.
/// </summary>
/// <param name="call">Sends a request to unitd.</param>
internal sealed class WaitedStarts(Func<UnitdRequest, CancellationToken, Task<UnitdReply>> call)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(20);
    private readonly ConcurrentDictionary<string, Task<UnitdReply>> _replies = new(StringComparer.Ordinal);

    /// <summary>Returns when the job is queued.</summary>
    /// <exception cref="UnitdException">unitd has refused the start.</exception>
    public async Task StartAsync(string name, CancellationToken cancel)
    {
        Forget(name);
        var reply = call(new() { Verb = "start", Names = [name], IsWaiting = true }, CancellationToken.None);
        while (!reply.IsCompleted && !await HasStartJobAsync(name, cancel))
        {
            await Waiting.AnyAsync(TimeProvider.System, _poll, cancel, reply);
        }

        // A job that was queued and has failed has another message.
        if (reply.IsCompleted && (await reply).Error is var error && error.Contains($"Failed to start {name}:", StringComparison.Ordinal))
        {
            throw new UnitdException(error);
        }

        _replies[name] = reply;
    }

    public void Forget(string name) => _replies.TryRemove(name, out _);

    public StartResult ResultOf(string name)
    {
        if (_replies.GetValueOrDefault(name) is not { IsCompletedSuccessfully: true } reply)
        {
            return StartResult.Pending;
        }

        return reply.Result.ExitCode == 0 ? StartResult.Done : StartResult.Failed;
    }

    private async Task<bool> HasStartJobAsync(string name, CancellationToken cancel) =>
        (await call(new() { Verb = "list-units" }, cancel)).Units.Any(row => row.Name == name && row.Job is "start" or "restart");
}
