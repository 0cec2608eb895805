using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Confd.Status;

/// <summary>
/// Lets a script ask with printf and nc. Such a request may lack its version or its Host header, and the client may close its sending side
/// at once. Kestrel accepts none of that, so it gets a well-formed request in its place.
/// </summary>
internal static class LenientRequest
{
    /// <summary>Leaves the connection as it is, unless it begins with a complete GET of one of the two paths.</summary>
    public static async Task RewriteAsync(ConnectionContext connection, int maxBytes)
    {
        string head = await PeekHeadAsync(connection.Transport.Input, maxBytes);
        if (head.Split('\r', '\n')[0].Split(' ') is not ["GET", ("/metrics" or "/status") and var path, ..])
        {
            return;
        }

        var request = new Pipe();
        await request.Writer.WriteAsync(Encoding.ASCII.GetBytes($"GET {path} HTTP/1.0\r\n\r\n"));
        connection.Transport = new Transport(request.Reader, connection.Transport.Output);
        connection.ConnectionClosed = CancellationToken.None;
    }

    /// <summary>Returns an empty text if the headers do not end within the limit.</summary>
    private static async Task<string> PeekHeadAsync(PipeReader input, int maxBytes)
    {
        while (true)
        {
            var read = await input.ReadAsync();
            string head = Encoding.Latin1.GetString(read.Buffer.Slice(0, Math.Min(read.Buffer.Length, maxBytes)).ToArray());
            bool isComplete = head.Contains("\n\r\n", StringComparison.Ordinal) || head.Contains("\n\n", StringComparison.Ordinal);
            if (isComplete || read.IsCompleted || head.Length == maxBytes)
            {
                input.AdvanceTo(read.Buffer.Start);
                return isComplete ? head : "";
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
