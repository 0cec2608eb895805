using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Writes and reads the part of a snapshot that the v3 API adds. No value is twice in the file or in memory.</summary>
internal static class V3SnapshotCodec
{
    [Flags]
    private enum Sides : byte
    {
        None = 0,
        Before = 1,
        After = 2,
    }

    /// <param name="passIfFull">Takes the content of <paramref name="part"/> if there is enough of it.</param>
    public static void Write(V3View view, RentedBuffer part, Action passIfFull)
    {
        part.WriteNumber(view.Revision);
        part.WriteNumber(view.History.CompactedRevision);
        part.WriteCount(view.Leases.Count);
        foreach (var lease in view.Leases.All)
        {
            passIfFull();
            part.WriteNumber(lease.Id);
            part.WriteNumber(lease.TtlSeconds);
            part.WriteTime(lease.Deadline);
        }

        part.WriteCount(view.Keys.Count);
        foreach (var entry in view.Keys.In(KeyRange.All))
        {
            passIfFull();
            part.WriteBytes(entry.Key);
            WriteEntry(part, entry, entry.IsInTree);
        }

        // The newest change comes first. The reader can then take each result from the present keys, or from a change that it has read.
        part.WriteCount(view.History.Count);
        for (int place = view.History.Count - 1; place >= 0; place--)
        {
            passIfFull();
            WriteChange(part, view.History[place]);
        }
    }

    /// <param name="tree">The keys of v2, which have the shared values.</param>
    public static V3View Read(ref FieldReader reader, StoreNode tree)
    {
        long revision = (long)reader.Number();
        long compacted = (long)reader.Number();
        var leases = new Dictionary<long, Lease>();
        for (int count = reader.Count(); count > 0; count--)
        {
            var lease = new Lease((long)reader.Number(), (long)reader.Number(), reader.Time() ?? throw Damage("a lease has no deadline"));
            leases.Add(lease.Id, lease);
        }

        var entries = new List<KeyEntry>();
        for (int count = reader.Count(); count > 0; count--)
        {
            entries.Add(ReadEntry(ref reader, reader.Bytes().Array, tree));
        }

        var keys = KeyIndex.Of(entries);
        var attached = entries.Where(entry => entry.Lease != 0).ToLookup(entry => entry.Lease);
        var table = leases.Values.Select(lease => lease with { Keys = KeyIndex.Of(attached[lease.Id]) })
            .Aggregate(LeaseTable.Empty, (others, lease) => others.With(lease));
        return new(revision, keys, table, RevisionLog.From(compacted).Append(ReadChanges(ref reader, keys, tree)));
    }

    private static void WriteChange(RentedBuffer part, KeyChange change)
    {
        part.WriteNumber(change.Revision);
        part.WriteBytes(change.Key);
        part.WriteByte((byte)((change.Before is null ? Sides.None : Sides.Before) | (change.After is null ? Sides.None : Sides.After)));
        if (change.Before is { } before)
        {
            WriteEntry(part, before, isValueInTree: false);
        }
    }

    private static void WriteEntry(RentedBuffer part, KeyEntry entry, bool isValueInTree)
    {
        part.WriteNumber(entry.CreateRevision);
        part.WriteNumber(entry.ModRevision);
        part.WriteNumber(entry.Version);
        part.WriteNumber(entry.Lease);
        part.WriteByte(isValueInTree ? (byte)1 : (byte)0);
        if (!isValueInTree)
        {
            part.WriteBytes(entry.Value);
        }
    }

    private static KeyChange[] ReadChanges(ref FieldReader reader, KeyIndex present, StoreNode tree)
    {
        var changes = new KeyChange[reader.Count()];
        var earlier = new Dictionary<byte[], KeyEntry?>(ByteKeys.Comparer);
        for (int place = changes.Length - 1; place >= 0; place--)
        {
            long revision = (long)reader.Number();
            byte[] key = reader.Bytes().Array;
            var sides = (Sides)reader.Byte();
            var after = earlier.TryGetValue(key, out var known) ? known : present.Find(key);
            if (sides == Sides.None || sides.HasFlag(Sides.After) != after is not null)
            {
                throw Damage($"a change of revision {revision} does not fit the later ones");
            }

            var before = sides.HasFlag(Sides.Before) ? ReadEntry(ref reader, after?.Key ?? key, tree) : null;
            if (before is not null && after is not null && ByteKeys.Comparer.Equals(before.Value, after.Value))
            {
                // A refresh and a put with ignore_value have shared the value, so the writer may have had no room for copies.
                before = before with { Value = after.Value };
            }

            changes[place] = new(revision, before, after);
            earlier[changes[place].Key] = before;
        }

        return changes;
    }

    private static KeyEntry ReadEntry(ref FieldReader reader, byte[] key, StoreNode tree)
    {
        var (created, modified) = ((long)reader.Number(), (long)reader.Number());
        var (version, lease) = ((long)reader.Number(), (long)reader.Number());
        if (reader.Byte() == 0)
        {
            return new(key, reader.Bytes().Array, created, modified, version, lease);
        }

        var file = tree.Find(TreeKeys.PathOf(key).Components) ?? throw Damage("a key has no value in the tree");
        return new(key, file.Content.Array, created, modified, version, lease) { IsInTree = true };
    }

    private static InvalidDataException Damage(string what) => new(what);
}
