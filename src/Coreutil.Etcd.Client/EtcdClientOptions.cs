using System.Collections.Immutable;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client;

/// <summary>The endpoints of a cluster, and how to connect to them.</summary>
public sealed record EtcdClientOptions
{
    /// <summary><c>http://host:port</c>, <c>https://host:port</c>, or the socket of a member on this machine, <c>unix:///path</c>.</summary>
    public required ImmutableArray<Uri> Endpoints { get; init; }

    /// <summary>Maps an endpoint to the address that is really used. Called before each request.</summary>
    public Func<Uri, Uri> Resolve { get; init; } = endpoint => endpoint;

    /// <summary>How long to wait for one endpoint before the next one is tried. Zero means no limit. Long polls have no limit either.</summary>
    public TimeSpan EndpointTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>If this is longer than <see cref="EndpointTimeout"/>, that one grows up to it while etcd is slow.</summary>
    public TimeSpan LongestEndpointTimeout { get; init; }

    /// <summary>When a silent connection of HTTP/2 gets a ping, and how long the answer may take. Null for no pings.</summary>
    public (TimeSpan After, TimeSpan Timeout)? Ping { get; init; }

    public string? Username { get; init; }

    public string? Password { get; init; }

    /// <summary>
    /// A PEM file with the authorities that verify the server. <see cref="CertFile"/> and <see cref="KeyFile"/> together identify the client.
    /// </summary>
    public string? CaFile { get; init; }

    public string? CertFile { get; init; }

    public string? KeyFile { get; init; }

    /// <inheritdoc cref="TlsSettings.Servers"/>
    public KeyFilter? Servers { get; init; }

    /// <summary>Called if these files have changed and cannot be used. The previous certificates then stay in use.</summary>
    public Action<string>? OnUnusableFiles { get; init; }

    /// <summary>The HTTP proxy to use. Null for none, even if the environment names one.</summary>
    public Uri? Proxy { get; init; }

    /// <summary>Called before a request is sent to an endpoint (etcdctl's --debug).</summary>
    public Action<EtcdRequest, Uri>? OnRequest { get; init; }

    /// <summary>Why a handshake with these files may fail. Empty if no endpoint uses TLS.</summary>
    public IEnumerable<string> CertificateWarnings(DateTimeOffset now) => Endpoints.Any(endpoint => endpoint.Scheme == Uri.UriSchemeHttps)
        ? [.. CertificateCheck.OfClient(CertFile, now), .. CertificateCheck.OfAuthorities(CaFile, now)]
        : [];
}

/// <summary>One request: a path below the endpoint and, for writes, a body.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="PathAndQuery">The escaped path and query, with the first slash.</param>
/// <param name="Form">The fields of an urlencoded body. <c>default</c> for none.</param>
/// <param name="IsLongPoll">True if the answer may take for ever.</param>
public sealed record EtcdRequest(
    HttpMethod Method, string PathAndQuery, ImmutableArray<KeyValuePair<string, string>> Form = default, bool IsLongPoll = false)
{
    /// <summary>How long to wait for an endpoint, if that is longer than the client's limit.</summary>
    public TimeSpan Patience { get; init; }

    /// <summary>A body that is sent as application/json instead of a form (members, auth).</summary>
    public string? Json { get; init; }

    /// <summary>Replaces the client's own Authorization header, for example with the token of the v3 gateway. Empty for no header.</summary>
    public string? Authorization { get; init; }

    /// <summary>The request only finds out what the server offers. It is not reported to <see cref="EtcdClientOptions.OnRequest"/>.</summary>
    public bool IsProbe { get; init; }

    /// <summary>A second copy could do harm, so no other endpoint gets the request after one that may have carried it out.</summary>
    public bool IsWrite { get; init; }

    /// <summary>
    /// A change of members, users or roles. etcd refuses its second copy, so it may go to the next endpoint. But a refusal there says
    /// nothing about the first copy.
    /// </summary>
    public bool IsRepeatableWrite { get; init; }

    /// <summary>Every endpoint gives the same rights, so none is asked after a refusal (403).</summary>
    public bool IsRefusalFinal { get; init; }

    /// <summary>Asks a member of etcd 3 to end the request if it has no leader. Otherwise it would keep a watch open without sending events.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>Gets the reply of a long poll without its body, as soon as the headers have arrived.</summary>
    public Action<EtcdReply>? OnBegun { get; init; }
}

/// <summary>The reply of an endpoint, with any status.</summary>
public sealed record EtcdReply(int Status, byte[] Body, ulong EtcdIndex, Uri Endpoint)
{
    public bool IsSuccess => Status is >= 200 and < 300;

    /// <summary>The header X-Etcd-Cluster-Id. Empty if the reply has none.</summary>
    public string ClusterId { get; init; } = "";

    /// <summary>The v3 gateway says that the v2 API has the same keys. Only coreutil's etcd does.</summary>
    public bool HasSharedKeys { get; init; }

    /// <inheritdoc cref="Api.EtcdError.NotAppliedHeader"/>
    internal bool IsNotApplied { get; init; }

    /// <inheritdoc cref="Api.RefreshBatch.Header"/>
    internal string Refreshed { get; init; } = "";

    /// <summary>The message of a successful call of gRPC, which takes the place of the body.</summary>
    internal IMessage? RpcAnswer { get; init; }

    /// <summary>The status of a refused call of gRPC. The body then has its text.</summary>
    internal RpcError? RpcRefusal { get; init; }
}
