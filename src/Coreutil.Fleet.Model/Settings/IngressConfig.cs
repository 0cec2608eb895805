using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Text;
using Coreutil.Core.CommandLine;
using Setting = Coreutil.Fleet.Settings.FleetConfigReader.Setting;

namespace Coreutil.Fleet.Settings;

/// <summary>The options of a machine's ingress. fleetd, <c>setup</c> and <c>node</c> all read them by this one table.</summary>
public sealed record IngressConfig
{
    public const string NotOnWorker = "a worker gets no keys of certificates: give --ingress to a member, and leave it out here";

    private static readonly Uri _letsEncrypt = new("https://acme-v02.api.letsencrypt.org/directory");

    public static ImmutableArray<(string Name, bool IsFlag, string Help)> Options { get; } =
    [
        ("ingress", true, "serve the routes of the cluster on this machine"),
        ("ingress_ports", false, "its ports for HTTP and HTTPS (default: 80,443)"),
        ("ingress_trusted_proxies", false, "addresses or networks of the load balancers whose forwarded headers count"),
        ("ingress_proxy_protocol", true, "let the trusted proxies name their clients with the PROXY protocol"),
        ("ingress_log", true, "log each request of the ingress"),
        ("acme_email", false, "order certificates for this contact, which accepts the terms of the CA"),
        ("acme_url", false, "order them from this ACME directory (default: Let's Encrypt)"),
    ];

    public bool IsEnabled { get; init; }

    public (int Http, int Https) Ports { get; init; } = (80, 443);

    public ImmutableArray<IPNetwork> TrustedProxies { get; init; } = [];

    public bool AcceptsProxyProtocol { get; init; }

    public bool LogsRequests { get; init; }

    public string? AcmeEmail { get; init; }

    public Uri? AcmeUrl { get; init; }

    /// <summary>Null unless the operator has asked for certificates.</summary>
    public Uri? AcmeDirectory => AcmeUrl ?? (AcmeEmail is null ? null : _letsEncrypt);

    /// <exception cref="FleetStartException">A value is invalid.</exception>
    public static IngressConfig Of(IReadOnlyDictionary<string, string> flags) => FleetConfigReader.Read(null, "", _ => null, flags).Ingress;

    /// <summary>Returns a warning about the flags that were given to a machine without an ingress, or null.</summary>
    public static string? FindUnused(IReadOnlyDictionary<string, string> flags) =>
        flags.Keys.Where(name => name != "ingress").Select(name => $"--{name.Replace('_', '-')} needs --ingress").FirstOrDefault();

    /// <summary>Returns the options of a command line that turns on such an ingress.</summary>
    public string FormatOptions()
    {
        string?[] options =
        [
            "--ingress",
            Ports == new IngressConfig().Ports ? null : $"--ingress-ports {Ports.Http},{Ports.Https}",
            TrustedProxies.IsEmpty ? null : $"--ingress-trusted-proxies {string.Join(',', TrustedProxies)}",
            AcceptsProxyProtocol ? "--ingress-proxy-protocol" : null,
            LogsRequests ? "--ingress-log" : null,
            AcmeEmail is null ? null : $"--acme-email {ShellWord.QuoteIfNeeded(AcmeEmail)}",
            AcmeUrl is null ? null : $"--acme-url {ShellWord.QuoteIfNeeded(AcmeUrl.OriginalString)}",
        ];
        return string.Join(' ', options.OfType<string>());
    }

    /// <summary>Returns a warning about an option that cannot work, or null.</summary>
    public string? FindMistake() => AcceptsProxyProtocol && TrustedProxies.IsEmpty
        ? "--ingress-proxy-protocol has no effect: name the load balancer in --ingress-trusted-proxies"
        : FindRefusedContact();

    /// <summary>Returns a warning if the CA is Let's Encrypt and will refuse the contact, or null. Other CAs have other rules.</summary>
    public string? FindRefusedContact()
    {
        bool isLetsEncrypt = AcmeDirectory?.Host.EndsWith(".api.letsencrypt.org", StringComparison.Ordinal) == true;
        if (!isLetsEncrypt || AcmeEmail is null || WhyRefused(AcmeEmail) is not { } reason)
        {
            return null;
        }

        return $"Let's Encrypt refuses the contact {AcmeEmail}, because {reason}: give --acme-email your own address";
    }

    /// <summary>Returns this same configuration for an option that is none of <see cref="Options"/>.</summary>
    internal IngressConfig With(Setting setting) => setting.Option switch
    {
        "ingress" => this with { IsEnabled = setting.Boolean() },
        "ingress_ports" => this with { Ports = ReadPorts(setting) },
        "ingress_trusted_proxies" => this with { TrustedProxies = [.. setting.List().Select(text => ReadNetwork(text, setting))] },
        "ingress_proxy_protocol" => this with { AcceptsProxyProtocol = setting.Boolean() },
        "ingress_log" => this with { LogsRequests = setting.Boolean() },
        "acme_email" => this with { AcmeEmail = setting.Value == "" ? null : ReadEmail(setting) },
        "acme_url" => this with { AcmeUrl = setting.Value == "" ? null : ReadUrl(setting) },
        _ => this,
    };

    /// <summary>Follows ValidEmail of letsencrypt/boulder. Its list of public suffixes is replaced by usual private ones.</summary>
    private static string? WhyRefused(string email)
    {
        if (!Ascii.IsValid(email))
        {
            return "it has characters outside ASCII";
        }

        string domain = email.Split('@')[^1].ToLowerInvariant();
        if (domain is "example.com" or "example.net" or "example.org")
        {
            return $"{domain} is reserved for examples";
        }

        string[] labels = domain.Split('.');
        bool isName = labels.Length > 1 && !labels.Contains("") && Uri.CheckHostName(domain) == UriHostNameType.Dns;
        bool isPrivate = labels[^1] is "example" or "test" or "invalid" or "localhost" or "local" or "localdomain" or "internal" or "lan";
        return isName && !isPrivate ? null : $"{domain} is not a public domain";
    }

    private static (int Http, int Https) ReadPorts(Setting setting)
    {
        int[] ports = [.. setting.List().Select(text => ushort.TryParse(text, CultureInfo.InvariantCulture, out ushort port) ? port : 0)];
        return ports is [> 0 and var http, > 0 and var https] && http != https
            ? (http, https)
            : throw setting.Refuse("HTTP_PORT,HTTPS_PORT");
    }

    private static IPNetwork ReadNetwork(string text, Setting setting)
    {
        if (IPAddress.TryParse(text, out var address))
        {
            return new(address, address.GetAddressBytes().Length * 8);
        }

        return IPNetwork.TryParse(text, out var network) ? network : throw setting.Refuse("a list such as 10.0.0.7,192.168.0.0/24");
    }

    private static string ReadEmail(Setting setting) =>
        setting.Value.Split('@') is [not "", not ""] && !setting.Value.AsSpan().ContainsAny(" ,<>?:")
            ? setting.Value
            : throw setting.Refuse("one mail address");

    private static Uri ReadUrl(Setting setting) =>
        Uri.TryCreate(setting.Value, UriKind.Absolute, out var url) && url.Scheme == "https" ? url : throw setting.Refuse("an https URL");
}
