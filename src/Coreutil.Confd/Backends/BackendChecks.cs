using System.Collections.Immutable;
using Coreutil.Confd.Backends.Vault;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends;

/// <summary>Finds what is wrong with the settings of a backend, without a connection to it.</summary>
internal static class BackendChecks
{
    /// <summary>The variables by which Consul's library changes whom a request reaches or trusts, and so which keys it gets.</summary>
    private static readonly ImmutableArray<string> _unreadConsulVariables =
    [
        "CONSUL_HTTP_AUTH", "CONSUL_CACERT", "CONSUL_CAPATH", "CONSUL_CLIENT_CERT", "CONSUL_CLIENT_KEY", "CONSUL_TLS_SERVER_NAME",
    ];

    /// <summary>
    /// Returns the error for a variable that chooses other keys than confd would read, or null. Upstream confd ignores them, but a
    /// warning would come with the wrong values.
    /// </summary>
    public static string? FindUnreadSource(ConfdSettings settings)
    {
        const string Part = "confd reads only the default one, so unset it if that is meant";
        const string Address = "give the address with -node, or as nodes in confd.toml";
        (string Backend, string Variable, Func<string, bool> ChoosesOther, string Advice)[] variables =
        [
            ("vault", "VAULT_NAMESPACE", value => value.Trim('/') is not ("" or "root"), Part),
            ("vault", "VAULT_ADDR", NamesOtherHost, Address),
            ("consul", "CONSUL_NAMESPACE", value => value != "default", Part),
            ("consul", "CONSUL_PARTITION", value => value != "default", Part),
            ("consul", "CONSUL_HTTP_ADDR", NamesOtherHost, Address),
        ];
        return variables.Where(one => one.Backend == settings.Backend)
            .Where(one => settings.Environment.GetValueOrDefault(one.Variable) is { Length: > 0 } value && one.ChoosesOther(value))
            .Select(one => $"{one.Variable} is not supported by this confd: {one.Advice}")
            .FirstOrDefault();

        bool NamesOtherHost(string address)
        {
            string text = SchemeOf(address) is null ? $"http://{address}" : address;
            bool isLocal = Uri.TryCreate(text, UriKind.Absolute, out var url) && (url.IsLoopback || url.Scheme == "unix");
            return !isLocal && settings is { Nodes.IsEmpty: true, ServiceRecord: "" };
        }
    }

    /// <summary>The settings that the backend cannot honour. The fork's form refuses them, and upstream's form warns.</summary>
    public static IEnumerable<string> Unhonoured(ConfdSettings settings)
    {
        bool hasCertificates = settings.ClientCertificate is not null || settings.CertificateAuthorities is not null;
        if (settings.Backend == "consul")
        {
            foreach (string name in _unreadConsulVariables.Where(name => settings.Environment.GetValueOrDefault(name) is { Length: > 0 }))
            {
                yield return $"{name} is not supported by this confd: unset it, and use a token or the flags for passwords and TLS";
            }
        }

        foreach (string setting in UnhonouredBySecretStores(settings))
        {
            yield return setting;
        }

        if (settings is { Backend: "etcd" or "etcdv3", Scheme: "https", ServiceRecord: "" })
        {
            bool addsHttps = settings.IsForkForm || (settings.Backend == "etcdv3" && hasCertificates);
            foreach (string node in settings.Nodes.Where(node => SchemeOf(node) == "http" || (SchemeOf(node) is null && !addsHttps)))
            {
                yield return $"scheme https has no effect on the node {NodeAddress.WithoutPassword(node)}: begin it with https://";
            }
        }
    }

