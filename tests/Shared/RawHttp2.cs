using System.Buffers.Binary;
using System.Net.Security;
using System.Text;

namespace Coreutil.Tests.Shared;

/// <summary>
/// A client of HTTP/2 (RFC 9113) that sends any bytes. It reads only while its caller waits. A request's body must fit into the first
/// window of its stream, and a response's headers into one frame.
/// </summary>
internal sealed class RawHttp2(Stream connection) : IDisposable
{
    private const int FrameBytes = 16 << 10;
    private const int LargeWindow = 1 << 30;
    private const int EndStream = 1;
    private const int Acknowledge = 1;
    private const int EndHeaders = 4;
    private const int Cancel = 8;
    private readonly Dictionary<int, RawMessage> _responses = [];
    private readonly HashSet<int> _ended = [];
    private int _lastStream = -1;
    private long _sendWindow = ushort.MaxValue;
    private bool _awaitsPing;
    private bool _isGoingAway;
    private bool _isClosed;

    private enum Frame
    {
        Data = 0,
        Headers = 1,
        Reset = 3,
        Settings = 4,
        Ping = 6,
        GoAway = 7,
        WindowUpdate = 8,
        Continuation = 9,
    }

    /// <param name="window">The bytes of each response that the server may send.</param>
    public static async Task<RawHttp2> ConnectAsync(int port, int window = LargeWindow)
    {
        var connection = await RawSockets.ConnectAsync(port, SslApplicationProtocol.Http2);
        await connection.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
        var client = new RawHttp2(connection);
        byte[] noDynamicTable = [0, 1, .. BytesOf(0)];
        byte[] initialWindow = [0, 4, .. BytesOf(window)];
        await client.WriteAsync(Frame.Settings, 0, 0, [.. noDynamicTable, .. initialWindow]);
        await client.WriteAsync(Frame.WindowUpdate, 0, 0, BytesOf(LargeWindow));
        return client;
    }

    /// <summary>Sends the headers of a request, and returns its stream.</summary>
    public async Task<int> OpenAsync(
        string method, string target, (string, string)[]? headers = null, bool hasBody = false, string host = "127.0.0.1")
    {
        _lastStream += 2;
        byte[] block = Hpack.Encode([(":method", method), (":scheme", "https"), (":authority", host), (":path", target), .. headers ?? []]);
        byte[][] parts = [.. block.Chunk(FrameBytes)];
        for (int part = 0; part < parts.Length; part++)
        {
            int flags = part == parts.Length - 1 ? EndHeaders : 0;
            flags |= part == 0 && !hasBody ? EndStream : 0;
            await WriteAsync(part == 0 ? Frame.Headers : Frame.Continuation, flags, _lastStream, parts[part]);
        }

        return _lastStream;
    }

    public async Task SendAsync(int stream, string bytes, bool isLast)
    {
        byte[][] parts = [.. Encoding.Latin1.GetBytes(bytes).Chunk(FrameBytes).DefaultIfEmpty([])];
        foreach (byte[] part in parts)
        {
            await ReadUntilAsync(() => _sendWindow >= part.Length);
            _sendWindow -= part.Length;
            await WriteAsync(Frame.Data, isLast && part == parts[^1] ? EndStream : 0, stream, part);
        }
    }

    public Task ResetAsync(int stream) => WriteAsync(Frame.Reset, 0, stream, BytesOf(Cancel));

    /// <summary>Returns null if the stream or the connection ends before the headers.</summary>
    public async Task<RawMessage?> ReadHeadAsync(int stream)
    {
        await ReadUntilAsync(() => _ended.Contains(stream) || _responses.ContainsKey(stream));
        return _responses.GetValueOrDefault(stream);
    }

    public async Task<RawMessage?> ReadResponseAsync(int stream)
    {
        await ReadUntilAsync(() => _ended.Contains(stream));
        return _responses.GetValueOrDefault(stream);
    }

    /// <summary>Returns whether the connection takes more requests after all that was sent.</summary>
    public async Task<bool> PingAsync()
    {
        _awaitsPing = true;
        await WriteAsync(Frame.Ping, 0, 0, new byte[8]);
        await ReadUntilAsync(() => !_awaitsPing || _isGoingAway);
        return !_isClosed && !_isGoingAway;
    }

    public Task WaitForEndAsync() => ReadUntilAsync(() => false);

    public void Dispose() => connection.Dispose();

    private static byte[] BytesOf(int number) => [(byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number];

    private async Task WriteAsync(Frame type, int flags, int stream, byte[] payload)
    {
        byte[] frame = [.. BytesOf(payload.Length)[1..], (byte)type, (byte)flags, .. BytesOf(stream), .. payload];
        try
        {
            await connection.WriteAsync(frame);
        }
        catch (IOException)
        {
            _isGoingAway = true;
        }
    }

    private async Task ReadUntilAsync(Func<bool> isReached)
    {
        while (!_isClosed && !isReached())
        {
            byte[] head = await ReadAsync(9);
            byte[] payload = await ReadAsync(BinaryPrimitives.ReadInt32BigEndian(head) >> 8);
            if (!_isClosed)
            {
                await OnFrameAsync((Frame)head[3], head[4], BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(5)), payload);
            }
        }
    }

    private async Task<byte[]> ReadAsync(int count)
    {
        byte[] bytes = new byte[count];
        _isClosed |= await RawSockets.ReadAsync(connection, bytes, count) < count;
        return bytes;
    }

    private async Task OnFrameAsync(Frame type, int flags, int stream, byte[] payload)
    {
        switch (type)
        {
            case Frame.Headers:
                (string Name, string Value)[] headers = [.. Hpack.Decode(payload)];
                OnResponse(stream, flags, new($"HTTP/2 {headers[0].Value}", headers[1..]));
                break;
            case Frame.Data when _responses.TryGetValue(stream, out var response):
                OnResponse(stream, flags, response with { Body = response.Body + Encoding.Latin1.GetString(payload) });
                break;
            case Frame.Reset:
                _ended.Add(stream);
                break;
            case Frame.Settings when flags != Acknowledge:
                await WriteAsync(Frame.Settings, Acknowledge, 0, []);
                break;
            case Frame.Ping:
                _awaitsPing = false;
                break;
            case Frame.GoAway:
                _isGoingAway = true;
                _isClosed = BinaryPrimitives.ReadInt32BigEndian(payload.AsSpan(4)) != 0;
                break;
            case Frame.WindowUpdate when stream == 0:
                _sendWindow += BinaryPrimitives.ReadInt32BigEndian(payload);
                break;
        }
    }

    private void OnResponse(int stream, int flags, RawMessage response)
    {
        bool isLast = (flags & EndStream) != 0;
        _responses[stream] = response with { IsComplete = isLast };
        if (isLast)
        {
            _ended.Add(stream);
        }
    }
}
