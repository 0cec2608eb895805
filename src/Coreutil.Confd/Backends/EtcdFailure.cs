using System.Net;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Confd.Backends;

/// <summary>Turns the errors of etcd's client into those of confd.</summary>
internal static class EtcdFailure
{
    public static ConfdException Of(string message, Exception failure) => new(message, failure)
    {
        MayPass = IsThrottled(failure) || failure is EtcdUnavailableException or EtcdException { Error.Code: EtcdErrorCode.KeyNotFound },
        RetryAfter = IsThrottled(failure) ? TimeSpan.Zero : null,
        Refusal = RefusesLogin(failure) ? CredentialRefusal.Uncounted : null,
    };

    /// <summary>Only etcd 3 tells a wrong password from a missing right, which must not hold up the other resources.</summary>
    public static bool RefusesLogin(Exception failure) =>
        failure.Message.Contains("etcdserver: authentication failed", StringComparison.Ordinal);

    /// <summary>A member that is far behind answers with 429, and so does a proxy. After a 5xx the client asks the other members.</summary>
    private static bool IsThrottled(Exception failure) => failure.GetBaseException()
        is EtcdApiException { Status: HttpStatusCode.TooManyRequests } or EtcdProtocolException { Status: HttpStatusCode.TooManyRequests };
}
