using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>Why the loop did not carry out a request. Each API has its own words for these causes.</summary>
internal enum RequestFailure
{
    DiskIsFull,
    NoDescriptor,
    TooManyUncommitted,

    /// <summary>A member could not read the command's format.</summary>
    UnreadableFormat,

    /// <summary>A write that has timed out, for this cause or the next two, may still be applied later.</summary>
    TimedOut,
    TimedOutAfterLeaderFailure,
    TimedOutAfterConnectionLoss,
}

/// <summary>The result of a proposal.</summary>
/// <param name="Position">Its place in the log. Zero after a failure.</param>
internal sealed record ProposalResult(LogPosition Position)
{
    /// <summary>The state machine's answer to a command. Null for a membership change, and after a failure.</summary>
    public object? Outcome { get; init; }

    public RequestFailure? Failure { get; init; }

    /// <summary>Why a membership change was not made. Null for everything else.</summary>
    public MembershipRefusal? MembershipRefusal { get; init; }

    public static ProposalResult Failed(RequestFailure failure) => new(default(LogPosition)) { Failure = failure };
}
