using System.Net;

namespace Coreutil.Etcd.Client;

/// <summary>Recognizes the refusals of etcd 3 whose cause is the member, and not the request.</summary>
internal static class MemberRefusal
{
    public const string CertificateAdvice =
        "etcd's gateway cannot connect to its own server: if this lasts, check that the certificate of etcd has the use clientAuth too";

    private const string OfTheServer = "etcdserver:";

    /// <summary>
    /// True if another member may accept the request. etcd 3.5 gives these refusals the status 503, and 3.6 the status 400
    /// (etcd-io/etcd, api/v3rpc/rpctypes/error.go). The member has not carried out the request.
    /// </summary>
    public static bool IsUnableToServe(EtcdReply reply) =>
        reply.Status == (int)HttpStatusCode.BadRequest
        && ServerReason.Of(reply) is $"{OfTheServer} rpc not supported for learner" or $"{OfTheServer} not capable";

    /// <summary>
    /// True for a failure that is reported before a write is proposed. After any other the write may happen. Upstream etcd tells it only
    /// by its words.
    /// </summary>
    public static bool IsBeforeProposal(EtcdReply reply) => reply.IsNotApplied || HasAny(
        ServerReason.Of(reply) ?? "",
        $"{OfTheServer} no leader",
        "not supported for learner",
        "not capable",
        "too many requests",
        "zero endpoints currently available");

    /// <summary>True for each refusal but a demand for a login, which the first copy of the request has met too.</summary>
    public static bool MayBeOfSecondCopy(EtcdReply reply) => !reply.IsSuccess && !IsAboutToken(ServerReason.Of(reply) ?? "");

    /// <summary>True if a member does not know the token, or misses one. etcd has only texts for that, and no codes.</summary>
    public static bool IsAboutToken(string reason) =>
        HasAny(reason, "invalid auth token", "revision of auth store is old", "user name is empty");

    /// <summary>
    /// The gateway is a client of its own server, and shows it the server's certificate. If that fails, the reason comes from gRPC, and
    /// may be as short as "connection closed".
    /// </summary>
    public static bool IsBrokenTlsGateway(EtcdReply reply)
    {
        bool isUnavailableOverTls = reply.Status == (int)HttpStatusCode.ServiceUnavailable && reply.Endpoint.Scheme == Uri.UriSchemeHttps;
        bool hasCodeOfGrpc = reply.Body.AsSpan().IndexOf("code\":"u8) >= 0;
        if (!isUnavailableOverTls || !hasCodeOfGrpc)
        {
            return false;
        }

        return ServerReason.Of(reply) is { } reason && !reason.StartsWith(OfTheServer, StringComparison.Ordinal);
    }

    private static bool HasAny(string reason, params string[] texts) => texts.Any(text => reason.Contains(text, StringComparison.Ordinal));
}
