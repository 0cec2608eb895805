using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>The port of <c>fleetctl forward</c>. Each connection gets its own channel to the unit, and fails alone.</summary>
internal sealed class LocalPort(TcpListener listener, TimeProvider time) : IDisposable
{
    /// <summary>A tunnel can die silently, as while a laptop sleeps. This leaves time for a change to the next host.</summary>
    private static readonly TimeSpan _openTimeout = TimeSpan.FromMinutes(1);

    /// <summary>A tunnel logs in for each channel, and sshd drops some logins when ten are under way (MaxStartups).</summary>
    private readonly SemaphoreSlim _openers = new(4);

    public IPEndPoint Address => (IPEndPoint)listener.LocalEndpoint;

    /// <param name="port">0: any free port.</param>
    /// <exception cref="FleetApiException">The port is taken or forbidden.</exception>
    public static async Task<LocalPort> ListenAsync(int port, TimeProvider time, CancellationToken cancel)
    {
        return new(await TakeAsync(port, Listen, cancel), time);

        Task<TcpListener> Listen()
        {
            var started = new TcpListener(IPAddress.Loopback, port);
            started.Start();
            return Task.FromResult(started);
        }
    }

    /// <summary>Lets a server listen on a port of 127.0.0.1 that no other program has.</summary>
    /// <exception cref="FleetApiException">The port is taken or forbidden.</exception>
    public static async Task<T> TakeAsync<T>(int port, Func<Task<T>> listen, CancellationToken cancel)
    {
        try
        {
            // macOS lets loopback be bound beside a program on all addresses. That program's clients would then reach the cluster.
            if (port != 0 && await LoopbackPort.IsOpenAsync(port, cancel))
            {
                throw new SocketException((int)SocketError.AddressAlreadyInUse);
            }

            return await listen();
        }
        catch (Exception refused) when (refused is SocketException or IOException)
        {
            throw new FleetApiException($"cannot listen on 127.0.0.1:{port} ({refused.Message}): name another port, or none", refused);
        }
    }

    /// <summary>Runs until the cancellation, and then waits for the connections, so that no ssh stays behind.</summary>
    /// <param name="report">Gets the reason of each failed connection.</param>
    public async Task ServeAsync(Func<CancellationToken, Task<ExecChannel>> open, Action<string> report, CancellationToken cancel)
    {
        var connections = new List<Task>();
        try
        {
            for (; ; )
            {
                var client = await listener.AcceptSocketAsync(cancel);
                connections.RemoveAll(connection => connection.IsCompleted);
                connections.Add(ServeOneAsync(client, open, report, cancel));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections).EndAsync();
        }
    }

    /// <exception cref="FleetApiException">The channel cannot be opened, or that takes too long.</exception>
    public async Task<ExecChannel> OpenInTurnAsync(Func<CancellationToken, Task<ExecChannel>> open, CancellationToken cancel)
    {
        await _openers.WaitAsync(cancel);
        try
        {
            using var deadline = new Deadline(_openTimeout, time, cancel);
            return await open(deadline.Token);
        }
        catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
        {
            throw new FleetApiException("fleetd has not answered for a minute: connect again", late);
        }
        finally
        {
            _openers.Release();
        }
    }

    public void Dispose()
    {
        listener.Dispose();
        _openers.Dispose();
    }

    private async Task ServeOneAsync(
        Socket client, Func<CancellationToken, Task<ExecChannel>> open, Action<string> report, CancellationToken cancel)
    {
        using var closing = client;
        try
        {
            client.NoDelay = true;
            await using var channel = await OpenInTurnAsync(open, cancel);
            var inputEnd = Waiting.NewSignal();
            await Waiting.UntilFirstEndAsync(
                [stop => SendInputAsync(client, channel, inputEnd, stop), stop => PassOutputAsync(client, channel, inputEnd.Task, stop)],
                cancel);
            cancel.ThrowIfCancellationRequested();
        }
        catch (Exception failure) when (failure is SocketException || Observation.Describe(failure) is not null)
        {
            if (!cancel.IsCancellationRequested && Observation.Describe(failure) is { } reason)
            {
                report(reason);
            }

            // A reset keeps the client from taking a part of the answer for the whole.
            client.Close(timeout: 0);
        }
    }

    /// <summary>It ends only by a failure, because the answer may follow the end of the input.</summary>
    private async Task SendInputAsync(Socket client, ExecChannel channel, TaskCompletionSource inputEnd, CancellationToken cancel)
    {
        await channel.SendAllAsync(ExecMessage.Input, buffer => client.ReceiveAsync(buffer, cancel), cancel);
        inputEnd.SetResult();
        await channel.SendAsync(ExecMessage.Input, ReadOnlyMemory<byte>.Empty, cancel);
        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    private async Task PassOutputAsync(Socket client, ExecChannel channel, Task inputEnd, CancellationToken cancel)
    {
        for (; ; )
        {
            var (kind, content) = await Observation.AskAsync(channel.ReceiveAsync, time, cancel);
            switch (kind)
            {
                case ExecMessage.Output when content.Length > 0:
                    await client.SendAsync(content, cancel);
                    break;
                case ExecMessage.OutputEnd:
                    client.Shutdown(SocketShutdown.Send);
                    break;
                case ExecMessage.Exit:
                    return;
                case ExecMessage.Failure when inputEnd.IsCompleted:
                    // PostgreSQL resets each TLS session that its client has ended. So pass the reset on, but print no error.
                    throw new SocketException((int)SocketError.ConnectionReset);
                case ExecMessage.Failure:
                    throw new FleetApiException(Encoding.UTF8.GetString(content));
            }
        }
    }
}
