using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Coreutil.Benchmarks.Tools;

/// <summary>A backend that keeps WebSockets open, and answers other requests with the size of their bodies.</summary>
internal sealed class SinkServer : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private int _webSockets;

    public SinkServer()
    {
        _listener.Start();
        _ = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public int WebSockets => _webSockets;

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        while (true)
        {
            _ = ServeAsync(await _listener.AcceptSocketAsync());
        }
    }

    private async Task ServeAsync(Socket client)
    {
        using var reader = new StreamReader(new NetworkStream(client, ownsSocket: true), Encoding.Latin1, false, bufferSize: 16 << 10);
        var headers = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        while (await reader.ReadLineAsync() is { Length: > 0 } line)
        {
            headers[line.Split(':')[0]] = line.Split(' ')[^1];
        }

        if (headers.ContainsKey("Upgrade"))
        {
            Interlocked.Increment(ref _webSockets);
            await client.SendAsync("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"u8.ToArray());
            await reader.ReadToEndAsync().ContinueWith(_ => Interlocked.Decrement(ref _webSockets), TaskScheduler.Default);
            return;
        }

        long length = long.Parse(headers.GetValueOrDefault("Content-Length", "0"));
        long received = 0;
        char[] buffer = new char[16 << 10];
        while (received < length && await reader.ReadAsync(buffer, 0, (int)Math.Min(buffer.Length, length - received)) is > 0 and var count)
        {
            received += count;
        }

        await client.SendAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{received}"));
    }
}
