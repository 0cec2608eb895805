using System.CommandLine;
using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>The flags that say where a cluster is, and how to get in.</summary>
/// <param name="prefix">Begins the names of the flags for a second cluster.</param>
internal sealed partial class ConnectionFlags(AppletContext context, Given given, string prefix = "")
{
    /// <summary>Upstream etcd closes a connection that pings much more often.</summary>
    private static readonly TimeSpan _shortestPing = TimeSpan.FromSeconds(10);

    private bool TrustsAnyServer => given.IsOn($"{prefix}insecure-skip-tls-verify");

    public static Option[] Declare() =>
    [
        Flag.Text("endpoints", "the members, separated by commas", "127.0.0.1:2379"),
        Flag.Text("discovery-srv", "the domain whose SRV records name the members", "", "-d"),
        Flag.Text("discovery-srv-name", "the suffix of the service in these records"),
        Flag.Switch("insecure-discovery", "also use records of members without TLS", "true"),
        .. DeclareAccess(""),
        Flag.Duration("dial-timeout", "how long to wait for one of several members", "2s"),
        Flag.Duration("command-timeout", "how long to look for a member, and to wait for an answer", "5s"),
        Flag.Duration("keepalive-time", "ping a silent member after this time, at least 10s", "10s"),
        Flag.Duration("keepalive-timeout", "how long to wait for the answer to a ping", "6s"),
        Flag.Switch("debug", "print each call on standard error"),
    ];

    public static Option[] DeclareAccess(string prefix) =>
    [
        Flag.Text($"{prefix}cacert", "the CAs that verify the server"),
        Flag.Text($"{prefix}cert", "the certificate of this client"),
        Flag.Text($"{prefix}key", "the private key of that certificate"),
        Flag.Switch($"{prefix}insecure-transport", "use no TLS for an address without a scheme, unless a file for TLS is given", "true"),
        Flag.Switch($"{prefix}insecure-skip-tls-verify", "accept any certificate of the server"),
        Flag.Text($"{prefix}user", "NAME or NAME:PASSWORD"),
        Flag.Text($"{prefix}password", "the password, which is otherwise asked for"),
    ];

    public static string[] Split(string list) => list.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Returns the endpoints as they were written, because the output repeats them.</summary>
    public async Task<string[]> FindEndpointsAsync(CancellationToken cancel)
    {
        if (Find("discovery-srv") is not { } domain)
        {
            return [.. given.All("endpoints").DefaultIfEmpty(given.Text("endpoints")).SelectMany(Split)];
        }

        string suffix = Find("discovery-srv-name") is { } name ? $"-{name}" : "";
        var found = await SrvDiscovery.FindAsync(SrvResolver.OfSystem(context.Time), domain, cancel, suffix);
        return [.. found.Where(url => given.IsOn("insecure-discovery") || url.StartsWith("https:", StringComparison.Ordinal))];
    }

    public async Task<EtcdClientOptions> ReadAsync(string[] endpoints, CancellationToken cancel)
    {
        if ((Find("cert") is null) != (Find("key") is null))
        {
            throw Failure.BadArguments($"give both --{prefix}cert and --{prefix}key");
        }

        var (user, password) = await ReadLoginAsync(cancel);
        var options = new EtcdClientOptions
        {
            Endpoints = endpoints is [] ? throw Failure.BadArguments("the list of endpoints is empty") : [.. endpoints.Select(UrlOf)],
            EndpointTimeout = given.Duration("dial-timeout"),
            Ping = (given.Duration("keepalive-time", _shortestPing), given.Duration("keepalive-timeout", TimeSpan.FromSeconds(1))),
            Username = user,
            Password = password,
            CaFile = Find("cacert"),
            CertFile = Find("cert"),
            KeyFile = Find("key"),
            Servers = TrustsAnyServer ? new(_ => null) : null,
            OnRequest = given.IsOn("debug") ? (request, url) => context.Error.WriteLine($"{url} {request.PathAndQuery}") : null,
        };
        foreach (string warning in options.CertificateWarnings(context.Time.GetUtcNow()))
        {
            context.Error.WriteLine($"etcdctl3: {warning}");
        }

        return options;
    }

    public Uri UrlOf(string endpoint)
    {
        bool wantsTls = (Find("cacert") ?? Find("cert")) is not null || TrustsAnyServer || !given.IsOn($"{prefix}insecure-transport");
        string address = endpoint.StartsWith(':') ? $"127.0.0.1{endpoint}" : NeedlessBrackets().Replace(endpoint, "${host}");
        string text = address.Contains("://", StringComparison.Ordinal) ? address : $"{(wantsTls ? "https" : "http")}://{address}";
        bool isSocket = UnixUrl.Is(text) && UnixUrl.Refuse(text) is null;
        return Uri.TryCreate(text, UriKind.Absolute, out var url) && (isSocket || url.Scheme is "http" or "https")
            ? url
            : throw Failure.BadArguments($"bad endpoint {GoQuote.Quote(endpoint)}: write HOST:PORT, an HTTP URL, or unix:///PATH");
    }

    // Go takes brackets around any host, and .NET only around an IPv6 address.
    [GeneratedRegex(@"(?<=^|^https?://)\[(?<host>[^\]:]+)\]")]
    private static partial Regex NeedlessBrackets();

    private string? Find(string name) => given.Text(prefix + name) is { Length: > 0 } value ? value : null;

    private async Task<(string? User, string? Password)> ReadLoginAsync(CancellationToken cancel)
    {
        string? user = Find("user");
        string? password = Find("password");
        if (user is null || password is not null)
        {
            return (user, password);
        }

        if (user.Split(':', 2) is [var name, var joined])
        {
            return (name, joined);
        }

        if (prefix.Length == 0 && context.Variable("ETCDCTL_PASSWORD_FILE") is { } file)
        {
            return (user, TextFile.Read(file).WithOwnLineEnds.TrimEnd('\r', '\n'));
        }

        return (user, await PasswordPrompt.AskAsync(context, prefix.Length == 0 ? "Password: " : "Password in the target: ", cancel));
    }
}
