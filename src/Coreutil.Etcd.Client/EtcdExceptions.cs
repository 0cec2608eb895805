using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client;

/// <summary>The server refused a request for a key.</summary>
public sealed class EtcdException(EtcdError error, Exception? inner = null) : Exception(error.ToString(), inner)
{
    public EtcdError Error => error;

    /// <summary>The server's own words, without the store's index. For a refusal of etcd 3 the code of the v2 API says little.</summary>
    public string Reason => InnerException is EtcdApiException ? error.Cause : error.Message;

    /// <summary>etcd 3 has the alarm NOSPACE. It then refuses each put, but renews leases.</summary>
    public bool IsStoreFull => Reason.EndsWith("database space exceeded", StringComparison.Ordinal);
}

/// <summary>
/// No endpoint answered, or only with an error of its own. The message has one text for each endpoint that was tried, in the words of
/// upstream etcd's Go client or of the server.
/// </summary>
public sealed class EtcdUnavailableException(ImmutableArray<string> errors, Exception? inner = null) : Exception(null, inner)
{
    public const string Summary = "client: etcd cluster is unavailable or misconfigured";

    public ImmutableArray<string> Errors => errors;

    /// <summary>The refusal of a member that has diverged, or null. It says nothing about the other members.</summary>
    public string? Divergence => errors.FirstOrDefault(error => error.Contains(HealthReport.CauseOfDivergence, StringComparison.Ordinal));

    /// <summary>A member was reached, and has named another reason than being unavailable.</summary>
    public bool IsAnswered { get; init; } = inner is EtcdUnavailableException { IsAnswered: true };

    /// <summary>The request was a write that etcd may have carried out, or may still carry out.</summary>
    public bool IsResultUnknown { get; init; }

    /// <summary>A repetition of that write was refused by its condition, so the first copy can no longer succeed.</summary>
    internal bool IsConditionFalse { get; set; }

    /// <summary>The words before the errors of the endpoints.</summary>
    public string Headline => IsAnswered ? "client: etcd answered with an error" : Summary;

    public override string Message => Headline + string.Concat(errors.Select((error, number) => $"; error #{number}: {error}"));

    /// <summary>The store's index at the start of a long poll that broke later. The client has seen no event after it. 0 if no long poll had begun.</summary>
    public ulong BegunIndex { get; init; }

    /// <inheritdoc cref="WatchMovedException.QuietThrough"/>
    public ulong QuietThrough { get; init; }
}

/// <summary>A watch has ended because a request failed at its endpoint. The next watch will reach a member that is up to date.</summary>
public sealed class WatchMovedException(ulong storeIndex, bool followsOutage, ulong quietThrough)
    : Exception("the watch has left its etcd member")
{
    /// <summary>The index of the store now. 0 if the member did not tell it.</summary>
    public ulong StoreIndex => storeIndex;

    /// <summary>True if no member answered for a while. The store may then have been replaced.</summary>
    public bool FollowsOutage => followsOutage;

    /// <summary>The watch has delivered all events up to this index. 0 if no such index is known.</summary>
    public ulong QuietThrough => quietThrough;
}

/// <summary>A watch has ended because its index belongs to a store that no longer exists.</summary>
public sealed class StoreReplacedException(Exception inner)
    : Exception("etcd was restored or replaced, so the watch cannot continue without a gap: read the keys, and watch again", inner);

/// <summary>The answer is not from the v2 API, but for example from a proxy or another server.</summary>
public sealed class EtcdProtocolException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The server does not know the path. It has not carried out the request.</summary>
    public bool IsUnknownPath { get; init; }

    /// <summary>The status of a refusal. 0 for any other answer.</summary>
    public HttpStatusCode Status { get; init; }
}

/// <summary>The members or auth API refused a request. Its errors have only a message, without a code and an index.</summary>
public sealed class EtcdApiException(string message, int status, Exception? inner = null) : Exception(message, inner)
{
    public HttpStatusCode Status => (HttpStatusCode)status;

    /// <summary>The gRPC code of a refusal by etcd's v3 gateway. 0 for other servers.</summary>
    internal RpcCode GatewayCode { get; init; }

    /// <summary>etcd's v3 gateway has refused the login, or the client lacks a right.</summary>
    public bool IsDenied { get; init; }

    /// <summary>A transaction exceeds etcd's --max-txn-ops.</summary>
    internal bool HasTooManyOperations => Message.Contains("too many operations", StringComparison.Ordinal);

    internal static EtcdApiException From(EtcdReply reply)
    {
        try
        {
            using var document = JsonDocument.Parse(reply.Body);
            if (document.RootElement.ValueKind == JsonValueKind.Object
                && document.RootElement.TryGetProperty("message"u8, out var message) && message.ValueKind == JsonValueKind.String)
            {
                return new(message.GetString() ?? "", reply.Status);
            }
        }
        catch (JsonException)
        {
            // The body is plain text, for example after an invalid member id or an unknown path. Report the status instead.
        }

        string description = $"unrecognized response: {reply.Status} from {EtcdHttpClient.Show(reply.Endpoint)}";
        return new(ServerReason.After(description, reply), reply.Status);
    }
}
