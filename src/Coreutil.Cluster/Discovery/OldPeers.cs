using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Discovery;

/// <summary>
/// Implements <c>-peers</c> of etcd 0.4. A new machine adds itself to the running cluster. If the cluster already has <c>activeSize</c> members, the machine
/// becomes a standby, which is a proxy here.
/// </summary>
internal static partial class OldPeers
{
    /// <summary>Returns when the cluster has fewer members than its <c>activeSize</c>. It checks this every <c>syncInterval</c>.</summary>
    public static async Task WaitForPlaceAsync(EtcdConfig config, ImmutableArray<string> peers, TimeProvider time, CancellationToken cancel)
    {
        using var http = ClientOf(config, peers);
        var pause = _pause;
        for (; ; )
        {
            await Task.Delay(pause, time, cancel);
            try
            {
                var (size, interval) = await ConfigAsync(http, cancel);
                pause = interval;
                using var list = JsonDocument.Parse((await http.SendAsync(new(HttpMethod.Get, "/members"), cancel)).Body);
                if (list.RootElement.ValueKind == JsonValueKind.Array && list.RootElement.GetArrayLength() < size)
                {
                    return;
                }
            }
            catch (Exception failure) when (failure is EtcdUnavailableException or JsonException)
            {
                // No peer answers at present. Try again later.
            }
        }
    }

    private const int Attempts = 3;
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

    /// <exception cref="EtcdStartException">No peer answers, or the cluster refuses.</exception>
    public static async Task<JoinPlan> JoinAsync(EtcdConfig config, ImmutableArray<string> peers, TimeProvider time, ILogger logger, CancellationToken cancel)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await TryJoinAsync(config, peers, logger, cancel);
            }
            catch (Exception failure) when (failure is EtcdUnavailableException or EtcdApiException or EtcdProtocolException or JsonException)
            {
                if (attempt == Attempts)
                {
                    throw new EtcdStartException($"cannot join the cluster via the given peers {string.Join(',', peers)}: {failure.Message}", failure);
                }

                LogRetry(logger, failure.Message);
                await Task.Delay(_pause, time, cancel);
            }
        }
    }

    private static async Task<JoinPlan> TryJoinAsync(EtcdConfig config, ImmutableArray<string> peers, ILogger logger, CancellationToken cancel)
    {
        using var peerHttp = ClientOf(config, peers);
        var clientUrls = await ClientUrlsAsync(peerHttp, cancel);
        using var clientHttp = ClientOf(config, clientUrls);
        var members = new MembersApi(clientHttp);
        var known = await members.ListAsync(cancel);
        ImmutableArray<string> own = [.. config.InitialAdvertisePeerUrls.Select(url => url.OriginalString.TrimEnd('/'))];
        if (!known.Any(member => member.PeerUrls.Intersect(own, StringComparer.Ordinal).Any()))
        {
            var (activeSize, _) = await ConfigAsync(peerHttp, cancel);
            if (known.Length >= activeSize)
            {
                LogStandby(logger, known.Length, activeSize);
                return new JoinPlan(config, [.. known.SelectMany(member => member.PeerUrls)], WaitsForPlace: true);
            }

            await members.AddAsync(own, cancel);
            known = await members.ListAsync(cancel);
        }

        // Members that have not started have no name yet. The members are matched by their URLs, so use the ID as name.
        var named = known.SelectMany(member => member.PeerUrls.Select(url =>
            $"{(own.Contains(url, StringComparer.Ordinal) ? config.Name : member.Name.Length > 0 && member.Name != config.Name ? member.Name : member.IdText)}={url}"));
        return new JoinPlan(config with { InitialCluster = string.Join(',', named), JoinsExistingCluster = true }, null);
    }

    private static EtcdHttpClient ClientOf(EtcdConfig config, ImmutableArray<string> urls)
    {
        try
        {
            return new EtcdHttpClient(new EtcdClientOptions
            {
                Endpoints = [.. urls.Select(url => new Uri(url))],
                CaFile = config.PeerTls.TrustedCaFile.Length > 0 ? config.PeerTls.TrustedCaFile : null,
                CertFile = config.PeerTls.IsEmpty ? null : config.PeerTls.CertificateFile,
                KeyFile = config.PeerTls.IsEmpty ? null : config.PeerTls.KeyFile,
                EndpointTimeout = TimeSpan.FromSeconds(10),
            });
        }
        catch (TlsFilesException unusable)
        {
            throw new EtcdStartException($"cannot use the certificates for peers: {unusable.Message}", unusable);
        }
    }

    private static async Task<ImmutableArray<string>> ClientUrlsAsync(EtcdHttpClient peers, CancellationToken cancel)
    {
        var reply = await peers.SendAsync(new(HttpMethod.Get, "/members"), cancel);
        using var list = JsonDocument.Parse(reply.Body);
        ImmutableArray<string> urls = list.RootElement.ValueKind != JsonValueKind.Array ? [] :
        [
            .. list.RootElement.EnumerateArray()
                .SelectMany(member => member.TryGetProperty("clientURLs"u8, out var all) ? all.EnumerateArray().Select(url => url.GetString() ?? "") : [])
                .Where(url => url.Length > 0),
        ];
        return urls.IsEmpty ? throw new EtcdProtocolException($"{EtcdHttpClient.Show(reply.Endpoint)} reports no client URLs of the members") : urls;
    }

    /// <summary>Reads the cluster's settings. If the peer does not have them, it returns the defaults of etcd 0.4: 9 members and 5 s.</summary>
    private static async Task<(int ActiveSize, TimeSpan SyncInterval)> ConfigAsync(EtcdHttpClient peers, CancellationToken cancel)
    {
        const int DefaultSize = 9;
        const double DefaultInterval = 5;
        var reply = await peers.SendAsync(new(HttpMethod.Get, "/v2/admin/config"), cancel);
        const double LongestInterval = 24 * 3600;
        using var config = JsonDocument.Parse(reply.IsSuccess ? reply.Body : "{}"u8.ToArray());
        double? Number(string name) => config.RootElement.ValueKind == JsonValueKind.Object
            && config.RootElement.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number ? value.GetDouble() : null;
        return (
            (int)Math.Clamp(Number("activeSize") ?? DefaultSize, 0, int.MaxValue),
            TimeSpan.FromSeconds(Math.Clamp(Number("syncInterval") ?? DefaultInterval, 1, LongestInterval)));
    }

    [LoggerMessage(EventId = 51, Level = LogLevel.Warning, Message = "etcdmain: cannot join yet, trying again: {Cause}")]
    private static partial void LogRetry(ILogger logger, string cause);

    [LoggerMessage(EventId = 52, Level = LogLevel.Information, Message = "etcdmain: the cluster has {Count} members and its activeSize is {Size}: standing by as a proxy")]
    private static partial void LogStandby(ILogger logger, int count, int size);
}
