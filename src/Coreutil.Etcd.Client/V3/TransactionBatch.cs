namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Transactions that etcd can carry out as one, with all their conditions and all their operations. That has the same result as one after
/// the other, because none of them writes a key that another one tests, reads or writes.
/// <para>
/// Nested transactions could fail singly, but etcd 3.4 and 3.5 do not count their puts for the quota, and treat their reads as writes.
/// </para>
/// </summary>
internal sealed class TransactionBatch(bool isWrite, int mostOperations)
{
    /// <summary>The default of etcd's --max-txn-ops, which limits the conditions too.</summary>
    public const int DefaultLimit = 128;

    /// <summary>With this limit a batch stays below the default of etcd's --max-request-bytes.</summary>
    private const int LongestValue = 2048;

    // Most conditions are about the directories above a key, so the transactions share them.
    private readonly HashSet<Condition> _conditions = [];
    private readonly List<Operation> _operations = [];
    private readonly List<KeyRange> _written = [];
    private readonly HashSet<KeyRange> _used = [];

    public int Size => Math.Max(_conditions.Count, _operations.Count);

    public Transaction Merged => new([.. _conditions], [.. _operations], []);

    /// <summary>A local read stays alone, because a member answers it also without a leader.</summary>
    public static bool CanTake(Transaction transaction) =>
        transaction.IsLinearizable && !transaction.Operations.Any(operation => operation is Operation.Put { Value.Length: > LongestValue });

    /// <summary>Returns the place of the transaction's first operation in the batch, or null if it does not fit.</summary>
    public int? TryAdd(Transaction transaction)
    {
        int conditions = _conditions.Count + transaction.Conditions.Count(condition => !_conditions.Contains(condition));
        if (transaction.IsWrite != isWrite || Math.Max(conditions, _operations.Count + transaction.Operations.Length) > mostOperations)
        {
            return null;
        }

        KeyRange[] written = [.. transaction.Operations.Where(each => each is not Operation.Read).Select(each => each.Keys)];
        KeyRange[] used = [.. transaction.Operations.Select(each => each.Keys), .. transaction.Conditions.Select(each => each.Range)];
        if (used.Any(range => _written.Exists(range.Overlaps)) || written.Any(range => _used.Any(range.Overlaps)))
        {
            return null;
        }

        _written.AddRange(written);
        _used.UnionWith(used);
        _conditions.UnionWith(transaction.Conditions);
        _operations.AddRange(transaction.Operations);
        return _operations.Count - transaction.Operations.Length;
    }
}
