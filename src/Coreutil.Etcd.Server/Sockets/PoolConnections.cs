using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Serves connections in the thread pool, with Kestrel's own code for sockets.</summary>
internal sealed class PoolConnections : IDisposable
{
    private readonly SocketConnectionContextFactory _kestrel = new(
        new SocketConnectionFactoryOptions
        {
            // Each request is answered on the thread that read it. Switching threads costs more than most answers.
            UnsafePreferInlineScheduling = true,
            // This saves a system call for each request, and costs 4 KiB for each connection.
            WaitForDataBeforeAllocatingBuffer = false,
            // A body that waits for room stays in the kernel.
            MaxReadBufferSize = 64 << 10,
        },
        NullLogger.Instance);

    /// <inheritdoc cref="OpenConnection"/>
    public ConnectionContext Open(Socket socket, ClientEnd end, Action onClosed) =>
        new Connection(socket, _kestrel.Create(socket), end, onClosed);

    public void Dispose() => _kestrel.Dispose();

    /// <summary>
    /// Kestrel's connection counts as closed as soon as its input ends, and the answer would be dropped. This one passes that signal only
    /// to the <see cref="ClientEnd"/>. Kestrel learns of a lost client from its next read or write.
    /// </summary>
    private sealed class Connection : DefaultConnectionContext, IConnectionSocketFeature, IDuplexPipe
    {
        private readonly CancellationTokenSource _lost = new();
        private readonly ConnectionContext _inner;
        private readonly Action _onClosed;

        public Connection(Socket socket, ConnectionContext inner, ClientEnd end, Action onClosed)
        {
            (Socket, _inner, _onClosed) = (socket, inner, onClosed);
            (Input, Output) = (inner.Transport.Input, new CheckedWriter(inner.Transport.Output, _lost));
            (Transport, ConnectionClosed) = (this, _lost.Token);
            Features.Set<IConnectionSocketFeature>(this);
            inner.ConnectionClosed.Register(end.OnInputEnded);
        }

        public Socket Socket { get; }

        public PipeReader Input { get; }

        public PipeWriter Output { get; }

        public override void Abort(ConnectionAbortedException abortReason) => _inner.Abort(abortReason);

        public override async ValueTask DisposeAsync()
        {
            await _inner.DisposeAsync();
            _onClosed();
            await base.DisposeAsync();
        }
    }

    /// <summary>Cancels <paramref name="lost"/> at the first flush after a failed send, because TLS ignores its result.</summary>
    private sealed class CheckedWriter(PipeWriter output, CancellationTokenSource lost) : PipeWriter
    {
        public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

        public override long UnflushedBytes => output.UnflushedBytes;

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            var flush = output.FlushAsync(cancellationToken);
            if (!flush.IsCompletedSuccessfully)
            {
                return flush;
            }

            var result = flush.Result;
            if (result.IsCompleted)
            {
                // Kestrel holds its lock of the output here, so it must react on another thread.
                _ = lost.CancelAsync();
            }

            return new(result);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => output.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => output.GetSpan(sizeHint);

        public override void Advance(int bytes) => output.Advance(bytes);

        public override void CancelPendingFlush() => output.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => output.Complete(exception);
    }
}
