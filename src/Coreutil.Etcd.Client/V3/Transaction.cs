using System.Collections.Immutable;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Operations that etcd 3 carries out together. If a condition does not hold, it carries out <see cref="Otherwise"/> instead. Every read and every write of keys
/// is a transaction.
/// </summary>
internal sealed record Transaction(ImmutableArray<Condition> Conditions, ImmutableArray<Operation> Operations, ImmutableArray<Operation> Otherwise)
{
    /// <summary>A member answers alone only if all operations allow it.</summary>
    public bool IsLinearizable => Operations.Concat(Otherwise).Any(operation => operation is not Operation.Read { IsLocal: true });

    public bool IsWrite => Operations.Any(operation => operation is not Operation.Read);

    public static Transaction Of(params ReadOnlySpan<Operation> operations) => new([], [.. operations], []);
}

/// <summary>A condition of a transaction. A condition of a range must hold for each key in it.</summary>
/// <param name="Value">The value that the key must have, or null.</param>
/// <param name="Index">The revision of the key's last change, or null.</param>
/// <param name="MustExist">Counts without a value and an index. False: no key may exist in the range.</param>
internal sealed record Condition(KeyRange Range, string? Value = null, ulong? Index = null, bool MustExist = false, long? Lease = null)
{
    /// <summary>An earlier revision than <see cref="Index"/> is enough too, and so is a range without keys.</summary>
    public bool MayBeOlder { get; init; }

    public static Condition IsUnchanged(KeyRange range, ulong since) => new(range, Index: since) { MayBeOlder = true };

    public static Condition IsMissing(KeyRange range) => new(range);

    public static Condition Exists(string key) => new(KeyRange.Only(key), MustExist: true);

    public static Condition HasIndex(string key, ulong index) => new(KeyRange.Only(key), Index: index);

    public static Condition HasLease(string key, long lease) => new(KeyRange.Only(key), Lease: lease);

    public static Condition HasValue(string key, string value) => new(KeyRange.Only(key), value);
}

/// <summary>A step of a transaction. Its result has the keys that were read, or the replaced or removed ones.</summary>
internal abstract record Operation
{
    private Operation()
    {
    }

    /// <summary>The keys that it reads or writes.</summary>
    public abstract KeyRange Keys { get; }

    /// <param name="Limit">The highest number of keys in the result. 0 means all.</param>
    /// <param name="Revision">Reads the keys as they were at this revision. 0 means now.</param>
    /// <param name="IsLocal">The member may answer alone, even if it is behind the others.</param>
    /// <param name="HasValues">False: the result has only the names.</param>
    public sealed record Read(KeyRange Range, int Limit = 0, ulong Revision = 0, bool IsLocal = false, bool HasValues = true) : Operation
    {
        /// <summary>Begins at the end of the range.</summary>
        public bool IsBackward { get; init; }

        public override KeyRange Keys => Range;
    }

    /// <param name="Value">Null keeps the value of the key, which must exist.</param>
    /// <param name="Lease">The key expires with this lease. 0 means never.</param>
    public sealed record Put(string Key, string? Value, long Lease) : Operation
    {
        public override KeyRange Keys => KeyRange.Only(Key);
    }

    public sealed record Delete(KeyRange Range) : Operation
    {
        public override KeyRange Keys => Range;
    }
}

/// <param name="HasHeld">The conditions held, and the operations were carried out.</param>
/// <param name="Revision">The revision of the store after the transaction.</param>
internal sealed record TransactionResult(bool HasHeld, ulong Revision, ImmutableArray<OperationResult> Results)
{
    public string ClusterId { get; init; } = "";
}

/// <param name="Keys">The keys that were read, replaced or removed.</param>
/// <param name="Removed">The number of removed keys.</param>
/// <param name="HasMore">There are further keys after the limit.</param>
internal sealed record OperationResult(ImmutableArray<StoredKey> Keys, long Removed, bool HasMore);
