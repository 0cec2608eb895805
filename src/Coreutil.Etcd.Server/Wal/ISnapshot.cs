using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The replicated state at one position of the log. It never changes.</summary>
internal interface ISnapshot
{
    LogPosition Position { get; }

    /// <summary>Passes on the state in parts, so that no second copy of it is in memory.</summary>
    void WriteContent(Action<ReadOnlySpan<byte>> writePart);
}
