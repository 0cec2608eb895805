using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>
/// A running proxy. It stores only the peer URLs of its cluster (<c>proxy/cluster</c> in its data directory). It regularly asks these peers for the client URLs
/// to which it forwards requests.
/// </summary>
public sealed partial class EtcdProxy : IAsyncDisposable
{
    private static readonly TimeSpan _impatientInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _defaultInterval = TimeSpan.FromSeconds(30);
    private readonly CancellationTokenSource _stopping = new();
    private readonly EtcdConfig _config;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly Listeners _listeners;
    private readonly BridgePorts _bridges;
    private readonly ProxyEndpoints _endpoints;
    private readonly HttpMessageInvoker _http;
    private readonly StuckEndpoints _stuck;
    private readonly RemotePeers _remote;
    private ImmutableArray<string> _peerUrls;
    private Task _refreshing = Task.CompletedTask;

    private EtcdProxy(EtcdConfig config, ImmutableArray<string> peerUrls, ILogger logger, TimeProvider time)
    {
        (_config, _peerUrls, _log, _time) = (config, peerUrls, logger, time);
        var limit = ConnectionLimit.OfProcess(logger, descriptorsEach: 2);
        _listeners = new Listeners(logger, time, limit, PortKind.Client) { Callers = CallerLookup.For(config) };
        _bridges = new BridgePorts(config, limit, logger, time);
        _endpoints = new ProxyEndpoints(config.Proxy.FailureWait, time, new Random());
        _http = new HttpMessageInvoker(PeerHttp.CreateHandler(config.PeerTls, config.Proxy.DialTimeout));
        _stuck = new StuckEndpoints(_http, time, logger);
        _remote = new RemotePeers(config.PeerTls, config.Proxy.DialTimeout + config.Proxy.WriteTimeout);
    }

    /// <summary>Whether a proxy has run in this data directory before. Its stored peer URLs then take precedence over the flags.</summary>
    public static bool HasRunIn(EtcdConfig config) => Directory.Exists(Path.Combine(config.EffectiveDataDirectory, "proxy"));

    /// <param name="peerUrls">The first peer URLs, unless the data directory contains some.</param>
    public static async Task<EtcdProxy> StartAsync(
        EtcdConfig config, ImmutableArray<string> peerUrls, ILogger logger, TimeProvider time, CancellationToken cancel)
    {
        string file = ClusterFile(config);
        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            if (File.Exists(file))
            {
                peerUrls = Read(await File.ReadAllBytesAsync(file, cancel), file);
                LogPeersOfFile(logger, string.Join(' ', peerUrls), file);
            }
            else
            {
                LogPeers(logger, string.Join(' ', peerUrls));
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot use the data directory {config.EffectiveDataDirectory} for a proxy: {failure.Reason()}", failure);
        }

        var proxy = new EtcdProxy(config, peerUrls, logger, time);
        await proxy.OpenAsync(isOfWorker: false, cancel);
        return proxy;
    }

    /// <summary>Starts the proxy of a worker. It asks no peers, because its owner names the endpoints.</summary>
    public static async Task<EtcdProxy> StartWithEndpointsAsync(
        EtcdConfig config, ImmutableArray<string> endpoints, ILogger logger, TimeProvider time, CancellationToken cancel)
    {
        var proxy = new EtcdProxy(config, [], logger, time);
        proxy.ForwardTo(endpoints);
        await proxy.OpenAsync(isOfWorker: true, cancel);
        return proxy;
    }

    public void ForwardTo(ImmutableArray<string> endpoints)
    {
        _endpoints.Replace(endpoints);
        LogEndpoints(_log, string.Join(' ', endpoints));
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _refreshing;
        await _bridges.DisposeAsync();
        await _listeners.DisposeAsync();
        _http.Dispose();
        _remote.Dispose();
    }

    private static string ClusterFile(EtcdConfig config) => Path.Combine(config.EffectiveDataDirectory, "proxy", "cluster");

