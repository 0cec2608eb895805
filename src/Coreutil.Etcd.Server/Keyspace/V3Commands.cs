using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Applies the commands of the v3 API. It is synchronous and deterministic, and a refused command changes nothing.</summary>
internal static class V3Commands
{
    /// <summary>The refusal of a <see cref="V3Command.Revoke"/> whose client must be checked again.</summary>
    public static readonly RpcError LeaseHasNewKey = V3Errors.Of(RpcCode.Unavailable, "keys keep joining the lease: revoke it again");

    public static (StoreView View, V3Outcome Outcome) Apply(
        StoreView view, V3Command command, TtlQueue deadlines, DateTimeOffset now, StepCounter steps)
    {
        if (view.V3 is not { } start)
        {
            // No member proposes another command before it has applied the switch.
            return (V3Records.WithSwitch(view) with { V3 = TakeOver(view) }, V3Outcome.Done);
        }

        var edit = new StoreEdit(view, deadlines, now, steps);
        var outcome = command switch
        {
            V3Command.Txn txn => new Transaction(start, edit).Run(txn.Request),
            V3Command.Compact compact => Compact(edit, compact.Revision),
            V3Command.Grant grant => Grant(edit, grant, now),
            V3Command.KeepAlive keepAlive => KeepAlive(edit, keepAlive.Id, now),
            V3Command.Revoke revoke => Revoke(edit, revoke),
            V3Command.ExpireLeases expiry => StartAndExpire(edit, expiry, now),
            V3Command.Import import => StoreImport.Apply(edit, import.Request, now),
            _ => V3Outcome.Done,
        };
        return (edit.Finish(), outcome with { Revision = edit.Revision, Events = edit.Events });
    }

    /// <summary>Takes over the files of the v2 API when v3 is switched on. Their indexes become their revisions.</summary>
    private static V3View TakeOver(StoreView view)
    {
        var keys = KeyIndex.Of(EntriesOf("/", view.Keys).OrderBy(entry => entry.Key, ByteKeys.Comparer));
        if (keys.Count == 0)
        {
            return new(1, keys, LeaseTable.Empty, RevisionLog.From(-1));
        }

        // No key has this revision, so a watch that begins with it misses nothing.
        long revision = (long)view.Index + 1;
        return new(revision, keys, LeaseTable.Empty, RevisionLog.From(revision));
    }

    private static IEnumerable<KeyEntry> EntriesOf(string key, StoreNode node)
    {
        if (node.Children is { } children)
        {
            return children.SelectMany(child => EntriesOf(KeyPath.Join(key, child.Name), child.Node));
        }

        byte[] bytes = TreeKeys.KeyOf(key);
        var entry = new KeyEntry(bytes, node.Content.Array, (long)node.CreatedIndex, (long)node.ModifiedIndex, Version: 1, Lease: 0);
        return TreeKeys.IsDiscoveryKey(bytes) ? [] : [entry with { IsInTree = true }];
    }

    private static V3Outcome Compact(StoreEdit edit, long revision)
    {
        if (revision <= edit.History.CompactedRevision)
        {
            return new(V3Errors.Compacted);
        }

        if (revision > edit.Revision)
        {
            return new(V3Errors.FutureRevision);
        }

        edit.History = edit.History.Compact(revision);
        return V3Outcome.Done;
    }

    private static V3Outcome Grant(StoreEdit edit, V3Command.Grant grant, DateTimeOffset now)
    {
        if (edit.Leases.Find(grant.Id) is not null)
        {
            return new(V3Errors.LeaseExists);
        }

        edit.Leases = edit.Leases.With(new(grant.Id, grant.TtlSeconds, now.AddSeconds(grant.TtlSeconds)));
        return V3Outcome.Done;
    }

    private static V3Outcome KeepAlive(StoreEdit edit, long id, DateTimeOffset now)
    {
        if (edit.Leases.Find(id) is not { } lease)
        {
            return V3Outcome.Done;
        }

        edit.Leases = edit.Leases.With(lease with { Deadline = now.AddSeconds(lease.TtlSeconds) });
        return new(null) { TtlSeconds = lease.TtlSeconds };
    }

    private static V3Outcome Revoke(StoreEdit edit, V3Command.Revoke revoke)
    {
        if (edit.Leases.Find(revoke.Id) is not { } lease)
        {
            return new(V3Errors.LeaseNotFound);
        }

        bool hasNewKey = lease.Keys.In(KeyRange.All).Any(entry => entry.ModRevision > revoke.CheckedRevision);
        return hasNewKey ? new(LeaseHasNewKey) : Expire(edit, [lease]);
    }

    private static V3Outcome StartAndExpire(StoreEdit edit, V3Command.ExpireLeases expiry, DateTimeOffset now)
    {
        foreach (var lease in edit.Leases.Unstarted.Take(KeyStore.MaximumExpired))
        {
            KeepAlive(edit, lease.Id, now);
        }

        return Expire(edit, edit.Leases.Due(now, expiry.LedFor));
    }

    /// <summary>Each lease takes its keys along in one revision. Many leases take several commands, so that others get a turn.</summary>
    private static V3Outcome Expire(StoreEdit edit, IEnumerable<Lease> leases)
    {
        int removed = 0;
        foreach (var lease in leases.TakeWhile(_ => removed < KeyStore.MaximumExpired))
        {
            edit.Leases = edit.Leases.Without(lease);
            foreach (var entry in lease.Keys.In(KeyRange.All))
            {
                edit.Delete(entry.Key, "expire");
            }

            edit.EndRevision();
            removed += 1 + lease.Keys.Count;
        }

        return V3Outcome.Done;
    }
}
