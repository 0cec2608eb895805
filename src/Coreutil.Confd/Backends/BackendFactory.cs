using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Backends;

/// <summary>A backend with its addresses, for the log.</summary>
internal sealed record OpenedBackend(IBackend Backend, ImmutableArray<string> Sources) : IDisposable
{
    public void Dispose() => Backend.Dispose();
}

/// <summary>Creates the configured backend. It does not connect yet.</summary>
internal static class BackendFactory
{
    private static readonly ImmutableArray<string> _unsupported = ["vault", "zookeeper", "dynamodb", "rancher", "ssm"];

    public static async Task<OpenedBackend> OpenAsync(ConfdSettings settings, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        if (_unsupported.Contains(settings.Backend))
        {
            throw new ConfdException($"backend {settings.Backend} is not supported by this confd; it has etcd, etcdv3, consul, redis, env and file");
        }

        var now = time.GetUtcNow();
        var ofClient = CertificateCheck.OfClient(settings.ClientCertificate, now);
        foreach (string warning in ofClient.Concat(CertificateCheck.OfAuthorities(settings.CertificateAuthorities, now)))
        {
            log.CertificateIsFaulty(warning);
        }

        var nodes = await NodesAsync(settings, log, time, cancel);
        return new OpenedBackend(Create(settings, nodes, log, time), nodes);
    }

    private static IBackend Create(ConfdSettings settings, ImmutableArray<string> nodes, ILogger log, TimeProvider time)
    {
        switch (settings.Backend)
        {
            case "etcd":
                var http = new EtcdHttpClient(OptionsOf(settings, log, [.. nodes.Select(node => Endpoint(node, "http"))], settings.Username));
                var keys = ApiDetection.KeysOf(http, settings.EtcdApi, time);
                return new EtcdBackend(new GuardedKeys(keys, http.Choice, GuardedKeys.UsualLimit, time, log.Failed), time, http);
            case "etcdv3":
                string scheme = settings.CertificateAuthorities is null && settings.ClientCertificate is null ? "http" : "https";
                var gateway = new EtcdHttpClient(OptionsOf(settings, log, [.. nodes.Select(node => Endpoint(node, scheme))], settings.Username));
                return new EtcdV3Backend(gateway, time, log.Failed);
            case "consul":
                return new ConsulBackend(
                    OptionsOf(settings, log, [.. nodes.Select(node => Endpoint(node, settings.Scheme))], settings.Username),
                    settings.Environment.GetValueOrDefault("CONSUL_HTTP_TOKEN"), time);
            case "redis":
                // Upstream confd takes the password from -client-key. coreutil also accepts -password, which users expect.
                return new RedisBackend(nodes, settings.Password ?? settings.ClientKey, settings.Separator, time);
            case "env":
                return new EnvironmentBackend(settings.Environment);
            case "file":
                return new FileBackend(settings, time, log.KeyFileWarning);
            default:
                throw new ConfdException("Invalid backend");
        }
    }

    private static EtcdClientOptions OptionsOf(ConfdSettings settings, ILogger log, ImmutableArray<Uri> endpoints, string? username) => new()
    {
        Endpoints = endpoints,
        Username = username,
        Password = settings.Password,
        CertFile = settings.ClientCertificate,
        KeyFile = settings.ClientKey,
        CaFile = settings.CertificateAuthorities,
        OnUnusableFiles = log.TlsFilesUnusable,
    };

    /// <summary>
    /// Returns the nodes of the SRV record, sorted by priority. Without a record it returns the configured nodes, or else the backend's default ones.
    /// </summary>
    private static async Task<ImmutableArray<string>> NodesAsync(ConfdSettings settings, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        if (settings.ServiceRecord.Length == 0 || settings.Backend is "env" or "file")
        {
            return settings.Nodes.IsEmpty ? DefaultNodes(settings) : settings.Nodes;
        }

        log.ServiceRecordSet(settings.ServiceRecord);
        try
        {
            var records = await SrvResolver.OfSystem(time).LookUpAsync(settings.ServiceRecord.TrimEnd('.'), cancel);
            string scheme = settings.Backend == "etcd" ? settings.Scheme + "://" : "";
            return [.. records.Where(record => record.HasHost).Select(record => string.Create(CultureInfo.InvariantCulture, $"{scheme}{record.Target.TrimEnd('.')}:{record.Port}"))];
        }
        catch (Exception failure) when (failure is SrvLookupException or FormatException)
        {
            throw new ConfdException($"Cannot get nodes from SRV records {failure.Message}", failure);
        }
    }

    private static ImmutableArray<string> DefaultNodes(ConfdSettings settings) => settings.Backend switch
    {
        "etcd" => settings.Environment.GetValueOrDefault("ETCDCTL_PEERS") is { Length: > 0 } peers ? [.. peers.Split(',')] : ["http://127.0.0.1:4001"],
        "etcdv3" => ["127.0.0.1:2379"],
        "consul" => ["127.0.0.1:8500"],
        "redis" => ["127.0.0.1:6379"],
        _ => [],
    };

    private static Uri Endpoint(string node, string scheme) =>
        Uri.TryCreate(node.Contains("://", StringComparison.Ordinal) ? node : $"{scheme}://{node}", UriKind.Absolute, out var uri)
            ? uri
            : throw new ConfdException($"node {node} is not a URL");
}
