using System.Net.Sockets;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Connects to the <c>Port=</c> of this machine's units. The address comes from the agent, never from a caller.</summary>
public sealed class PortConnector(Func<string, UnitEndpoint?> findEndpoint, TimeProvider time)
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    public Func<string, bool> IsStandby { get; init; } = _ => false;

    /// <exception cref="IOException">The unit has become a standby.</exception>
    public async Task GuardAsync(string unit, CancellationToken cancel)
    {
        while (!IsStandby(unit))
        {
            await Task.Delay(TimeSpan.FromSeconds(1), time, cancel);
        }

        throw new IOException($"{unit} is no longer the primary");
    }

    /// <exception cref="IOException">The port cannot be reached. The message says why.</exception>
    public async Task<Socket> ConnectAsync(string unit, CancellationToken cancel)
    {
        string advice = $"see {Hint.Of("status", unit)}";
        var endpoint = findEndpoint(unit) ?? throw new IOException($"it has no open Port= at present: {advice}");
        if (IsStandby(unit))
        {
            throw new IOException($"{unit} is a standby, and only a primary gets clients: see 'fleetctl status'");
        }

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
