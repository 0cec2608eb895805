namespace Coreutil.Core.Net;

/// <summary>Copies a stream whose reader waits for each piece, such as a watch, a followed journal or a tunnel.</summary>
public static class FlushedCopy
{
    private const int BufferBytes = 16 << 10;

    public static Task RunAsync(Stream source, Stream target, CancellationToken cancel) => RunAsync(source, target, cancel, cancel);

    /// <summary>Passes each piece on as soon as it arrives.</summary>
    /// <param name="reading">Ends only the wait for the next piece.</param>
    public static async Task RunAsync(Stream source, Stream target, CancellationToken reading, CancellationToken writing)
    {
        byte[] buffer = new byte[BufferBytes];
        while (await source.ReadAsync(buffer, reading) is > 0 and int count)
        {
            await target.WriteAsync(buffer.AsMemory(0, count), writing);
            await target.FlushAsync(writing);
        }
    }
}
