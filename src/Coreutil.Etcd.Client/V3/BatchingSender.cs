using System.Collections.Immutable;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Sends transactions of the same moment in one request, because a request costs etcd much more than an operation. A transaction that has
/// the client to itself does not wait.
/// <para>
/// If a condition of a batch does not hold, or if etcd refuses the batch, nothing has happened. Each transaction is then sent alone, and
/// gets its own answer. A batch that is on its way is not cancelled, because its other callers need to know the result.
/// </para>
/// </summary>
internal sealed class BatchingSender(Func<Transaction, CancellationToken, Task<TransactionResult>> send, TimeProvider time)
{
    private static readonly TimeSpan _gathering = TimeSpan.FromMilliseconds(2);

    private readonly Lock _lock = new();
    private readonly List<Gathering> _open = [];
    private int _callers;
    private int _mostOperations = TransactionBatch.DefaultLimit;

    public async Task<TransactionResult> SendAsync(Transaction transaction, CancellationToken cancel)
    {
        bool isAlone = Interlocked.Increment(ref _callers) == 1;
        try
        {
            var shared = isAlone || !TransactionBatch.CanTake(transaction) ? null : await TrySendWithOthersAsync(transaction, cancel);
            return shared ?? await send(transaction, cancel);
        }
        finally
        {
            Interlocked.Decrement(ref _callers);
        }
    }

    private async Task<TransactionResult?> TrySendWithOthersAsync(Transaction transaction, CancellationToken cancel)
    {
        if (Join(transaction, cancel) is not var (gathering, first) || await gathering.Answer.Value.WaitAsync(cancel) is not { } answer)
        {
            return null;
        }

        ImmutableArray<OperationResult> own = [.. answer.Results.Skip(first).Take(transaction.Operations.Length)];
        return answer with { Results = own };
    }

    /// <summary>Returns null for a transaction that is too large for any batch.</summary>
    private (Gathering Gathering, int First)? Join(Transaction transaction, CancellationToken cancel)
    {
        lock (_lock)
        {
            foreach (var gathering in _open)
            {
                if (gathering.TryAdd(transaction, cancel) is { } first)
                {
                    return (gathering, first);
                }
            }

            var fresh = new Gathering(new(transaction.IsWrite, _mostOperations), SendBatchAsync);
            if (fresh.TryAdd(transaction, cancel) is null)
            {
                return null;
            }

            _open.Add(fresh);
            return (fresh, 0);
        }
    }

    /// <summary>Returns null if the transactions must be sent alone.</summary>
    private async Task<TransactionResult?> SendBatchAsync(Gathering gathering)
    {
        await Task.Delay(_gathering, time);
        lock (_lock)
        {
            _open.Remove(gathering);
        }

        if (gathering.Callers.Count == 1 || gathering.Callers.Any(caller => caller.IsCancellationRequested))
        {
            return null;
        }

        try
        {
            return await send(gathering.Batch.Merged, CancellationToken.None) is { HasHeld: true } answer ? answer : null;
        }
        catch (EtcdApiException refused)
        {
            if (refused.HasTooManyOperations)
            {
                _mostOperations = Math.Min(_mostOperations, gathering.Batch.Size / 2);
            }

            return null;
        }
    }

    private sealed class Gathering
    {
        public Gathering(TransactionBatch batch, Func<Gathering, Task<TransactionResult?>> send) =>
            (Batch, Answer) = (batch, new(() => send(this)));

        public TransactionBatch Batch { get; }

        public List<CancellationToken> Callers { get; } = [];

        /// <summary>The first caller that asks for it begins the wait for the others.</summary>
        public Lazy<Task<TransactionResult?>> Answer { get; }

        /// <inheritdoc cref="TransactionBatch.TryAdd"/>
        public int? TryAdd(Transaction transaction, CancellationToken cancel)
        {
            int? first = Batch.TryAdd(transaction);
            if (first is not null)
            {
                Callers.Add(cancel);
            }

            return first;
        }
    }
}
