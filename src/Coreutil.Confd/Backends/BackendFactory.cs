using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Backends.Ssm;
using Coreutil.Confd.Backends.Vault;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Core.Net;
using Coreutil.Core.Secrets;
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
    public const string NoFile = "backend file needs --file";

    public static async Task<OpenedBackend> OpenAsync(ConfdSettings settings, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        if (BackendNames.Unsupported.Contains(settings.Backend))
        {
            throw new ConfdException(BackendNames.Refusal(settings.Backend));
        }

        ReportUnhonoured(settings, log);
        WarnOfCertificates(settings, log, time);
        var nodes = await NodesAsync(settings, log, time, cancel);
        var sources = settings.Backend == "consul" ? [.. nodes.Select(ConsulAddress.WithoutQuery)] : nodes;
        return new OpenedBackend(Create(settings, nodes, log, time), sources);
    }

    /// <summary>Creates the backend of one resource, which has no SRV record.</summary>
    public static IBackend Open(ConfdSettings settings, ILogger log, TimeProvider time)
    {
        ReportUnhonoured(settings, log);
        WarnOfCertificates(settings, log, time);
        return Create(settings, settings.Nodes.IsEmpty ? DefaultNodes(settings) : settings.Nodes, log, time);
    }

    private static void ReportUnhonoured(ConfdSettings settings, ILogger log)
    {
        if (BackendChecks.FindUnreadSource(settings) is { } unread)
        {
            throw new ConfdException(unread);
        }

        foreach (string setting in BackendChecks.Unhonoured(settings))
        {
            log.Warn(settings.IsForkForm ? throw new ConfdException(setting) : setting);
        }
    }

    private static void WarnOfCertificates(ConfdSettings settings, ILogger log, TimeProvider time)
    {
        var now = time.GetUtcNow();
        var ofClient = CertificateCheck.OfClient(settings.ClientCertificate, now);
        foreach (string warning in ofClient.Concat(CertificateCheck.OfAuthorities(settings.CertificateAuthorities, now)))
        {
            log.CertificateIsFaulty(warning);
        }
    }

    private static IBackend Create(ConfdSettings settings, ImmutableArray<string> nodes, ILogger log, TimeProvider time)
    {
        var backend = CreateUnguarded(settings, nodes, log, time);

        // A store of secrets guards its credentials itself, while it is one read's turn.
        if (backend is SecretBackend or EnvironmentBackend or FileBackend)
        {
            return backend;
        }

        string? tokenFile = settings.Backend == "consul" ? settings.Environment.GetValueOrDefault(ConsulToken.FileVariable) : null;
        return new GuardedBackend(backend, RefusalsOf(settings, time, tokenFile, settings.ClientCertificate), time);
    }

    private static RefusedCredentials RefusalsOf(ConfdSettings settings, TimeProvider time, params string?[] files) =>
        new([.. files.OfType<string>().Where(file => file.Length > 0)], settings.IsOneTime, time);

    private static IBackend CreateUnguarded(ConfdSettings settings, ImmutableArray<string> nodes, ILogger log, TimeProvider time)
    {
        switch (settings.Backend)
        {
            case "etcd" when settings.IsForkForm:
                return CreateEtcdOfFork(settings, nodes, log, time);
            case "etcd":
                return KeysBackend(ClientOf(settings, nodes, "http", log), settings.EtcdApi, log, time);
            case "etcdv3":
                return new EtcdV3Backend(ClientOf(settings, nodes, SchemeOfEtcd(settings), log), time, log.Failed);
            case "consul":
                var endpoints = nodes.Select(node => ConsulAddress.Checked(Endpoint(node, settings.Scheme), log.Warn));
                var options = OptionsOf(settings, log, [.. endpoints], settings.Username);
                return new ConsulBackend(new ConsulNodes(options, new ConsulToken(settings.Environment), time), time, log.Warn);
            case "redis":
                return new RedisBackend(new RedisNodes(settings, nodes, log.TlsFilesUnusable, log.Warn), settings.Separator, time);
            case "vault":
                return CreateVault(settings, nodes, log, time);
            case "ssm":
                return CreateSsm(settings, log, time);
            case "env":
                return new EnvironmentBackend(settings.Environment);
            case "file" when settings.IsForkForm && settings.Files.IsEmpty:
                throw new ConfdException(NoFile);
            case "file":
                return new FileBackend(settings, time, log.KeyFileWarning);
            default:
                throw new ConfdException("Invalid backend");
        }
    }

    private static SecretBackend CreateVault(ConfdSettings settings, ImmutableArray<string> nodes, ILogger log, TimeProvider time)
    {
        var login = new VaultLogin(settings);
        var mask = new SecretMask();
        var options = OptionsOf(settings, log, [.. nodes.Select(node => Endpoint(node, settings.Scheme))], username: null);
        var client = new VaultClient(new HttpNodes("vault", options, time), login, mask, time);
        string? fileOfLogin = settings.Vault.AuthType switch
        {
            "kubernetes" => settings.Vault.ServiceAccountFile,
            "cert" => settings.ClientCertificate,
            _ => null,
        };
        var store = new VaultStore(client, settings.AllowsUnlisted, mask, WarnOnce(log), time);
        return new(store, RefusalsOf(settings, time, fileOfLogin), mask, settings.Interval, time);
    }

    private static SecretBackend CreateSsm(ConfdSettings settings, ILogger log, TimeProvider time)
    {
        var (environment, mask, warn) = (new AwsEnvironment(settings.Environment), new SecretMask(), WarnOnce(log));
        var profiles = new AwsProfiles(environment);
        AwsSdk.Prepare(environment, profiles);
        var client = new SsmClient(new AwsSources(environment, profiles, mask, warn), mask, log.CredentialsChosen, time);
        var refused = RefusalsOf(
            settings, time, environment.CredentialsFile, environment.ConfigFile, environment[AwsEnvironment.TokenFileVariable]);
        return new(new SsmStore(client, settings.AllowsUnlisted, mask, warn), refused, mask, settings.Interval, time);
    }

    /// <summary>A store of secrets is read again at each interval.</summary>
    private static Action<string> WarnOnce(ILogger log)
    {
        var told = new ConcurrentDictionary<string, bool>(StringComparer.Ordinal);
        return warning =>
        {
            if (told.TryAdd(warning, true))
            {
                log.Warn(warning);
            }
        };
    }

    private static IBackend CreateEtcdOfFork(ConfdSettings settings, ImmutableArray<string> nodes, ILogger log, TimeProvider time)
    {
        var http = ClientOf(settings, nodes, SchemeOfEtcd(settings), log);
        return settings.EtcdApi switch
        {
            ApiVersion.V2 => KeysBackend(http, ApiVersion.V2, log, time),
            ApiVersion.V3 => new EtcdV3Backend(http, time, log.Failed),
            _ => new NewestEtcdBackend(http, new EtcdV3Backend(http, time, log.Failed), KeysBackend(http, ApiVersion.V2, log, time)),
        };
    }

    private static EtcdBackend KeysBackend(EtcdHttpClient http, ApiVersion api, ILogger log, TimeProvider time) =>
        new(new GuardedKeys(ApiDetection.KeysOf(http, api, time), http.Choice, GuardedKeys.UsualLimit, time, log.Failed), time, http);

    private static EtcdHttpClient ClientOf(ConfdSettings settings, ImmutableArray<string> nodes, string scheme, ILogger log) =>
        new(OptionsOf(settings, log, [.. nodes.Select(node => Endpoint(node, scheme))], settings.Username));

    private static string SchemeOfEtcd(ConfdSettings settings)
    {
        bool hasCertificates = settings.CertificateAuthorities is not null || settings.ClientCertificate is not null;
        return hasCertificates || settings is { IsForkForm: true, Scheme: "https" } ? "https" : "http";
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
        if (settings.ServiceRecord.Length == 0 || settings.Backend is "env" or "file" or "ssm")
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
        "etcd" when settings.IsForkForm => [$"{settings.Scheme}://127.0.0.1:2379"],
        "etcd" => settings.Environment.GetValueOrDefault("ETCDCTL_PEERS") is { Length: > 0 } peers ? [.. peers.Split(',')] : ["http://127.0.0.1:4001"],
        "etcdv3" => ["127.0.0.1:2379"],
        "consul" => ["127.0.0.1:8500"],
        "redis" => ["127.0.0.1:6379"],
        "vault" => ["http://127.0.0.1:8200"],
        _ => [],
    };

    public static Uri Endpoint(string node, string scheme) =>
        Uri.TryCreate(node.Contains("://", StringComparison.Ordinal) ? node : $"{scheme}://{node}", UriKind.Absolute, out var uri)
            ? uri
            : throw new ConfdException($"{NodeAddress.NameByHost(node)} is not a URL");
}
