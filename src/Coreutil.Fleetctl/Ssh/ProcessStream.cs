using Coreutil.Core.Files;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>
/// A stream that reads the output of ssh and writes to its input. Closing it ends ssh. If ssh ends before the first answer, the stream
/// throws a <see cref="FleetApiException"/> with the cause. After an end or an I/O error the HTTP client would log in three more times.
/// </summary>
internal sealed class ProcessStream(TunnelProcess process, Action onNoAnswer) : ForwardStream
{
    private bool _hasAnswered;
    private ReadOnlyMemory<byte> _unread;

    /// <summary>The other end is a command, so the user's login shell may print something before the first answer of HTTP.</summary>
    public bool SkipsGreeting { get; init; }

    public override bool CanWrite => true;

    private Stream Output => process.Output;

    private Stream Input => process.Input;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!_hasAnswered && !buffer.IsEmpty)
        {
            _unread = await FirstAnswer.ReadAsync(Output, SkipsGreeting, cancellationToken);
            if (_unread.IsEmpty)
            {
                throw await ReadFailureAsync(cancellationToken);
            }

            _hasAnswered = true;
        }

        if (_unread.IsEmpty)
        {
            return await Output.ReadAsync(buffer, cancellationToken);
        }

        int count = Math.Min(buffer.Length, _unread.Length);
        _unread[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override void Write(byte[] buffer, int offset, int count)
    {
        Input.Write(buffer, offset, count);
        Input.Flush();
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await Input.WriteAsync(buffer, cancellationToken);
            await Input.FlushAsync(cancellationToken);
        }
        catch (IOException) when (!_hasAnswered)
        {
            throw await ReadFailureAsync(cancellationToken);
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override void Flush() => Input.Flush();

    public override Task FlushAsync(CancellationToken cancellationToken) => Input.FlushAsync(cancellationToken);

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            process.Dispose();
        }

        base.Dispose(disposing);
    }

    private async Task<FleetApiException> ReadFailureAsync(CancellationToken cancel)
    {
        onNoAnswer();
        var cause = await process.ReadFailureAsync(cancel);
        return new(cause.Message, cause);
    }
}
