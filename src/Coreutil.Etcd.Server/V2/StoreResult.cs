using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;

namespace Coreutil.Etcd.Server.V2;

/// <summary>The result of a proposal in the terms of the v2 API, and its place in the log.</summary>
internal sealed record StoreResult(StoreOutcome Outcome, ulong RaftIndex, ulong RaftTerm)
{
    private static readonly StoreOutcome _noEvents = new([], null, 0);

    /// <summary>Why a membership change was not made. Null for everything else.</summary>
    public MembershipRefusal? MembershipRefusal { get; init; }

    public static StoreResult Of(ProposalResult result)
    {
        if (result.Failure is { } failure)
        {
            return Refused(TextOf(failure), IsFinal(failure));
        }

        var outcome = (StoreOutcome?)result.Outcome ?? _noEvents;
        return new StoreResult(outcome, result.Position.Index, result.Position.Term) { MembershipRefusal = result.MembershipRefusal };
    }

    public static StoreResult Refused(string cause, bool isNotApplied = false) =>
        Refused(new EtcdError(EtcdErrorCode.RaftInternal, $"etcdserver: {cause}", 0) { IsNotApplied = isNotApplied });

    /// <summary>True if the write has not reached the log.</summary>
    public static bool IsFinal(RequestFailure failure) =>
        failure is RequestFailure.DiskIsFull or RequestFailure.TooManyUncommitted or RequestFailure.UnreadableFormat;

    public static StoreResult Refused(EtcdError refusal) => new(_noEvents with { Refusal = refusal }, 0, 0);

    /// <summary>The three texts for timeouts are upstream etcd's.</summary>
    public static string TextOf(RequestFailure failure) => failure switch
    {
        RequestFailure.DiskIsFull => "no space left on the disk of the log, writes are refused until there is",
        RequestFailure.NoDescriptor => LogStorage.NoDescriptor,
        RequestFailure.TooManyUncommitted => "too many requests wait to be committed",
        RequestFailure.UnreadableFormat => "not all members read the format of this write: upgrade them, see /v2/stats/formats",
        RequestFailure.TimedOut => "request timed out",
        RequestFailure.TimedOutAfterLeaderFailure => "request timed out, possibly due to previous leader failure",
        RequestFailure.TimedOutAfterConnectionLoss => "request timed out, possibly due to connection lost",
        _ => throw new InvalidOperationException($"unknown failure {failure}"),
    };
}
