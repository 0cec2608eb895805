using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Proxy.Sockets;

/// <summary>
/// Sends to a client in full TLS records, with one system call for each flush. Kestrel alone makes a record of each 4 KiB, and queues it
/// for another thread. A buffer is held only until its bytes are sent, so an idle connection has none.
/// </summary>
internal static class ClientOutput
{
    /// <summary>Holds a piece of YARP, which has 64 KiB, with its framing.</summary>
    private static readonly StreamPipeWriterOptions _largePieces = new(minimumBufferSize: 128 << 10, leaveOpen: true);

    /// <summary>Must precede the handshake.</summary>
    public static async Task UseSocketAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        await using var socket = new SendStream(connection);
        var records = new RecordWriter(socket);
        connection.Features.Set(records);
        await UseAsync(records, connection, next);
    }

    /// <summary>Must follow the handshake.</summary>
    public static Task UseTlsAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var records = connection.Features.GetRequiredFeature<RecordWriter>();
        records.IsGathering = true;
        return UseAsync(new PlainWriter(connection.Features.GetRequiredFeature<ISslStreamFeature>().SslStream, records), connection, next);
    }

    private static async Task UseAsync(PipeWriter output, ConnectionContext connection, ConnectionDelegate next)
    {
        var original = connection.Transport;
        connection.Transport = new Pipes(original.Input, output);
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = original;
        }
    }

    private sealed record Pipes(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private abstract class LargeWriter(Stream output) : PipeWriter
    {
        public PipeWriter Buffer { get; } = Create(output, _largePieces);

        public override Memory<byte> GetMemory(int sizeHint = 0) => Buffer.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => Buffer.GetSpan(sizeHint);

        public override void Advance(int bytes) => Buffer.Advance(bytes);

        public override void CancelPendingFlush() => Buffer.CancelPendingFlush();

        /// <summary>Returns no buffer to the pool, because an aborted send could then still send another client's bytes.</summary>
        public override void Complete(Exception? exception = null)
        {
        }
    }

    /// <summary>Takes what TLS writes, which flushes after each 32 KiB.</summary>
    private sealed class RecordWriter(Stream socket) : LargeWriter(socket)
    {
        /// <summary>From now on only <see cref="PlainWriter"/> causes records, because renegotiation is off, and it sends them.</summary>
        public bool IsGathering { get; set; }

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
            IsGathering ? default : Buffer.FlushAsync(cancellationToken);
    }

    /// <summary>Takes what HTTP writes.</summary>
    private sealed class PlainWriter(Stream tls, RecordWriter records) : LargeWriter(tls)
    {
        public override void CancelPendingFlush() => records.CancelPendingFlush();

        public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            // This only encrypts, and never waits.
            await Buffer.FlushAsync(CancellationToken.None);
            return await records.Buffer.FlushAsync(cancellationToken);
        }
    }

    /// <summary>Kestrel expects that a failed write ends the connection, and throws nothing.</summary>
    private sealed class SendStream(ConnectionContext connection)
        : NetworkStream(connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket)
    {
        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            try
            {
                await base.WriteAsync(buffer, cancellationToken);
            }
            catch (Exception broken) when (broken is IOException or ObjectDisposedException or OperationCanceledException)
            {
                connection.Abort();
            }
        }
    }
}
