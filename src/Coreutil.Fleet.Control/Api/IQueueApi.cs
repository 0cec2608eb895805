using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api;

/// <summary>Lets the later of two commands win. fleet 1.0 does nothing for these calls.</summary>
public interface IQueueApi
{
    /// <summary>Notes that this client has begun a deployment or a rollback. Its request then gets the place of this moment.</summary>
    Task AnnounceAsync(CommandTarget target, CancellationToken cancel);

    /// <summary>Takes that back, and frees the command's place in the queue.</summary>
    Task WithdrawAsync(CancellationToken cancel);

    /// <summary>Cancels the earlier commands for the application or for one of the units. Returns them.</summary>
    Task<QueuedCommand[]> CancelAsync(Cancellation request, CancellationToken cancel);
}

/// <param name="Command">Names the later command to those that it cancels, such as <c>rollback</c>.</param>
public sealed record Cancellation(CommandTarget Target, string Command);
