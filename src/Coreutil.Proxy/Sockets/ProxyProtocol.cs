using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Text;

namespace Coreutil.Proxy.Sockets;

/// <summary>Reads the header by which a TCP load balancer names its client, in both versions of HAProxy's proxy-protocol.txt.</summary>
internal static class ProxyProtocol
{
    private const int LongestLine = 107;
    private const int FixedBytes = 16;
    private const byte LocalCommand = 0x20;
    private const byte ProxyCommand = 0x21;
    private const byte TcpOverIPv4 = 0x11;
    private const byte TcpOverIPv6 = 0x21;

    private static readonly byte[] _textSignature = "PROXY "u8.ToArray();
    private static readonly byte[] _binarySignature = "\r\n\r\n\0\r\nQUIT\n"u8.ToArray();

    /// <summary>Consumes the header, and returns its client. Null without a header, and for the balancer's own connection.</summary>
    /// <exception cref="IOException">The header is invalid, or the connection has ended in it.</exception>
    public static async Task<IPAddress?> ReadAsync(PipeReader input, CancellationToken cancel)
    {
        if (await input.BeginsWithAsync(_textSignature, cancel))
        {
            return await ReadTextAsync(input, cancel);
        }

        return await input.BeginsWithAsync(_binarySignature, cancel) ? await ReadBinaryAsync(input, cancel) : null;
    }

    /// <summary>Consumes nothing, and waits only while the bytes so far match.</summary>
    public static async Task<bool> BeginsWithAsync(this PipeReader input, byte[] prefix, CancellationToken cancel)
    {
        for (int known = 0; known < prefix.Length;)
        {
            var buffer = (await input.ReadAtLeastAsync(known + 1, cancel)).Buffer;
            byte[] start = buffer.Slice(0, Math.Min(buffer.Length, prefix.Length)).ToArray();
            input.AdvanceTo(buffer.Start);
            if (start.Length == known || !prefix.AsSpan().StartsWith(start))
            {
                return false;
            }

            known = start.Length;
        }

        return true;
    }

    private static async Task<IPAddress?> ReadTextAsync(PipeReader input, CancellationToken cancel)
    {
        List<byte> line = [];
        while (line is not [.., (byte)'\r', (byte)'\n'])
        {
            line.AddRange(line.Count < LongestLine ? await TakeAsync(input, 1, cancel) : throw Invalid());
        }

        return Encoding.ASCII.GetString([.. line]).TrimEnd().Split(' ') switch
        {
            [_, "UNKNOWN", ..] => null,
            [_, "TCP4" or "TCP6", var source, _, _, _] when IPAddress.TryParse(source, out var client) => client,
            _ => throw Invalid(),
        };
    }

    private static async Task<IPAddress?> ReadBinaryAsync(PipeReader input, CancellationToken cancel)
    {
        byte[] head = (await TakeAsync(input, FixedBytes, cancel))[_binarySignature.Length..];
        int length = BinaryPrimitives.ReadUInt16BigEndian(head.AsSpan(2));
        byte[] addresses = length == 0 ? [] : await TakeAsync(input, length, cancel);
        return (head[0], head[1], length) switch
        {
            (ProxyCommand, TcpOverIPv4, >= 12) => new(addresses[..4]),
            (ProxyCommand, TcpOverIPv6, >= 36) => new(addresses[..16]),
            (LocalCommand, _, _) or (ProxyCommand, not (TcpOverIPv4 or TcpOverIPv6), _) => null,
            _ => throw Invalid(),
        };
    }

    private static async ValueTask<byte[]> TakeAsync(PipeReader input, int count, CancellationToken cancel)
    {
        var buffer = (await input.ReadAtLeastAsync(count, cancel)).Buffer;
        byte[] bytes = buffer.Length < count ? throw Invalid() : buffer.Slice(0, count).ToArray();
        input.AdvanceTo(buffer.GetPosition(count));
        return bytes;
    }

    private static IOException Invalid() => new("the header of the PROXY protocol is invalid");
}
