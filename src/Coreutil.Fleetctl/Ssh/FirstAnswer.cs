namespace Coreutil.Fleetctl.Ssh;

/// <summary>
/// Finds the beginning of the first answer in the output of a tunnel. The remote command prints no marker of its own, because a key in
/// authorized_keys may force the command <c>fleetctl fd-forward</c>.
/// </summary>
internal static class FirstAnswer
{
    private static ReadOnlySpan<byte> Beginning => "HTTP/1."u8;

    /// <summary>Returns the first bytes of the answer, or none if the stream ends before.</summary>
    /// <param name="skipsGreeting">Drops all that comes before the status line.</param>
    public static async Task<ReadOnlyMemory<byte>> ReadAsync(Stream output, bool skipsGreeting, CancellationToken cancel)
    {
        byte[] buffer = new byte[4096];
        int kept = 0;
        while (await output.ReadAsync(buffer.AsMemory(kept), cancel) is > 0 and int count)
        {
            var read = buffer.AsMemory(0, kept + count);
            int start = skipsGreeting ? read.Span.IndexOf(Beginning) : 0;
            if (start >= 0)
            {
                return read[start..];
            }

            // The status line may begin in the last bytes.
            kept = Math.Min(read.Length, Beginning.Length - 1);
            read[^kept..].CopyTo(buffer);
        }

        return default;
    }
}
