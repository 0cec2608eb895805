using System.Net;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>The body of a request that is sent on while it arrives. It is never sent twice.</summary>
/// <param name="ending">Ends the copy.</param>
internal sealed class RelayedMessages(Stream source, CancellationToken ending) : HttpContent
{
    private readonly Lock _lock = new();
    private Task? _copying;
    private bool _isClosed;

    /// <summary>Waits until nothing reads the source, which soon serves another request. Returns false if it is still untouched.</summary>
    public async Task<bool> EndAsync()
    {
        lock (_lock)
        {
            _isClosed = true;
        }

        if (_copying is null)
        {
            return false;
        }

        // The answer has told the result of the call.
        await _copying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return true;
    }

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        lock (_lock)
        {
            if (_isClosed || _copying is not null)
            {
                throw new IOException("the messages of this call cannot be sent again");
            }

            return _copying = Forwarding.CopyBodyAsync(source, stream, ending, ending);
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }
}
