using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>
/// Tells the requests of a connection that its client sends nothing more. TCP does not show whether such a client has left, or still waits
/// for its answers like <c>nc -N</c>. The end of the input therefore aborts no request. Only those that could wait for long react to it.
/// </summary>
#pragma warning disable CA1001 // A source without a timer holds nothing to dispose.
internal sealed class ClientEnd(TimeProvider time)
#pragma warning restore CA1001
{
    public const string GivenUp = "the client closed the connection while its write waited; the write may still take effect";

    /// <summary>A client that waits for its answer closes its side right after the request. One that closes later has given up.</summary>
    private static readonly TimeSpan _shortestTimeout = TimeSpan.FromMilliseconds(500);

    private readonly CancellationTokenSource _ended = new();
    private readonly CancellationTokenSource _givenUp = new();
    private long _writeBegan;

    public CancellationToken InputEnded => _ended.Token;

    /// <summary>Cancelled when the client has closed its sending side, or the connection has failed. It ends a watch.</summary>
    public static CancellationToken InputEndedOf(HttpContext context) => Of(context)?.InputEnded ?? context.RequestAborted;

    /// <summary>
    /// Cancelled when the client gives up on the write that begins with this call. It may then repeat the write at another member, so this
    /// member must not keep the write for a later leader.
    /// </summary>
    public static CancellationToken BeginWrite(HttpContext context) => Of(context)?.BeginWrite() ?? context.RequestAborted;

    public void OnInputEnded()
    {
        _ended.Cancel();
        if (time.GetElapsedTime(Volatile.Read(ref _writeBegan)) >= _shortestTimeout)
        {
            _givenUp.Cancel();
        }
    }

    public void OnFailed()
    {
        _ended.Cancel();
        _givenUp.Cancel();
    }

    private static ClientEnd? Of(HttpContext context) => (ClientEnd?)context.Features[typeof(ClientEnd)];

    /// <summary>Null if the input has ended. The exchange is a fence: either this call sees the end, or the end sees this write.</summary>
    private CancellationToken? BeginWrite()
    {
        Interlocked.Exchange(ref _writeBegan, time.GetTimestamp());
        return _ended.IsCancellationRequested ? null : _givenUp.Token;
    }
}
