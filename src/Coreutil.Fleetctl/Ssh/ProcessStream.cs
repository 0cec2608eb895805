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

    public override bool CanWrite => true;

    private Stream Output => process.Output;

    private Stream Input => process.Input;

    public override int Read(Span<byte> buffer) => Output.Read(buffer);

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        int count = await Output.ReadAsync(buffer, cancellationToken);
        _hasAnswered |= count > 0;
        return _hasAnswered || buffer.IsEmpty ? count : throw await ReadFailureAsync(cancellationToken);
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