    /// <summary>confd 0.16 ignores all of these too, but a user who has set one expects another result.</summary>
    private static IEnumerable<string> UnhonouredBySecretStores(ConfdSettings settings)
    {
        bool isVault = settings.Backend == "vault";
        bool isSsm = settings.Backend == "ssm";
        (bool Applies, string Variable, string Advice)[] variables =
        [
            (isVault && settings.Nodes.IsEmpty, "VAULT_ADDR", "give the address with -node"),
            (isVault && settings.CertificateAuthorities is null, "VAULT_CACERT", "give the file with -client-ca-keys"),
        ];
        foreach (var unread in variables.Where(one => one.Applies && settings.Environment.GetValueOrDefault(one.Variable) is [_, ..]))
        {
            yield return $"{unread.Variable} is not read by confd: {unread.Advice}";
        }

        if (isSsm && !settings.Nodes.IsEmpty)
        {
            yield return "-node has no effect on the backend ssm: set AWS_ENDPOINT_URL_SSM for another endpoint than that of the region";
        }

        if (settings.AllowsUnlisted && !isVault && !isSsm)
        {
            yield return "-allow-unlisted has no effect, because it belongs to the backends vault and ssm";
        }

        if ((isVault || isSsm) && settings is { IsWatching: true, IsOneTime: false })
        {
            yield return $"{settings.Backend} reports no changes, so -watch reads its keys at the -interval";
        }
    }

    /// <summary>What <c>-validate</c> reports. A missing file is no mistake, because it may exist only where confd runs.</summary>
    public static List<Finding> Validate(ConfdSettings settings)
    {
        List<Finding> findings = [.. Unhonoured(settings).Select(text => new Finding(text, IsMistake: settings.IsForkForm))];
        findings.AddRange(NamedFiles(settings).Where(path => !Path.Exists(path))
            .Select(path => new Finding($"{path} does not exist here, and a run needs it", IsMistake: false)));
        try
        {
            Check(settings, warning => findings.Add(new Finding(warning, IsMistake: false)));
        }
        catch (ConfdException fault)
        {
            findings.Add(new Finding(fault.Message));
        }

        return findings;
    }

    private static IEnumerable<string> NamedFiles(ConfdSettings settings) => settings.Backend switch
    {
        "file" => settings.Files,
        "env" or "ssm" => [],

        // For redis, client-key may be the password.
        "redis" => new[] { settings.ClientCertificate, settings.CertificateAuthorities }.OfType<string>(),
        _ => new[] { settings.ClientCertificate, settings.ClientKey, settings.CertificateAuthorities }.OfType<string>(),
    };

    private static void Check(ConfdSettings settings, Action<string> warn)
    {
        if (FindUnreadSource(settings) is { } unread)
        {
            throw new ConfdException(unread);
        }

        switch (settings.Backend)
        {
            case "file" when settings.IsForkForm && settings.Files.IsEmpty:
                throw new ConfdException(BackendFactory.NoFile);
            case "file":
                var files = new KeyFiles(settings with { Files = [.. settings.Files.Where(Path.Exists)] }, warn);
                files.Read();
                _ = files.Keys;
                break;
            case "env" or "ssm":
                break;
            case "vault":
                _ = new VaultLogin(settings);
                CheckNodes(settings, warn);
                break;
            case var name when !BackendNames.Supported.Contains(name):
                throw new ConfdException(BackendNames.Refusal(name));
            default:
                CheckNodes(settings, warn);
                break;
        }
    }

    private static void CheckNodes(ConfdSettings settings, Action<string> warn)
    {
        foreach (string node in settings.Nodes)
        {
            CheckNode(settings.Backend, node, warn);
        }
    }

    private static void CheckNode(string backend, string node, Action<string> warn)
    {
        if (backend == "redis")
        {
            _ = RedisAddress.Parse(node);
        }
        else if (SchemeOf(node) is not (null or "http" or "https" or "unix" or "unixs"))
        {
            throw new ConfdException($"{NodeAddress.NameByHost(node)} has a wrong scheme: begin it with http:// or https://");
        }
        else if (backend == "consul")
        {
            _ = ConsulAddress.Checked(BackendFactory.Endpoint(node, "http"), warn);
        }
    }

    private static string? SchemeOf(string node) =>
        node.Contains("://", StringComparison.Ordinal) && Uri.TryCreate(node, UriKind.Absolute, out var url) ? url.Scheme : null;
}
