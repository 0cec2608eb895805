namespace Coreutil.Raft;

/// <summary>
/// An invariant is violated: this member has lost acknowledged entries, or there is a bug. The shell must end the process, because continuing could lose
/// acknowledged writes.
/// </summary>
public sealed class RaftException(string message) : Exception(message)
{
    /// <summary>If not null, the shell must persist this, and pass it to each later <see cref="RaftNode"/> (README.md).</summary>
    public LogLoss? Loss { get; init; }
}
