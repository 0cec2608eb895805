using System.Globalization;
using System.Text;

namespace Coreutil.Tests.Shared;

/// <summary>Either end of an HTTP/1.1 connection. It checks nothing, so a test sees each byte. A reset counts as the end.</summary>
internal sealed class RawHttp1(Stream stream) : IDisposable
{
    private readonly byte[] _buffer = new byte[16 << 10];
    private string _unread = "";

    /// <summary>Ignores a closed connection, because a response may still wait there.</summary>
    public async Task WriteAsync(string bytes)
    {
        var error = await Record.ExceptionAsync(() => stream.WriteAsync(Encoding.Latin1.GetBytes(bytes)).AsTask());
        Assert.True(error is null or IOException, $"{error}");
    }

    /// <summary>Returns null at the end of the connection.</summary>
    public async Task<RawMessage?> ReadHeadAsync()
    {
        if (await ReadUntilAsync("\r\n\r\n") is not { } head)
        {
            return null;
        }

        string[] lines = head.Split("\r\n");
        var headers = lines[1..].Select(line => line.Split(':', 2)).Select(parts => (parts[0], parts[^1].Trim(' ', '\t')));
        return new(lines[0], [.. headers]);
    }

    public async Task<RawMessage?> ReadResponseAsync(string method = "GET")
    {
        var head = await ReadHeadAsync();
        if (head is null || method == "HEAD" || head.Status is "204" or "304")
        {
            return head;
        }

        return head.Status is "100" or "103" ? await ReadResponseAsync(method) : await ReadBodyAsync(head);
    }

    public async Task<RawMessage> ReadBodyAsync(RawMessage head)
    {
        if (!head.IsChunked)
        {
            bool isNumber = int.TryParse(head.ValuesOf("content-length").FirstOrDefault("0"), out int length);
            string body = await ReadAsync(length);
            return head with { Body = body, IsComplete = isNumber && body.Length == length };
        }

        var chunks = new StringBuilder();
        while (int.TryParse(await ReadUntilAsync("\r\n"), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out int size))
        {
            chunks.Append(await ReadAsync(size));
            if (await ReadUntilAsync("\r\n") == "" && size == 0)
            {
                return head with { Body = chunks.ToString() };
            }
        }

        return head with { Body = chunks.ToString(), IsComplete = false };
    }

    /// <summary>Returns fewer bytes only at the end of the connection.</summary>
    public async Task<string> ReadAsync(int count)
    {
        while (_unread.Length < count)
        {
            if (!await FillAsync())
            {
                count = _unread.Length;
            }
        }

        string bytes = _unread[..count];
        _unread = _unread[count..];
        return bytes;
    }

    public void Dispose() => stream.Dispose();

    private async Task<string?> ReadUntilAsync(string end)
    {
        while (!_unread.Contains(end, StringComparison.Ordinal))
        {
            if (!await FillAsync())
            {
                return null;
            }
        }

        string[] parts = _unread.Split(end, 2);
        _unread = parts[1];
        return parts[0];
    }

    private async Task<bool> FillAsync()
    {
        int count = await RawSockets.ReadAsync(stream, _buffer, atLeast: 1);
        _unread += Encoding.Latin1.GetString(_buffer, 0, count);
        return count > 0;
    }
}
