using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;

namespace Coreutil.Core.Linux;

/// <summary>
/// Reads files of /proc and of cgroups. They are read often and may be missing, so a read needs no exception, no stream and no copy. It also reads files of
/// services: it does not wait at a pipe, and reads only the beginning of an endless file.
/// </summary>
public static unsafe class SmallFile
{
    /// <summary>
    /// Returns the file's text, or its first <paramref name="most"/> bytes. Returns null if the file cannot be read, and then the last error has the reason.
    /// </summary>
    public static string? TryReadText(string path, int most = int.MaxValue) =>
        TryRead(path, most, static bytes => Encoding.UTF8.GetString(bytes));

    /// <summary>Like <see cref="TryReadText"/>, with another conversion of the bytes.</summary>
    public static T? TryRead<T>(string path, int most, Func<ReadOnlySpan<byte>, T> convert)
        where T : class
    {
        int descriptor = LibC.Open(path, LibC.OpenRead | LibC.OpenNonBlocking | LibC.OpenCloseOnExec, 0);
        if (descriptor < 0)
        {
            return null;
        }

        byte[] buffer = ArrayPool<byte>.Shared.Rent(4096);
        int length = 0;
        try
        {
            for (; ; )
            {
                nint count;
                fixed (byte* first = buffer)
                {
                    count = LibC.Read(descriptor, first + length, (nuint)Math.Min(buffer.Length, most) - (nuint)length);
                }

                if (count < 0 && Marshal.GetLastPInvokeError() == LibC.Interrupted)
                {
                    continue;
                }

                if (count <= 0)
                {
                    return count == 0 ? convert(buffer.AsSpan(0, length)) : null;
                }

                length += (int)count;
                if (length == buffer.Length)
                {
                    byte[] larger = ArrayPool<byte>.Shared.Rent(2 * length);
                    buffer.AsSpan(0, length).CopyTo(larger);
                    ArrayPool<byte>.Shared.Return(buffer);
                    buffer = larger;
                }
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
            LibC.Close(descriptor);
        }
    }

    /// <summary>Returns true if the file exists and is not empty.</summary>
    public static bool HasContent(string path)
    {
        int descriptor = LibC.Open(path, LibC.OpenRead | LibC.OpenCloseOnExec, 0);
        if (descriptor < 0)
        {
            return false;
        }

        byte one;
        bool hasContent = LibC.Read(descriptor, &one, 1) == 1;
        LibC.Close(descriptor);
        return hasContent;
    }
}
