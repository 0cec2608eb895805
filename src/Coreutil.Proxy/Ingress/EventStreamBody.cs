using Coreutil.Core.Files;
using Coreutil.Proxy.Backends;

namespace Coreutil.Proxy.Ingress;

/// <summary>The body of an event stream. It ends in order when its instance stops, because every browser then connects again.</summary>
internal sealed class EventStreamBody(Stream events, BackendDrain drain) : ForwardStream
{
    private readonly CancellationToken _end = drain.StreamsEnd;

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

    protected override void Dispose(bool disposing)
    {
        events.Dispose();
        base.Dispose(disposing);
    }
}
