using System.Security.Cryptography;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

internal static class CheckedCopy
{
    private const int BufferBytes = 64 * 1024;
    private const int ReadsInOneTurn = 64;

    /// <exception cref="UploadException">The source has failed, or has other bytes. A failure of the target keeps its type.</exception>
    public static async Task RunAsync(Stream source, Stream target, string sum, long length, TimeProvider time, CancellationToken cancel)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var deadline = new Deadline(WebFile.Patience, time, cancel);
        byte[] buffer = new byte[Math.Min(BufferBytes, length)];
        long done = 0;
        for (int reads = 1; done < length; reads++)
        {
            deadline.Restart();
            int count = await TryReadAsync(source, buffer.AsMemory(0, (int)Math.Min(buffer.Length, length - done)), deadline.Token);
            cancel.ThrowIfCancellationRequested();
            if (count == 0)
            {
                string cause = deadline.HasPassed ? $"stood still for {WebFile.Patience.TotalSeconds} s" : "broke off";
                throw new UploadException($"the transfer {cause} after {done} of {length} bytes");
            }

            hash.AppendData(buffer, 0, count);
            target.Write(buffer.AsSpan(0, count));
            done += count;

            // A source that never waits must not keep the thread from the heartbeats.
            if (reads % ReadsInOneTurn == 0)
            {
                await Task.Yield();
            }
        }

        if (Convert.ToHexStringLower(hash.GetHashAndReset()) != sum)
        {
            throw new UploadException("the content does not have its checksum, so it has changed or is damaged");
        }
    }

    private static async ValueTask<int> TryReadAsync(Stream source, Memory<byte> buffer, CancellationToken stop)
    {
        try
        {
            // The asynchronous read of a file would only block another thread.
            return source is FileStream ? source.Read(buffer.Span) : await source.ReadAsync(buffer, stop);
        }
        catch (Exception cut) when (cut is IOException or HttpRequestException or OperationCanceledException)
        {
            return 0;
        }
    }
}
