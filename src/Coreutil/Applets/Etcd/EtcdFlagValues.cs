using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Membership;

namespace Coreutil.Applets.Etcd;

/// <summary>Checks the values of flags like upstream etcd does while it parses the command line, with the same messages.</summary>
internal static class EtcdFlagValues
{
    /// <summary>Returns why the value is invalid, or null.</summary>
    public static string? Refuse(string name, string value) => name switch
    {
        _ when value.Length == 0 && Etcd3Flags.Has(name) => null,
        "listen-metrics-urls" or "listen-client-http-urls" => RefuseUrls(value),
        "listen-client-urls" or "listen-peer-urls" or "advertise-client-urls" or "initial-advertise-peer-urls" => RefuseUrls(value),
        "protected-keys" => value.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).All(IsKey)
            ? null
            : "each must be a key like /a/b; all below it is protected, too",
        "root-socket" => value.Length == 0 ? null : UnixUrl.RefusePath(value),
        "addr" or "bind-addr" or "peer-addr" or "peer-bind-addr" => RefuseAddress(value),
        "proxy" => OneOf(value, "off", "readonly", "on"),
        "discovery-fallback" => OneOf(value, "exit", "proxy"),
        "initial-cluster-state" => OneOf(value, "new", "existing"),
        "tls-min-version" or "tls-max-version" => value is "TLS1.2" or "TLS1.3" ? null : "it must be TLS1.2 or TLS1.3",
        "cipher-suites" => RefuseCipherSuites(value),
        "log-level" => EtcdLog.FindLevel(value) is null ? "it must be debug, info, warn, error, panic or fatal" : null,
        "log-format" => value is "console" or "json" ? null : "it must be console or json",
        "feature-gates" when value.Contains("SetMemberLocalAddr=true", StringComparison.Ordinal) =>
            "remove SetMemberLocalAddr, and choose the source address by a route",
        _ => EtcdFlags.Find(name)?.Kind switch
        {
            EtcdFlagKind.Signed => GoFlags.RefuseUnsigned(value.StartsWith('-') ? value[1..] : value),
            EtcdFlagKind.Duration => GoDuration.TryParse(value, out _) ? null : "it must be a duration such as 5s or 10m",
            EtcdFlagKind.Number => GoFlags.RefuseUnsigned(value),
            EtcdFlagKind.Boolean => GoFlags.ParseBoolean(value) is null ? "parse error" : null,
            _ => null,
        },
    };

    private static string? RefuseCipherSuites(string value)
    {
        string[] names = value.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return Array.Find(names, name => TlsRestrictions.FindCipherSuite(name) is null) is { } unknown
            ? $"{unknown} is no usable cipher suite: give names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
            : null;
    }

    /// <summary>True for a valid key. A pattern with a star, as in roles, would protect nothing.</summary>
    private static bool IsKey(string word) => word.StartsWith('/') && !word.Contains('*', StringComparison.Ordinal);

    /// <summary>Checks a list of URLs. A slash after the port is accepted.</summary>
    private static string? RefuseUrls(string value) =>
        value.Split(',').Select(url => UrlRules.Refuse(url.Trim().TrimEnd('/'))).FirstOrDefault(failure => failure is not null);

    private static string? RefuseAddress(string value)
    {
        int colon = value.LastIndexOf(':');
        if (colon < 0)
        {
            return value.Length == 0 ? "missing port in address" : $"address {value}: missing port in address";
        }

        return !IPAddress.TryParse(value[..colon].Trim('[', ']'), out _) ? "bad IP in address specification"
            : GoFlags.RefuseUnsigned(value[(colon + 1)..]) is null ? null : "bad port in address specification";
    }

    private static string? OneOf(string value, params string[] allowed) => allowed.Contains(value, StringComparer.Ordinal) ? null : "invalid value";
}
