using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace Coreutil.Core.Net;

/// <summary>
/// Adds <c>Content-Length: 0</c> to a PUT or POST of HTTP/1.0 that announces no body. nginx sends such requests by default, Go's server
/// accepts them, and Kestrel refuses them. Only the first request of a connection is examined, because nginx sends no second one.
/// </summary>
public sealed class Http10Reader(PipeReader input) : PipeReader
{
    /// <summary>Twice the most that nginx accepts by default. A longer head is passed on as it is.</summary>
    private const int LongestHead = 64 << 10;

    private bool _isPastFirstHead;

    /// <summary>The last result was the changed head, and no part of the input.</summary>
    private bool _hasLentHead;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _isPastFirstHead ? input.ReadAsync(cancellationToken) : ReadFirstHeadAsync(cancellationToken);

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return _isPastFirstHead && input.TryRead(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (_hasLentHead)
        {
            // Kestrel consumes a complete head at once, or ends the connection.
            _hasLentHead = false;
            return;
        }

        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    private async ValueTask<ReadResult> ReadFirstHeadAsync(CancellationToken cancel)
    {
        var read = await input.ReadAsync(cancel).ConfigureAwait(false);
        int? length;
        while ((length = HeadWithoutLength(read.Buffer)) is null && !read.IsCompleted && !read.IsCanceled)
        {
            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            read = await input.ReadAsync(cancel).ConfigureAwait(false);
        }

        _isPastFirstHead = true;
        if (length is not > 0)
        {
            return read;
        }

        var head = read.Buffer.Slice(0, length.Value);
        byte[] changed = [.. head.Slice(0, head.Length - "\r\n".Length).ToArray(), .. "Content-Length: 0\r\n\r\n"u8];
        input.AdvanceTo(head.End);
        _hasLentHead = true;
        return new ReadResult(new ReadOnlySequence<byte>(changed), read.IsCanceled, isCompleted: false);
    }

    /// <summary>The size of the head if it needs the header, and 0 if it does not. Null if more input must decide.</summary>
    private static int? HeadWithoutLength(ReadOnlySequence<byte> received)
    {
        var start = received.Slice(0, Math.Min(received.Length, LongestHead));
        ReadOnlySpan<byte> text = start.IsSingleSegment ? start.FirstSpan : start.ToArray();
        int? undecided = text.Length < LongestHead ? null : 0;
        if (!text.IsEmpty && text[0] != 'P')
        {
            return 0;
        }

        int lineEnd = text.IndexOf((byte)'\n');
        if (lineEnd < 0)
        {
            return undecided;
        }

        bool isWrite = text.StartsWith("PUT "u8) || text.StartsWith("POST "u8);
        if (!isWrite || !text[..lineEnd].EndsWith(" HTTP/1.0\r"u8))
        {
            return 0;
        }

        // A head whose lines end without a carriage return is complete too, and must not wait for more.
        int headEnd = text.IndexOf("\n\r\n"u8);
        if ((headEnd < 0 ? text : text[..(headEnd + 1)]).IndexOf("\n\n"u8) >= 0)
        {
            return 0;
        }

        if (headEnd < 0)
        {
            return undecided;
        }

        string headers = Encoding.Latin1.GetString(text[lineEnd..headEnd]);
        bool announcesBody = headers.Contains("\nContent-Length:", StringComparison.OrdinalIgnoreCase)
            || headers.Contains("\nTransfer-Encoding:", StringComparison.OrdinalIgnoreCase);
        return announcesBody ? 0 : headEnd + "\n\r\n".Length;
    }
}
