using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>The result of an applied entry, and the origin of its request.</summary>
internal sealed record AppliedEntry(RequestOrigin Origin, ProposalResult Result)
{
    /// <summary>The membership change that was made. The core and the transport must follow it.</summary>
    public MembershipChange? Change { get; init; }

    /// <summary>Gives a committed entry to the state machine. Null for the empty entry with which a leader starts its term.</summary>
    public static AppliedEntry? Apply(IStateMachine machine, Entry entry) => entry.Kind switch
    {
        EntryKind.Command => ApplyCommand(machine, entry),
        EntryKind.MembershipChange => ApplyChange(machine, entry),
        _ => null,
    };

    private static AppliedEntry ApplyCommand(IStateMachine machine, Entry entry)
    {
        var command = CommandEnvelope.Decode(entry.Payload);
        return new AppliedEntry(command.Origin, new ProposalResult(entry.Position) { Outcome = machine.Apply(entry.Index, command) });
    }

    private static AppliedEntry ApplyChange(IStateMachine machine, Entry entry)
    {
        var change = MembershipChange.Decode(entry.Payload);
        var record = MembershipRecord.Of(change);
        var refusal = machine.Apply(record);
        var result = new ProposalResult(entry.Position) { MembershipRefusal = refusal };
        return new AppliedEntry(record.Origin, result) { Change = refusal is null ? change : null };
    }
}
