using System.Net;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>An answer of SSM, which may be an error.</summary>
/// <param name="keys">Those that have signed the request.</param>
internal sealed class SsmAnswer(HttpAnswer reply, AwsKeys keys)
{
    private readonly JsonObject? _body = reply.ReadObject();

    /// <summary>The type of the error without its namespace, or null.</summary>
    public string? Error => _body.Member("__type").AsText()?.Split('#')[^1];

    public bool MayPass => Error is "ThrottlingException" or "Throttling" or "TooManyRequestsException"
        || reply.Status is HttpStatusCode.TooManyRequests or >= HttpStatusCode.InternalServerError;

    public bool RefusesKeys =>
        Error is "ExpiredTokenException" or "ExpiredToken" or "UnrecognizedClientException" or "InvalidClientTokenId";

    /// <summary>Returns null for an error.</summary>
    public JsonNode? this[string member] => reply.Status == HttpStatusCode.OK ? _body.Member(member) : null;

    public override string ToString()
    {
        if (Error is null)
        {
            return $"{reply.Node} answered with the status {(int)reply.Status}, but not as SSM does: check the endpoint and the proxy";
        }

        // The further lines for a wrong signature repeat the whole request.
        string message = (_body.Member("message") ?? _body.Member("Message")).AsText()?.Split('\n')[0] ?? "";
        string text = message.Length > 0 ? $"{Error}: {message}" : Error;
        return MayPass ? text : $"{text} (asked {reply.Node} with the credentials of {keys.Origin})";
    }
}
