using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>A watch on a plain connection. It reads only on request, and shows how the response ends.</summary>
internal sealed class RawWatch : IDisposable
{
    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp);
    private readonly byte[] _buffer = new byte[4 << 10];

    /// <summary>Everything that was read so far, including chunk sizes and headers.</summary>
    public StringBuilder Text { get; } = new();

    /// <summary>Returns when the server has registered the watch. The server sends its headers at that time.</summary>
    public static async Task<RawWatch> StartAsync(string url, string target, int? receiveBuffer = null, string headers = "")
    {
        var watch = new RawWatch();
        if (receiveBuffer is { } size)
        {
            watch._socket.ReceiveBufferSize = size;
        }

        await watch._socket.ConnectAsync(new IPEndPoint(IPAddress.Loopback, new Uri(url).Port), Cancel);
        await watch._socket.SendAsync(Encoding.ASCII.GetBytes($"GET {target} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n"), Cancel);
        await watch.UntilAsync("\r\n\r\n");
        return watch;
    }

    public async Task UntilAsync(string awaited)
    {
        while (!Text.ToString().Contains(awaited, StringComparison.Ordinal))
        {
            Assert.True(await ReadAsync(), $"the connection ended before «{awaited}» came: {Text}");
        }
    }

    /// <summary>Reads to the end. Returns true if the server ended the response correctly, and not only the connection.</summary>
    public async Task<bool> EndsCleanlyAsync()
    {
        const string End = "\r\n0\r\n\r\n";
        while (Text.ToString(Text.Length - End.Length, End.Length) != End)
        {
            if (!await ReadAsync())
            {
                return false;
            }
        }

        return true;
    }

    public void Dispose() => _socket.Dispose();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private async Task<bool> ReadAsync()
    {
        using var late = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        late.CancelAfter(TimeSpan.FromSeconds(60));
        int count = await _socket.ReceiveAsync(_buffer, late.Token);
        Text.Append(Encoding.UTF8.GetString(_buffer, 0, count));
        return count > 0;
    }
}
