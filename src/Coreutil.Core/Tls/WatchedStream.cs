using System.Net.Security;

namespace Coreutil.Core.Tls;

/// <summary>The client's side of a connection that a <see cref="KeyFilter"/> can close.</summary>
internal sealed class WatchedStream(Stream plain) : SslStream(plain, leaveInnerStreamOpen: false)
{
    private IDisposable? _watch;

    /// <summary>The filter closes the plain stream, because that also ends the reads that are waiting.</summary>
    public void WatchBy(KeyFilter filter, ShownKey key) => _watch = filter.Watch(key, InnerStream.Dispose);

    public override ValueTask DisposeAsync()
    {
        _watch?.Dispose();
        return base.DisposeAsync();
    }

    protected override void Dispose(bool disposing)
    {
        _watch?.Dispose();
        base.Dispose(disposing);
    }
}
