using System.Net;
using System.Net.Sockets;

namespace Coreutil.Tests.Shared;

/// <summary>A request whose body is not read yet.</summary>
/// <param name="IsReused">The connection has carried a request before.</param>
internal sealed record RawRequest(RawMessage Head, RawHttp1 Connection, bool IsReused);

/// <summary>A server on the loopback interface that may break any rule of HTTP/1.1.</summary>
internal sealed class RawServer : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, FreePorts.Next());
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<RawRequest, Task<bool>> _answer;
    private readonly Task _accepting;

    /// <param name="answer">Returns whether the connection stays open.</param>
    public RawServer(Func<RawRequest, Task<bool>> answer)
    {
        _answer = answer;
        _listener.Start();
        _accepting = Task.Run(AcceptAsync);
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting;
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        var connections = new List<Task>();
        try
        {
            while (true)
            {
                connections.Add(ServeAsync(await _listener.AcceptSocketAsync(_stop.Token)));
                connections.RemoveAll(connection => connection.IsCompletedSuccessfully);
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        socket.NoDelay = true;
        using var connection = new RawHttp1(new NetworkStream(socket, ownsSocket: true));
        using var closing = _stop.Token.Register(socket.Dispose);
        try
        {
            bool isReused = false;
            while (await connection.ReadHeadAsync() is { } head && await _answer(new(head, connection, isReused)))
            {
                isReused = true;
            }
        }
        catch (TimeoutException)
        {
            // An idle connection is closed, as by any server.
        }
    }
}
