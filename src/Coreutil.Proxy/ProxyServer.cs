using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Ingress;
using Coreutil.Proxy.Ports;
using Coreutil.Proxy.Sockets;

namespace Coreutil.Proxy;

/// <param name="Name">Tells fleetd which proxy answers.</param>
/// <param name="ControlPath">The socket on which the proxy gets its table. Its directory must keep other users out.</param>
public sealed record ProxyOptions(string Name, string ControlPath)
{
    /// <summary>Null: the proxy serves only ports of localhost.</summary>
    public (IPEndPoint Http, IPEndPoint Https)? Ingress { get; init; }

    public IngressLimits Limits { get; init; } = new();

    /// <summary>Called when the privileged sockets are open, and before the first client is served.</summary>
    public Action? OnOpened { get; init; }
}

/// <summary>
/// One proxy process. It knows only the last table that it was given, so it works without fleetd and etcd.
/// <para>
/// A new proxy takes the sockets and the table over from the one that has its control socket. The old one goes on accepting until the new
/// one says that it serves, so a failed start changes nothing. Then it finishes its requests, and ends.
/// </para>
/// </summary>
public sealed class ProxyServer : IAsyncDisposable
{
    /// <summary>Begins the line by which a proxy says why it ends. fleetd looks for it in the journal.</summary>
    public const string ErrorMark = "cannot serve: ";

    private static readonly TimeSpan _longestHandover = TimeSpan.FromHours(1);
    private static readonly TimeSpan _longestStop = TimeSpan.FromSeconds(10);
    private readonly CancellationTokenSource _stop = new();
    private readonly ProxyOptions _options;
    private readonly TimeProvider _time;
    private readonly Action<string> _log;
    private readonly Listeners _listeners;
    private readonly BackendSet _backends;
    private readonly LocalPorts _ports;
    private IngressServer? _ingress;
    private ProxyTable? _table;

    private ProxyServer(ProxyOptions options, List<Socket> inherited, Action<string> log, TimeProvider time)
    {
        (_options, _log, _time) = (options, log, time);
        _listeners = new(inherited);
        _backends = new(log, time);
        _ports = new(_listeners, _backends, options.Limits.Descriptors, log, time, _stop.Token);
    }

    /// <summary>Serves until <paramref name="cancel"/> or a takeover.</summary>
    /// <exception cref="IOException">An address cannot be used, or the takeover has failed.</exception>
    public static async Task RunAsync(ProxyOptions options, Action<string> log, TimeProvider time, CancellationToken cancel)
    {
        using var earlier = await ControlConnection.TryOpenAsync(options.ControlPath, cancel);
        if (earlier is null)
        {
            File.Delete(options.ControlPath);
        }
        else
        {
            await earlier.WriteAsync(new(IsTakeover: true), ProxyJson.Default.ProxyRequest, cancel);
        }

        await using var server = new ProxyServer(options, earlier?.ReceiveSockets() ?? [], log, time);
        var control = server.OpenSockets();
        if (earlier is not null)
        {
            await server.AnswerAsync(earlier, await earlier.ReadAsync(ProxyJson.Default.ProxyRequest, cancel), cancel);
            server._listeners.CloseUnused();
        }

        if (server._ingress is { } ingress)
        {
            await ingress.StartAsync();
        }

        await server.DrainAsync(hasSuccessor: await server.ServeAsync(control, cancel), cancel);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await (_ingress?.DisposeAsync() ?? default);
        _listeners.Dispose();
        _stop.Dispose();
    }

    /// <summary>Returns the control socket.</summary>
    private Socket OpenSockets()
    {
        if (_options.Ingress is var (http, https))
        {
            _ingress = new(Open(http), Open(https), _options.Limits, _log, _time, _stop.Token);
        }

        var control = Open(new UnixDomainSocketEndPoint(_options.ControlPath));
        _options.OnOpened?.Invoke();
        return control;
    }

    private Socket Open(EndPoint address)
    {
        try
        {
            return _listeners.Open(address);
        }
        catch (SocketException refused)
        {
            throw new IOException($"cannot listen on {address}: {refused.Message}", refused);
        }
    }

    /// <summary>Answers one control request after the other. Returns true after a takeover.</summary>
    private async Task<bool> ServeAsync(Socket control, CancellationToken cancel)
    {
        while (await Listeners.AcceptAsync(control, _time, cancel) is { } caller)
        {
            using var connection = new ControlConnection(caller);
            try
            {
                var request = await connection.ReadAsync(ProxyJson.Default.ProxyRequest, cancel);
                if (request.IsTakeover)
                {
                    await HandOverAsync(connection, cancel);
                    return true;
                }

                await AnswerAsync(connection, request, cancel);
            }
            catch (Exception failure) when (failure is IOException or TimeoutException or OperationCanceledException)
            {
                _log($"a control request has failed: {failure.Message}");
            }
        }

        return false;
    }

    private async Task AnswerAsync(ControlConnection connection, ProxyRequest request, CancellationToken cancel)
    {
        if (request.Table is { } table)
        {
            _table = table;
            _backends.Replace(table);
            await (_ingress?.ApplyAsync(table, _backends) ?? Task.CompletedTask);
        }

        // Each request tries the ports again that were in use.
        var errors = _ports.Apply(_table?.Ports ?? []);
        var status = new ProxyStatus(_options.Name, Environment.ProcessId, errors, request.WithMetrics ? _ingress?.WriteMetrics() : null)
        {
            Drained = _backends.Drained,
            Settled = _backends.Settled,
            InMaintenance = _ingress?.ListInMaintenance() ?? [],
            Totals = request.WithTotals && _ingress is not null ? _ingress.ReadTotals() : [],
            Unreachable = _backends.FindUnreachable(),
        };
        await connection.WriteAsync(status, ProxyJson.Default.ProxyStatus, cancel);
    }

    private async Task HandOverAsync(ControlConnection successor, CancellationToken cancel)
    {
        successor.SendSockets(_listeners.All);
        await successor.WriteAsync(new(_table), ProxyJson.Default.ProxyRequest, cancel);
        var status = await successor.ReadAsync(ProxyJson.Default.ProxyStatus, cancel);
        _log($"{status.Name} has taken over, so this proxy ends with its last connection");
    }

    private async Task DrainAsync(bool hasSuccessor, CancellationToken cancel)
    {
        await _stop.CancelAsync();
        _listeners.Dispose();
        using var timeout = new CancellationTokenSource(_longestHandover, _time);
        using var hurry = cancel.Register(() => timeout.CancelAfter(_longestStop));
        await Task.WhenAll(_ports.DrainAsync(timeout.Token), _ingress?.DrainAsync(hasSuccessor, timeout.Token) ?? Task.CompletedTask);
    }
}