    private async Task OpenAsync(bool isOfWorker, CancellationToken cancel)
    {
        try
        {
            if (!isOfWorker)
            {
                await RefreshAsync(cancel);
            }

            _refreshing = Task.WhenAll(isOfWorker ? Task.CompletedTask : KeepRefreshedAsync(), KeepCheckedAsync().EndAsync());
            var handler = new ReverseProxy(_config, _endpoints, _stuck, _http, new ProxyMetrics(), _time, _log)
            {
                Relay = isOfWorker ? new(new Forwarding(_config), _endpoints, _stuck, _http, _stopping.Token) : null,
            };
            await _listeners.ListenAsync(
                _config.ListenClientUrls, _config.InheritedClientSockets, _config.ClientTls, "client requests (proxy)", handler.HandleAsync,
                cancel);
            await _bridges.StartAsync(handler.HandleAsync);
            await MetricsPorts.OpenAsync(_listeners, _config, handler.HandleAsync, cancel);
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }

    private async Task KeepRefreshedAsync()
    {
        try
        {
            for (; ; )
            {
                bool isImpatient = _endpoints.Available.IsEmpty && _config.Proxy.RefreshInterval >= _defaultInterval;
                await Task.Delay(isImpatient ? _impatientInterval : _config.Proxy.RefreshInterval, _time, _stopping.Token);
                await RefreshAsync(_stopping.Token);
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The proxy is stopping.
        }
    }

    private async Task KeepCheckedAsync()
    {
        for (; ; )
        {
            await Task.Delay(StuckEndpoints.Period, _time, _stopping.Token);
            await _stuck.CheckAsync(_endpoints.Available, _stopping.Token);
        }
    }

    private async Task RefreshAsync(CancellationToken cancel)
    {
        var (cluster, failure) = await _remote.FindAsync(_peerUrls, cancel);
        if (cluster is null)
        {
            // The client ports may work even if no peer port answers. Keep the known endpoints.
            LogNoPeers(_log, failure);
            return;
        }

        if (_endpoints.Replace(cluster.Members.SelectMany(member => member.ClientUrls)))
        {
            LogEndpoints(_log, string.Join(' ', _endpoints.Available));
        }

        ImmutableArray<string> found = [.. cluster.Members.SelectMany(member => member.PeerUrls).Order(StringComparer.Ordinal)];
        if (found.IsEmpty)
        {
            return;
        }

        if (!found.SequenceEqual(_peerUrls, StringComparer.Ordinal))
        {
            LogPeersChanged(_log, string.Join(' ', _peerUrls), string.Join(' ', found));
        }

        _peerUrls = found;
        try
        {
            AtomicFile.Write(ClusterFile(_config), EtcdJson.WriteObject(writer => writer.WriteStrings("PeerURLs", found)));
        }
        catch (Exception unwritten) when (unwritten is IOException or UnauthorizedAccessException)
        {
            LogNotWritten(_log, unwritten.Reason());
        }
    }

    private static ImmutableArray<string> Read(byte[] bytes, string file)
    {
        try
        {
            using var document = JsonDocument.Parse(bytes);
            return [.. document.RootElement.GetProperty("PeerURLs").EnumerateArray().Select(url => url.GetString() ?? "")];
        }
        catch (Exception malformed) when (malformed is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new EtcdStartException($"{file} is no list of peers ({malformed.Message}): remove it to use the flags again", malformed);
        }
    }

    [LoggerMessage(EventId = 70, Level = LogLevel.Information, Message = "proxy: using peer urls [{Urls}] from cluster file {File}")]
    private static partial void LogPeersOfFile(ILogger logger, string urls, string file);

    [LoggerMessage(EventId = 71, Level = LogLevel.Information, Message = "proxy: using peer urls [{Urls}]")]
    private static partial void LogPeers(ILogger logger, string urls);

    [LoggerMessage(EventId = 72, Level = LogLevel.Warning, Message = "proxy: could not get cluster information from the peers: {Failure}")]
    private static partial void LogNoPeers(ILogger logger, string failure);

    [LoggerMessage(EventId = 73, Level = LogLevel.Information, Message = "proxy: endpoints found [{Urls}]")]
    private static partial void LogEndpoints(ILogger logger, string urls);

    [LoggerMessage(EventId = 74, Level = LogLevel.Information, Message = "proxy: updated peer urls in cluster file from [{Before}] to [{After}]")]
    private static partial void LogPeersChanged(ILogger logger, string before, string after);

    [LoggerMessage(EventId = 75, Level = LogLevel.Warning, Message = "proxy: error on writing urls {Cause}")]
    private static partial void LogNotWritten(ILogger logger, string cause);
}
