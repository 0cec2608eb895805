using System.Buffers;
using System.IO.Pipes;
using System.Text;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Confd.Resources;

/// <summary>Captures the beginning of a command's output.</summary>
/// <param name="descriptor">The reading end of a pipe. This object closes it.</param>
internal sealed class CapturedOutput(int descriptor) : IDisposable
{
    /// <summary>The limit of the captured output, which becomes one log line.</summary>
    private const int MostBytes = 1 << 20;

    /// <summary>F_SETFL.</summary>
    private const int SetStatusFlags = 4;

    private readonly AnonymousPipeClientStream _pipe = new(PipeDirection.In, new SafePipeHandle(descriptor, ownsHandle: true));
    private readonly ArrayBufferWriter<byte> _kept = new();
    private readonly byte[] _buffer = new byte[4096];

    public int Descriptor => descriptor;

    public string Text => Encoding.UTF8.GetString(_kept.WrittenSpan);

    /// <summary>Returns when all writing ends of the pipe are closed, or when <paramref name="enough"/> is cancelled.</summary>
    public async Task ReadAsync(CancellationToken enough)
    {
        try
        {
            while (await _pipe.ReadAsync(_buffer, enough) is > 0 and var count)
            {
                Keep(count);
            }
        }
        catch (OperationCanceledException)
        {
            // ReadRest takes what is still in the pipe.
            return;
        }
    }

    /// <summary>Takes what is in the pipe without waiting. Returns true if a process can still write to it.</summary>
    public unsafe bool ReadRest()
    {
        _ = LibC.FileControl(descriptor, SetStatusFlags, LibC.OpenNonBlocking);
        int count;
        fixed (byte* start = _buffer)
        {
            do
            {
                count = (int)LibC.Read(descriptor, start, (nuint)_buffer.Length);
                Keep(Math.Max(count, 0));
            }
            while (count > 0 && _kept.WrittenCount < MostBytes);
        }

        // The next reader of the pipe shares its flags.
        _ = LibC.FileControl(descriptor, SetStatusFlags, 0);
        return count != 0;
    }

    public void Dispose() => _pipe.Dispose();

    private void Keep(int count) => _kept.Write(_buffer.AsSpan(0, Math.Min(count, MostBytes - _kept.WrittenCount)));
}
