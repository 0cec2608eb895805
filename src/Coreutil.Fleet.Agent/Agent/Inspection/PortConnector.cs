using System.Net.Sockets;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Connects to the <c>Port=</c> of this machine's units. The address comes from the agent, never from a caller.</summary>
public sealed class PortConnector(Func<string, UnitEndpoint?> findEndpoint, TimeProvider time)
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    /// <exception cref="IOException">The port cannot be reached. The message says why.</exception>
    public async Task<Socket> ConnectAsync(string unit, CancellationToken cancel)
    {
        string advice = $"see {Hint.Of("status", unit)}";
        var endpoint = findEndpoint(unit) ?? throw new IOException($"it has no open Port= at present: {advice}");
        var address = new Uri($"tcp://{endpoint.Address}");
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(address.DnsSafeHost, address.Port, cancel).AsTask().WaitAsync(_patience, time, cancel);
            return socket;
        }
        catch (Exception failure) when (failure is SocketException or TimeoutException or OperationCanceledException)
        {
            socket.Dispose();
            cancel.ThrowIfCancellationRequested();
            throw new IOException($"it does not answer on {endpoint.Address} ({failure.Message}): {advice}", failure);
        }
    }
}
