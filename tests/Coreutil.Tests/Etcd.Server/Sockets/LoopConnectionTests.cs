using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Sockets;

/// <summary>The test takes the place of Kestrel, and a real socket is the client.</summary>
public sealed class LoopConnectionTests : IAsyncLifetime
{
    /// <summary>More than the buffers of the kernel take.</summary>
    private const int Flood = 64 << 20;
    private const int Connections = 2;
    private readonly SocketLoops _loops = new(count: 1);
    private readonly PortTransport _transport;
    private readonly List<(Socket Client, ConnectionContext Server)> _open = [];
    private IConnectionListener _port = null!;

    public LoopConnectionTests() => _transport = new(
        RootSocket.Bind, _loops.Open, new(Connections, reserved: 0, NullLogger.Instance), PortKind.Client,
        TimeProvider.System, NullLogger.Instance);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _port = await _transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0), Cancel);

    public async ValueTask DisposeAsync()
    {
        foreach (var (client, server) in _open)
        {
            client.Dispose();
            server.Abort();
        }

        await _port.DisposeAsync();
        await _loops.DisposeAsync();
    }

    [Fact]
    public async Task Input_that_is_not_read_stays_in_the_kernel_and_arrives_later_in_order()
    {
        var (client, server) = await ConnectAsync();
        byte[] sent = RandomBytes(Flood);
        var sending = client.SendAsync(sent, Cancel).AsTask();
        await WaitForPauseAsync();

        var first = await server.Transport.Input.ReadAsync(Cancel).Soon();
        Assert.InRange(first.Buffer.Length, 1, 20 << 10);
        Assert.False(sending.IsCompleted);
        server.Transport.Input.AdvanceTo(first.Buffer.Start);
        byte[] received = new byte[sent.Length];
        await server.Transport.Input.AsStream().ReadExactlyAsync(received, Cancel).AsTask().Soon();

        Assert.True(received.AsSpan().SequenceEqual(sent));
    }

    // A watch would otherwise count for --max-watches until its next event.
    [Theory]
    [InlineData(0, false)]
    [InlineData(0, true)]
    [InlineData(30_000, false)] // The connection has paused.
    [InlineData(30_000, true)]
    public async Task The_end_of_a_client_is_noticed_while_nobody_reads(int bytes, bool isReset)
    {
        var (client, server) = await ConnectAsync();
        await client.SendAsync(new byte[bytes], Cancel);
        await WaitForPauseAsync();
        Assert.False(HasInputEnded(server));

        client.LingerState = new LingerOption(isReset, seconds: 0);
        client.Close();

        await Eventually.IsTrueAsync(() => HasInputEnded(server), "the end is not noticed");
        Assert.Equal(isReset, server.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public async Task A_paused_connection_delivers_the_input_before_its_end()
    {
        var (client, server) = await ConnectAsync();
        byte[] sent = RandomBytes(50_000);
        await client.SendAsync(sent, Cancel);
        await WaitForPauseAsync();
        client.Shutdown(SocketShutdown.Send);
        await Eventually.IsTrueAsync(() => HasInputEnded(server), "the end is not noticed");

        using var received = new MemoryStream();
        await server.Transport.Input.CopyToAsync(received, Cancel).Soon();

        Assert.Equal(sent, received.ToArray());
    }

    [Fact]
    public async Task A_flush_waits_for_a_slow_client_and_the_whole_output_comes_before_the_end()
    {
        var (client, server) = await ConnectAsync();
        byte[] sent = RandomBytes(Flood);
        server.Transport.Output.Write(sent);
        var flush = server.Transport.Output.FlushAsync(Cancel).AsTask();
        using var stream = new NetworkStream(client);
        client.Shutdown(SocketShutdown.Send);
        await Eventually.IsTrueAsync(() => HasInputEnded(server), "the end of the input is not noticed");
        Assert.False(flush.IsCompleted);

        using var received = new MemoryStream();
        var receiving = stream.CopyToAsync(received, Cancel);
        await flush.Soon();
        await server.DisposeAsync().AsTask().Soon();
        await receiving.Soon();

        Assert.True(received.ToArray().AsSpan().SequenceEqual(sent));
    }

    // Kestrel aborts a client that reads too slowly. An orderly end would leave its output in the kernel.
    [Fact]
    public async Task An_abort_resets_the_connection_and_ends_a_waiting_flush()
    {
        var (client, server) = await ConnectAsync();
        server.Transport.Output.Write(new byte[Flood]);
        var flush = server.Transport.Output.FlushAsync(Cancel).AsTask();

        server.Abort();

        Assert.True((await flush.Soon()).IsCompleted);
        await Assert.ThrowsAsync<IOException>(() => new NetworkStream(client).CopyToAsync(Stream.Null, Cancel).Soon());
        await Assert.ThrowsAsync<ConnectionAbortedException>(() => server.Transport.Input.ReadAsync(Cancel).Soon());
    }

    [Fact]
    public async Task A_request_continues_on_its_loop_until_it_begins_long_work()
    {
        var (client, server) = await ConnectAsync();
        List<bool> isInPool = [];
        var handling = HandleAsync();

        await client.SendAsync(new byte[1], Cancel);
        await handling.Soon();

        Assert.Equal([false, false, false, true], isInPool);

        async Task HandleAsync()
        {
            await server.Transport.Input.ReadAsync(Cancel);
            isInPool.Add(Thread.CurrentThread.IsThreadPoolThread);
            await Task.Delay(1, Cancel);
            isInPool.Add(Thread.CurrentThread.IsThreadPoolThread);
            await LongWork.BeginIfLargeAsync(1 << 10);
            isInPool.Add(Thread.CurrentThread.IsThreadPoolThread);
            await LongWork.BeginIfLargeAsync(1 << 20);
            isInPool.Add(Thread.CurrentThread.IsThreadPoolThread);
        }
    }

    [Fact]
    public async Task Unread_input_does_not_turn_an_orderly_end_into_a_reset()
    {
        var (client, server) = await ConnectAsync();
        await client.SendAsync(new byte[40_000], Cancel);
        await WaitForPauseAsync();

        // The client's kernel takes only a part of this before the client reads.
        server.Transport.Output.Write(new byte[300_000]);
        var closing = server.DisposeAsync().AsTask();
        using var received = new MemoryStream();
        await new NetworkStream(client).CopyToAsync(received, Cancel).Soon();
        await closing.Soon();

        Assert.Equal(300_000, received.Length);
        Assert.Equal(0, client.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error));
    }

    // Sockets that wait for a busy loop once used up the descriptors of the log, and the member stopped.
    [Fact]
    public async Task A_connection_beyond_the_limit_is_closed_while_the_loop_is_busy()
    {
        var (client, server) = await ConnectAsync();
        var (_, other) = await ConnectAsync();
        using var free = new ManualResetEventSlim();
        var blocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var blocking = BlockAsync();
        await client.SendAsync(new byte[1], Cancel);
        await blocked.Task.Soon();
        var accepting = _port.AcceptAsync(Cancel);
        try
        {
            // This connection still has its descriptor.
            other.Abort();
            using var refused = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            await Assert.ThrowsAsync<SocketException>(async () =>
            {
                await refused.ConnectAsync(_port.EndPoint, Cancel);
                await refused.ReceiveAsync(new byte[1], Cancel).Soon();
            });
        }
        finally
        {
            free.Set();
        }

        await blocking.Soon();
        await Eventually.IsTrueAsync(() => other.ConnectionClosed.IsCancellationRequested, "the aborted connection stays open");
        using var admitted = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await admitted.ConnectAsync(_port.EndPoint, Cancel);
        (await accepting.Soon())!.Abort();

        async Task BlockAsync()
        {
            await server.Transport.Input.ReadAsync(Cancel);
            blocked.SetResult();
            free.Wait(Cancel);
        }
    }

    [Fact]
    public async Task A_closed_port_ends_the_wait_for_connections()
    {
        var accepting = _port.AcceptAsync(Cancel);

        await _port.UnbindAsync(Cancel);

        Assert.Null(await accepting.Soon());
    }

    [Fact]
    public async Task A_port_in_use_is_reported_in_the_terms_of_Kestrel() =>
        await Assert.ThrowsAsync<AddressInUseException>(async () => await _transport.BindAsync(_port.EndPoint, Cancel));

    private static bool HasInputEnded(ConnectionContext server) => server.Features.Get<ClientEnd>()!.InputEnded.IsCancellationRequested;

    private static byte[] RandomBytes(int count)
    {
        byte[] bytes = new byte[count];
        new Random(1).NextBytes(bytes);
        return bytes;
    }

    /// <summary>Each turn of the loop reads from every readable connection. Twenty round trips of another client are enough to fill the input.</summary>
    private async Task WaitForPauseAsync()
    {
        var (client, server) = await ConnectAsync();
        for (int turn = 0; turn < 20; turn++)
        {
            await client.SendAsync(new byte[1], Cancel);
            server.Transport.Input.AdvanceTo((await server.Transport.Input.ReadAsync(Cancel).Soon()).Buffer.End);
        }
    }

    private async Task<(Socket Client, ConnectionContext Server)> ConnectAsync()
    {
        var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await client.ConnectAsync(_port.EndPoint, Cancel);
        _open.Add((client, (await _port.AcceptAsync(Cancel).Soon())!));
        return _open[^1];
    }
}
