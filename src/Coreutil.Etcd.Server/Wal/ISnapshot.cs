using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The replicated state at one position of the log. It never changes.</summary>
internal interface ISnapshot
{
    LogPosition Position { get; }

    /// <summary>The oldest format that can hold this state, so that earlier releases can read it for as long as possible.</summary>
    int Format { get; }

    /// <summary>Passes on the state in parts, so that no second copy of it is in memory.</summary>
    void WriteContent(Action<ReadOnlySpan<byte>> writePart);
}
