using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

// Keeps commands out of the log that a member cannot read. A committed entry cannot be skipped, so it would stop that member for good.
internal sealed partial class ConsensusLoop
{
    private bool IsReadableByAll(Proposal proposal) =>
        proposal.Kind != EntryKind.Command || IsReadableByAll(CommandEnvelope.FormatOf(proposal.Payload));

    /// <summary>This member's own formats count too, because its announcement may still be that of a newer release.</summary>
    private bool IsReadableByAll(byte format) => CommandEnvelope.Formats.Contains(format) && machine.CommonCommandFormats.Contains(format);

    /// <summary>
    /// Ends this member if the leader sends a command of a newer release. This happens if the member has gone back to an older release, or
    /// has joined with one. The entry is neither saved nor acknowledged, so the newer release can continue with the same files.
    /// </summary>
    private static void ThrowIfUnreadable(Message message)
    {
        if (message is not Message.Append append)
        {
            return;
        }

        foreach (var entry in append.Entries)
        {
            byte format = CommandEnvelope.FormatOf(entry.Payload);
            if (entry.Kind == EntryKind.Command && !CommandEnvelope.Formats.Contains(format))
            {
                throw CommandEnvelope.Formats.Refusal($"entry {entry.Index} from member {append.From}", "command", format);
            }
        }
    }
}
