namespace Coreutil.Fleet.Fetching;

/// <summary>Limits what the runtime's archive readers may read in one step, because they keep headers of any size in memory.</summary>
internal sealed class MeteredStream(Stream inner, Func<Exception> refusal) : Stream
{
    /// <summary>The bytes that may still be read.</summary>
    public long Allowance { get; set; }

    public override bool CanRead => true;

    public override bool CanSeek => inner.CanSeek;

    public override bool CanWrite => false;

    public override long Length => inner.Length;

    public override long Position
    {
        get => inner.Position;
        set => inner.Position = value;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        // One byte more than the allowance is enough to see that it is exceeded.
        int count = inner.Read(Allowance < buffer.Length ? buffer[..((int)Allowance + 1)] : buffer);
        if (count > Allowance)
        {
            throw refusal();
        }

        Allowance -= count;
        return count;
    }

    public override long Seek(long offset, SeekOrigin origin) => inner.Seek(offset, origin);

    public override void Flush() => inner.Flush();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
