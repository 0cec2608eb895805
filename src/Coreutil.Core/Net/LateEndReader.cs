using System.IO.Pipelines;
using System.Threading.Tasks.Sources;

namespace Coreutil.Core.Net;

/// <summary>
/// Reports the end of the input only after the bytes before it. Kestrel takes a body that arrives together with the end for a cut one,
/// even if it is complete. The reader is its own awaitable, so that a read that waits allocates nothing.
/// </summary>
public sealed class LateEndReader : PipeReader, IValueTaskSource<ReadResult>
{
    private readonly PipeReader _input;
    private readonly Action _resume;
    private ValueTask<ReadResult> _pending;
    private Action<object?>? _continuation;
    private object? _state;

    /// <summary>The bytes that were left at the last read after the end. If they are still left, they are no complete request.</summary>
    private long _left;

    public LateEndReader(PipeReader input) => (_input, _resume) = (input, () => _continuation!(_state));

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
#pragma warning disable CA2012 // A pipe has one read at a time, and GetResult consumes it once.
        _pending = _input.ReadAsync(cancellationToken);
#pragma warning restore CA2012
        return new(this, token: 0);
    }

    public override bool TryRead(out ReadResult result)
    {
        bool hasRead = _input.TryRead(out result);
        result = WithLateEnd(result);
        return hasRead;
    }

    public override void AdvanceTo(SequencePosition consumed) => _input.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => _input.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    public ReadResult GetResult(short token) => WithLateEnd(_pending.GetAwaiter().GetResult());

    public ValueTaskSourceStatus GetStatus(short token)
    {
        if (!_pending.IsCompleted)
        {
            return ValueTaskSourceStatus.Pending;
        }

        return _pending.IsCompletedSuccessfully ? ValueTaskSourceStatus.Succeeded : ValueTaskSourceStatus.Faulted;
    }

    /// <summary>The continuation runs where the input puts it, as with the pipes of Kestrel's own sockets.</summary>
    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        (_continuation, _state) = (continuation, state);
        _pending.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(_resume);
    }

    private ReadResult WithLateEnd(ReadResult read)
    {
        if (!read.IsCompleted || read.Buffer.IsEmpty || read.Buffer.Length == _left)
        {
            return read;
        }

        // A cancelled read is repeated without a look at its bytes.
        _left = read.IsCanceled ? 0 : read.Buffer.Length;
        return new ReadResult(read.Buffer, read.IsCanceled, isCompleted: false);
    }
}
