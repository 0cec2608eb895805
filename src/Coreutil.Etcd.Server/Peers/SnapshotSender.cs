using Coreutil.Etcd.Server.Consensus;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>Sends one snapshot at a time to each member, and makes sure that a result follows each request of the core.</summary>
/// <param name="transfer">Returns whether the member has taken the snapshot. It does not fail.</param>
/// <param name="report">Passes the result to the core.</param>
internal sealed class SnapshotSender(Func<Message.InstallSnapshot, Task<bool>> transfer, Func<Input.SnapshotSent, Task> report)
{
    private readonly Lock _lock = new();
    private readonly HashSet<NodeId> _receivers = [];
    private readonly List<Task> _tasks = [];

    /// <summary>Starts a transfer. If the member is receiving one already, the result of that one answers this request too.</summary>
    public void Start(Message.InstallSnapshot message)
    {
        lock (_lock)
        {
            if (_receivers.Add(message.To))
            {
                _tasks.RemoveAll(task => task.IsCompleted);
                _tasks.Add(SendAsync(message));
            }
        }
    }

    /// <summary>Returns when all transfers so far have ended and are reported.</summary>
    public Task WaitAsync()
    {
        lock (_lock)
        {
            return Task.WhenAll(_tasks);
        }
    }

    private async Task SendAsync(Message.InstallSnapshot message)
    {
        bool isDelivered = false;
        try
        {
            isDelivered = await transfer(message);
        }
        finally
        {
            // The member is free before the core hears of it, because the core may ask for the next snapshot at once.
            lock (_lock)
            {
                _receivers.Remove(message.To);
            }

            await report(new(message.To, isDelivered));
        }
    }
}
