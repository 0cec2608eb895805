using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Threading.Channels;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Http;

/// <summary>Keeps a client port open on each bridge of <c>--listen-bridges</c>. Bridges come and go, so no failure ends etcd.</summary>
internal sealed partial class BridgePorts(EtcdConfig config, ConnectionLimit limit, ILogger logger, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan _retryPeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _longestStop = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(1);
    private readonly Dictionary<Bridge, Listeners> _open = [];
    private readonly CallerLookup? _callers = CallerLookup.For(config);
    private HashSet<string> _reported = [];
    private Task _following = Task.CompletedTask;

    public Func<IReadOnlyCollection<string>, Bridge[]> FindBridges { get; init; } = Bridge.Find;

    /// <summary>Returns when the present bridges are served.</summary>
    public async Task StartAsync(RequestDelegate handler)
    {
        if (config.ListenBridges.IsEmpty)
        {
            return;
        }

        if (config.PeerRules?.GuardedKey is { } fleet && !config.ProtectedKeys.Any(key => KeyPath.Parse(fleet).IsBelow(KeyPath.Parse(key))))
        {
            LogUnprotected(logger, fleet);
            return;
        }

        NetworkChange.NetworkAddressChanged += OnChange;
        await UpdateAsync(handler);
        _following = FollowAsync(handler);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _following.EndAsync();
        await CloseAsync([.. _open.Keys]);
    }

    /// <summary>
    /// Linux accepts a packet for any of its addresses on any interface, so a neighbour with a route could reach the bridge's address.
    /// The socket therefore takes only what arrives through the bridge, or comes from this machine.
    /// </summary>
    private static Socket Bind(Bridge bridge)
    {
        const int SocketLevel = 1;
        const int BindToInterfaceIndex = 62;
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.SetRawSocketOption(SocketLevel, BindToInterfaceIndex, BitConverter.GetBytes(bridge.Index));
            socket.Bind(bridge.EndPoint);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private void OnChange(object? sender, EventArgs change) => _changes.Writer.TryWrite(true);

    private async Task FollowAsync(RequestDelegate handler)
    {
        await using var retries = time.CreateTimer(_ => _changes.Writer.TryWrite(true), null, _retryPeriod, _retryPeriod);
        try
        {
            for (; ; )
            {
                await _changes.Reader.ReadAsync(_stopping.Token);
                await UpdateAsync(handler);
            }
        }
        finally
        {
            NetworkChange.NetworkAddressChanged -= OnChange;
        }
    }

    private async Task UpdateAsync(RequestDelegate handler)
    {
        var failures = new HashSet<string>(StringComparer.Ordinal);
        try
        {
            var wanted = FindWanted();
            await CloseAsync([.. _open.Keys.Except(wanted)]);
            foreach (var bridge in wanted.Where(bridge => !_open.ContainsKey(bridge)))
            {
                await OpenAsync(bridge, handler, failures);
            }
        }
        catch (Exception failure) when (failure is NetworkInformationException or IOException or ArgumentException)
        {
            failures.Add($"cannot list the bridges: {failure.Message}");
        }

        foreach (string failure in failures.Except(_reported))
        {
            LogFailed(logger, failure);
        }

        _reported = failures;
    }

    /// <summary>Each bridge also serves the address of the first one, because that of a named network is not known in advance.</summary>
    private Bridge[] FindWanted()
    {
        var bridges = FindBridges(config.ListenBridges);
        var first = bridges.Where(bridge => bridge.Name == config.ListenBridges[0]);
        return [.. bridges.Union(first.SelectMany(known => bridges.Select(bridge => bridge with { Address = known.Address })))];
    }

    private async Task OpenAsync(Bridge bridge, RequestDelegate handler, HashSet<string> failures)
    {
        // A plain port would be a way around the certificates that the other client ports demand.
        bool hasTls = config.ListenClientUrls.Any(url => url.Scheme == Uri.UriSchemeHttps);
        var address = new Uri($"{(hasTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp)}://{bridge.EndPoint}");
        _open[bridge] = new(logger, time, limit, PortKind.Client)
        {
            BindSocket = _ => Bind(bridge),
            Callers = _callers,
            ServesContainers = true,
        };
        try
        {
            await _open[bridge].ListenAsync([address], [], config.ClientTls, $"containers of {bridge.Name}", handler, _stopping.Token);
        }
        catch (EtcdStartException failure)
        {
            failures.Add(failure.Message);
            await CloseAsync([bridge]);
        }
    }

    private async Task CloseAsync(Bridge[] bridges)
    {
        using var patience = new CancellationTokenSource(_longestStop);
        foreach (var bridge in bridges)
        {
            await _open[bridge].StopAsync(patience.Token);
            await _open[bridge].DisposeAsync();
            _open.Remove(bridge);
        }
    }

    [LoggerMessage(EventId = 45, Level = LogLevel.Warning, Message = "etcdmain: {Failure}; trying again")]
    private static partial void LogFailed(ILogger logger, string failure);

    [LoggerMessage(
        EventId = 46, Level = LogLevel.Error,
        Message = "etcdmain: --listen-bridges is ignored, because containers could run units as root: add {Key} to --protected-keys")]
    private static partial void LogUnprotected(ILogger logger, string key);
}
