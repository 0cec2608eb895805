using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// A connection to an instance, which notes how far its current request has come. An instance may refuse an upload, and close before its
/// end. .NET looks at a response only after it has sent the whole request, so the rest of such a request is dropped here.
/// </summary>
internal sealed class BackendConnection(Socket socket, Action<BackendConnection> onClosed) : NetworkStream(socket, ownsSocket: true)
{
    private volatile bool _isReading;
    private volatile bool _hasReceived;
    private bool _isDropping;

    public bool IsReused { get; private set; }

    public bool HasSent { get; private set; }

    public bool HasReceived => _hasReceived;

    /// <summary>The instance has sent something before the end of the request.</summary>
    public bool HasEarlyResponse { get; private set; }

    public void BeginNextRequest() => (IsReused, HasSent, _hasReceived) = (true, false, false);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        _isReading = true;
        try
        {
            int count = await base.ReadAsync(buffer, cancellationToken);
            _hasReceived |= count > 0;
            return count;
        }
        finally
        {
            _isReading = false;
        }
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // .NET begins a read before it uses a connection again, so only a new connection must ask the kernel.
        HasEarlyResponse |= _hasReceived || (HasSent && !IsReused && Socket.Available > 0);
        HasSent = true;
        try
        {
            await (_isDropping ? default : base.WriteAsync(buffer, cancellationToken));
        }
        catch (IOException) when (Socket.Available > 0 || _isReading || _hasReceived)
        {
            // If a read is still under way, the next write fails too, and decides again.
            _isDropping = _hasReceived || Socket.Available > 0;
            HasEarlyResponse = true;
        }
    }

    protected override void Dispose(bool disposing)
    {
        onClosed(this);
        base.Dispose(disposing);
    }
}
