using System.Globalization;

namespace Coreutil.Core.Files;

/// <summary>
/// Reads an input that a user has named, and stops at its limit. The length of a file is only a hint, because a pipe or a device has none.
/// </summary>
public static class InputBytes
{
    private const int Kibibyte = 1 << 10;
    private const int Mebibyte = 1 << 20;
    private const int FirstBuffer = 4 * Kibibyte;

    /// <exception cref="InputTooLargeException">The file has more than <paramref name="limit"/> bytes.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static byte[] Read(string path, int limit)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        byte[] buffer = FirstBufferFor(file, path, limit);
        int length = 0;
        while (file.Read(buffer.AsSpan(length)) is > 0 and var count)
        {
            length += count;
            buffer = WithRoom(buffer, length, path, limit);
        }

        return buffer[..length];
    }

    /// <param name="stream">The input.</param>
    /// <param name="name">What a message calls the input.</param>
    /// <param name="limit">The most bytes that are accepted.</param>
    /// <param name="cancel">Ends the wait.</param>
    /// <exception cref="InputTooLargeException">The stream has more than <paramref name="limit"/> bytes.</exception>
    public static async Task<byte[]> ReadAsync(Stream stream, string name, int limit, CancellationToken cancel)
    {
        byte[] buffer = FirstBufferFor(stream, name, limit);
        int length = 0;
        while (await stream.ReadAsync(buffer.AsMemory(length), cancel) is > 0 and var count)
        {
            length += count;
            buffer = WithRoom(buffer, length, name, limit);
        }

        return buffer[..length];
    }

    /// <summary>Returns a limit as docs/reference/limits.md writes it.</summary>
    public static string Describe(long bytes)
    {
        if (bytes % Mebibyte == 0)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{bytes / Mebibyte} MiB");
        }

        return bytes % Kibibyte == 0
            ? string.Create(CultureInfo.InvariantCulture, $"{bytes / Kibibyte} KiB")
            : string.Create(CultureInfo.InvariantCulture, $"{bytes} bytes");
    }

    /// <summary>The buffer has one byte more than expected, so that the next read can find the end.</summary>
    private static byte[] FirstBufferFor(Stream stream, string name, int limit)
    {
        long expected = stream.CanSeek ? stream.Length - stream.Position : 0;
        if (expected > limit)
        {
            throw new InputTooLargeException(name, limit);
        }

        return new byte[expected > 0 ? expected + 1 : FirstBuffer];
    }

    private static byte[] WithRoom(byte[] buffer, int length, string name, int limit)
    {
        if (length > limit)
        {
            throw new InputTooLargeException(name, limit);
        }

        if (length == buffer.Length)
        {
            // The last step goes straight to the limit, so that no buffer of almost that size is copied for one more byte.
            long doubled = 2L * length;
            Array.Resize(ref buffer, doubled < limit ? (int)doubled : limit + 1);
        }

        return buffer;
    }
}

/// <summary>An input is past its limit in docs/reference/limits.md.</summary>
public sealed class InputTooLargeException(string name, long limit)
    : IOException($"{name} is larger than the limit of {InputBytes.Describe(limit)}");
