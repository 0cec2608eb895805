using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// A connection to an instance. An instance may refuse an upload, and close before its end. .NET looks at an answer only after it has sent
/// the whole request, so the rest of such a request is dropped here.
/// </summary>
internal sealed class BackendConnection(Socket socket, Action<BackendConnection> onClosed) : NetworkStream(socket, ownsSocket: true)
{
    // .NET begins a read before it uses a connection again, so this never speaks of an earlier request.
    private volatile bool _hasAnswer;
    private bool _isDropping;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        _hasAnswer = false;
        int count = await base.ReadAsync(buffer, cancellationToken);
        _hasAnswer = count > 0;
        return count;
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await (_isDropping ? default : base.WriteAsync(buffer, cancellationToken));
        }
        catch (IOException) when (Socket.Available > 0 || _hasAnswer)
        {
            _isDropping = true;
        }
    }

    protected override void Dispose(bool disposing)
    {
        onClosed(this);
        base.Dispose(disposing);
    }
}
