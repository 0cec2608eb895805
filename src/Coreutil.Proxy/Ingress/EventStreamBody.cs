using Coreutil.Proxy.Backends;

namespace Coreutil.Proxy.Ingress;

/// <summary>The body of an event stream. It ends in order when its instance stops, because every browser then connects again.</summary>
internal sealed class EventStreamBody(Stream events, BackendDrain drain) : Stream
{
    private readonly CancellationToken _end = drain.StreamsEnd;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    private bool IsStopping => drain.HasBegun || _end.IsCancellationRequested;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _end);
        try
        {
            return await events.ReadAsync(buffer, either.Token);
        }
        catch (Exception ended) when (ended is IOException or OperationCanceledException && IsStopping)
        {
            await events.DisposeAsync();
            events = Null;
            return 0;
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Flush()
    {
    }

    protected override void Dispose(bool disposing)
    {
        events.Dispose();
        base.Dispose(disposing);
    }
}
