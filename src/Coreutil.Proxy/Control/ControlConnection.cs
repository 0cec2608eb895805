using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Core.Linux;
using Coreutil.Proxy.Sockets;

namespace Coreutil.Proxy.Control;

/// <summary>A connection to the control socket of a proxy. Each message is one line of JSON.</summary>
public sealed class ControlConnection : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);
    private readonly NetworkStream _stream;
    private readonly StreamReader _reader;

    internal ControlConnection(Socket socket)
    {
        _stream = new(socket, ownsSocket: true);
        _reader = new(_stream);
    }

    /// <summary>Returns null if no proxy listens there.</summary>
    /// <exception cref="IOException">The proxy has ended.</exception>
    /// <exception cref="TimeoutException">The proxy does not answer.</exception>
    public static async Task<ProxyStatus?> AskAsync(string path, ProxyRequest request, CancellationToken cancel)
    {
        using var connection = await TryOpenAsync(path, cancel);
        if (connection is null)
        {
            return null;
        }

        await connection.WriteAsync(request, ProxyJson.Default.ProxyRequest, cancel);
        return await connection.ReadAsync(ProxyJson.Default.ProxyStatus, cancel);
    }

    public void Dispose()
    {
        _reader.Dispose();
        _stream.Dispose();
    }

    internal static async Task<ControlConnection?> TryOpenAsync(string path, CancellationToken cancel)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancel);
            return new(socket);
        }
        catch (SocketException)
        {
            socket.Dispose();
            return null;
        }
    }

    internal Task WriteAsync<T>(T message, JsonTypeInfo<T> type, CancellationToken cancel)
    {
        byte[] line = Encoding.UTF8.GetBytes($"{JsonSerializer.Serialize(message, type)}\n");
        return _stream.WriteAsync(line, cancel).AsTask().WaitAsync(_timeout, cancel);
    }

    internal async Task<T> ReadAsync<T>(JsonTypeInfo<T> type, CancellationToken cancel)
    {
        string? line = await _reader.ReadLineAsync(cancel).AsTask().WaitAsync(_timeout, cancel);
        try
        {
            return JsonSerializer.Deserialize(line ?? "", type) ?? throw new JsonException();
        }
        catch (JsonException cut)
        {
            throw new IOException("the control connection of the proxy has ended inside a message", cut);
        }
    }

    /// <summary>Each socket travels with a byte, and a byte alone ends the list.</summary>
    internal void SendSockets(IEnumerable<Socket> sockets)
    {
        foreach (int[] descriptors in sockets.Select(socket => (int[])[(int)socket.Handle]).Append([]))
        {
            if (LocalSockets.Send(WaitFor(SelectMode.SelectWrite), [0], descriptors) != 1)
            {
                throw new IOException("the next proxy has ended during its takeover");
            }
        }
    }

    /// <summary>This must come before the first read of a line, whose buffer would swallow the sockets.</summary>
    internal List<Socket> ReceiveSockets()
    {
        var sockets = new List<Socket>();
        while (LocalSockets.Receive(WaitFor(SelectMode.SelectRead), new byte[1], out int[] received) == 1 && received is [var descriptor])
        {
            sockets.Add(Listeners.Share(descriptor));
            _ = LibC.Close(descriptor);
        }

        return sockets;
    }

    private int WaitFor(SelectMode mode) => _stream.Socket.Poll(_timeout, mode) ? (int)_stream.Socket.Handle : throw new TimeoutException();
}
