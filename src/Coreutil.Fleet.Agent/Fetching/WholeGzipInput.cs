using Coreutil.Core.Files;

namespace Coreutil.Fleet.Fetching;

/// <summary>
/// Reveals a truncated file, which the runtime's gzip takes for a whole one. It appends a zero, at which gzip stops only after a whole
/// file. A tar archive does not need this, because it marks its own end.
/// </summary>
internal sealed class WholeGzipInput(Stream file) : ForwardStream
{
    private bool _hasEnded;

    public override int Read(Span<byte> buffer)
    {
        if (_hasEnded)
        {
            throw new EndOfStreamException();
        }

        int count = file.Read(buffer);
        if (count > 0 || buffer.IsEmpty)
        {
            return count;
        }

        _hasEnded = true;
        buffer[0] = 0;
        return 1;
    }
}
