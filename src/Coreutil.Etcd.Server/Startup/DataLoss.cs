using Coreutil.Core.Go;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>Tells the operator what damaged data has lost, and how to go on.</summary>
internal static class DataLoss
{
    private const int MostNames = 10;
    private const int LongestKey = 100;

    /// <summary>
    /// Refuses a start. The member must not return under its ID, because it could vote twice or deny entries that it has acknowledged. The
    /// flag names the last intact entry, so that a flag that stays in a unit file accepts no later loss.
    /// </summary>
    public static WalException Refusal(StoredData stored)
    {
        string id = stored.Log.Writer.Length > 0 ? $"{MemberIdentity.Parse(stored.Log.Writer).Member:x}" : "ID";
        string rejoin = "If a majority of its cluster runs, remove this member there, move its data directory aside and add it again: "
            + $"run 'etcdctl member remove {id}' and 'etcdctl member add NAME PEER_URL', and start with the variables that it prints";
        ulong last = stored.Log.Last.Index;
        string alone = last == 0
            ? "No entry is intact, so otherwise move the directory aside, and restore a backup or start anew"
            : $"Otherwise restore a backup, or start once with --force-new-cluster --accept-loss-after={last}. That makes a new cluster "
                + $"from the intact data, keeps the damaged files, and loses {Describe(stored.Log)}";
        return new($"{stored.Fault}. Nothing was changed. {rejoin}. {alone}") { Damage = stored.Fault };
    }

    /// <summary>Names the entries after the intact ones, and what the readable ones among them have changed.</summary>
    public static string Describe(LogReader log)
    {
        ulong lastKnown = log.Stranded.Select(entry => entry.Index).Append(log.State.Commit).Max();
        string entries = lastKnown > log.Last.Index
            ? $"the entries from {log.Last.Index + 1} to at least {lastKnown}"
            : $"any entries after {log.Last.Index}";
        string[] changed = [.. log.Stranded.Select(SubjectOf).OfType<string>().Distinct().OrderBy(subject => subject.StartsWith('"'))];
        if (changed.Length == 0)
        {
            return entries;
        }

        string more = changed.Length > MostNames ? $" and {changed.Length - MostNames} more keys" : "";
        return $"{entries}. The readable ones among them change {string.Join(", ", changed.Take(MostNames))}{more}";
    }

    private static string? SubjectOf(Entry entry)
    {
        if (entry.Kind != EntryKind.Command)
        {
            return entry.Kind == EntryKind.MembershipChange ? "the members" : null;
        }

        var envelope = CommandEnvelope.Decode(entry.Payload);
        if (envelope.Format >= V3Command.Format)
        {
            return V3Command.Read(envelope.Body.Span) is V3Command.Txn or V3Command.Import ? "keys of v3 clients" : null;
        }

        var command = StoreCommandCodec.Read(envelope);
        if (command.Space == StoreSpace.Auth)
        {
            return "users, roles or authentication";
        }

        bool isInternal = command.Action is StoreAction.Expire or StoreAction.MoveTime or StoreAction.Mark;
        bool isOfKey = command.Space == StoreSpace.Keys && !isInternal;
        return isOfKey ? GoQuote.Quote(command.Key.Length > LongestKey ? command.Key[..LongestKey] + "..." : command.Key) : null;
    }
}
