using Coreutil.Etcd.Server.Consensus;

namespace Coreutil.Etcd.Server;

/// <summary>Tells a member whose threads hang from one that only waits for its disk or for a quorum.</summary>
/// <param name="pingClients">Completes when each thread that serves clients has had a turn.</param>
internal sealed class Liveness(ConsensusLoop loop, Func<Task> pingClients)
{
    private readonly Lock _lock = new();
    private Task _consensus = Task.CompletedTask;
    private Task _clients = Task.CompletedTask;
    private long _workDone;

    /// <summary>True if all threads have worked since the last call that returned true, or if the disk holds the member up.</summary>
    public bool IsAlive()
    {
        lock (_lock)
        {
            if (loop.WaitsForDisk)
            {
                return true;
            }

            // One turn of a member that catches up can apply many entries, and one entry can change millions of keys.
            bool hasConsensusWorked = _consensus.IsCompleted || loop.WorkDone != _workDone;
            if (!hasConsensusWorked || !_clients.IsCompleted)
            {
                return false;
            }

            _workDone = loop.WorkDone;
            _consensus = loop.PingAsync();
            _clients = pingClients();
            return true;
        }
    }
}
