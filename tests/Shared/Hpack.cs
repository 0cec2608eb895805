using System.Text;

namespace Coreutil.Tests.Shared;

/// <summary>The header blocks of HTTP/2 (RFC 7541), without a dynamic table.</summary>
internal static class Hpack
{
    /// <summary>Appendix A. The first index is 1.</summary>
    private static readonly string[] _staticTable = """
        - :authority :method=GET :method=POST :path=/ :path=/index.html :scheme=http :scheme=https :status=200 :status=204 :status=206
        :status=304 :status=400 :status=404 :status=500 accept-charset accept-encoding accept-language accept-ranges accept
        access-control-allow-origin age allow authorization cache-control content-disposition content-encoding content-language
        content-length content-location content-range content-type cookie date etag expect expires from host if-match if-modified-since
        if-none-match if-range if-unmodified-since last-modified link location max-forwards proxy-authenticate proxy-authorization range
        referer refresh retry-after server set-cookie strict-transport-security transfer-encoding user-agent vary via www-authenticate
        """.Split(' ', '\n');

    /// <summary>.NET's internal decoder saves a copy of the table in appendix B.</summary>
    private static readonly HuffmanDecoder _huffman = typeof(HttpClient).Assembly
        .GetType("System.Net.Http.HPack.Huffman", throwOnError: true)!.GetMethod("Decode")!.CreateDelegate<HuffmanDecoder>();

    private delegate int HuffmanDecoder(ReadOnlySpan<byte> encoded, ref byte[] decoded);

    public static byte[] Encode(IEnumerable<(string Name, string Value)> headers) =>
        [.. headers.SelectMany(header => (byte[])[0, .. Encode(header.Name), .. Encode(header.Value)])];

    public static IEnumerable<(string Name, string Value)> Decode(byte[] bytes)
    {
        var block = new Queue<byte>(bytes);
        while (block.TryPeek(out byte kind))
        {
            if (kind >= 0x80)
            {
                string[] entry = _staticTable[ReadNumber(block, 0x7F)].Split('=');
                yield return (entry[0], entry.ElementAtOrDefault(1) ?? "");
            }
            else if (kind is >= 0x20 and < 0x40)
            {
                // The server confirms the size of the dynamic table.
                ReadNumber(block, 0x1F);
            }
            else
            {
                int index = ReadNumber(block, kind >= 0x40 ? 0x3F : 0x0F);
                string name = index == 0 ? ReadText(block) : _staticTable[index].Split('=')[0];
                yield return (name, ReadText(block));
            }
        }
    }

    private static byte[] Encode(string text)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write((byte)Math.Min(text.Length, 0x7F));
        if (text.Length >= 0x7F)
        {
            writer.Write7BitEncodedInt(text.Length - 0x7F);
        }

        writer.Write(Encoding.Latin1.GetBytes(text));
        return bytes.ToArray();
    }

    private static int ReadNumber(Queue<byte> block, int mask)
    {
        int number = block.Dequeue() & mask;
        bool hasMore = number == mask;
        for (int shift = 0; hasMore; shift += 7)
        {
            hasMore = block.Peek() >= 0x80;
            number += (block.Dequeue() & 0x7F) << shift;
        }

        return number;
    }

    private static string ReadText(Queue<byte> block)
    {
        bool isCompressed = block.Peek() >= 0x80;
        byte[] bytes = [.. Enumerable.Range(0, ReadNumber(block, 0x7F)).Select(_ => block.Dequeue())];
        if (!isCompressed)
        {
            return Encoding.Latin1.GetString(bytes);
        }

        byte[] decoded = new byte[2 * bytes.Length];
        int length = _huffman(bytes, ref decoded);
        return Encoding.Latin1.GetString(decoded, 0, length);
    }
}
