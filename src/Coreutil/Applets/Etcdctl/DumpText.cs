using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Packing;

namespace Coreutil.Applets.Etcdctl;

/// <summary>Reads a dump line by line, in the encodings of <see cref="TextFile"/>. It is never read whole, as it has no limit.</summary>
internal sealed class DumpText(Stream source)
{
    /// <summary>The limit of a line or a value. It leaves room for the escapes of JSON, and for a raised --max-request-bytes.</summary>
    public const int LineLimit = 256 << 20;

    private static readonly StreamPipeReaderOptions _options = new(bufferSize: 64 << 10, leaveOpen: true);
    private static readonly UTF8Encoding _strictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private PipeReader? _utf8;

    public long LineNumber { get; private set; }

    /// <summary>Returns null at the end.</summary>
    /// <exception cref="FormatException">The line is too long, or is no text.</exception>
    public async Task<string?> ReadLineAsync(CancellationToken cancel)
    {
        _utf8 ??= await OpenAsync(cancel);
        for (long searched = 0; ;)
        {
            var result = await _utf8.ReadAsync(cancel);
            var buffer = result.Buffer;
            var newline = buffer.Slice(searched).PositionOf((byte)'\n');
            var line = buffer.Slice(0, newline ?? buffer.End);
            if (line.Length > LineLimit)
            {
                throw new FormatException($"line {LineNumber + 1} is longer than the limit of {InputBytes.Describe(LineLimit)}");
            }

            if (newline is not null || result.IsCompleted)
            {
                string? text = buffer.IsEmpty ? null : Decode(line);
                _utf8.AdvanceTo(newline is { } end ? buffer.GetPosition(1, end) : buffer.End);
                return text;
            }

            searched = buffer.Length;
            _utf8.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    private async Task<PipeReader> OpenAsync(CancellationToken cancel)
    {
        var bytes = PipeReader.Create(source, _options);
        var start = (await bytes.ReadAtLeastAsync(PackedFormat.HeadLength, cancel)).Buffer;
        byte[] head = start.Slice(0, Math.Min(PackedFormat.HeadLength, start.Length)).ToArray();
        if (PackedFormat.Of(head) is { } format)
        {
            string? ofFile = source is FileStream file ? PackedFile.Explain(file.Name) : null;
            throw new FormatException(ofFile ?? $"the dump is {PackedFile.Describe(format)}: unpack it first");
        }

        if (TextFile.LacksMark(head))
        {
            throw new FormatException($"the dump: {TextFile.MissingMark}");
        }

        var encoding = TextFile.EncodingOf(head);
        bytes.AdvanceTo(start.Start);
        return encoding is UTF8Encoding
            ? bytes
            : PipeReader.Create(Encoding.CreateTranscodingStream(bytes.AsStream(), encoding, Encoding.UTF8), _options);
    }

    private string Decode(ReadOnlySequence<byte> line)
    {
        LineNumber++;
        try
        {
            // Each of several joined files may have a byte order mark.
            return _strictUtf8.GetString(line).TrimStart('\uFEFF');
        }
        catch (DecoderFallbackException invalid)
        {
            throw new FormatException($"line {LineNumber} is not UTF-8: save the dump as UTF-8", invalid);
        }
    }
}
