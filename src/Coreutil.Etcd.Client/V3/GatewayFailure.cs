using System.Net;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.V3;

/// <summary>Reads the failures of the gateway: JSON with a message and a code of gRPC, or plain text if the request did not reach etcd's own API.</summary>
internal static class GatewayFailure
{
    private const string CommonNameRefused = "CommonName of client";
    private const string CommonNameAdvice =
        "etcd's v3 gateway refuses client certificates with a common name while authentication is on: use a certificate without a common name, "
        + "or log in with a user and password over a connection without a client certificate";

    /// <summary>The text of a refusal. Null if the reply is a success.</summary>
    public static string? TextOf(EtcdReply reply) => reply.IsSuccess ? null : Encoding.UTF8.GetString(reply.Body.AsSpan(0, Math.Min(reply.Body.Length, 1000)));

    public static EtcdProtocolException NotTheGateway(Exception? inner = null) =>
        new("the server does not answer like the v3 gateway of etcd", inner);

    /// <summary>Returns the JSON of a success.</summary>
    /// <exception cref="EtcdApiException">etcd refused the request.</exception>
    /// <exception cref="EtcdProtocolException">The answer is not from the gateway.</exception>
    public static JsonDocument Read(EtcdReply reply)
    {
        if (reply.RpcRefusal is { } refusal)
        {
            throw Refused(refusal.Message, refusal.Code, reply);
        }

        JsonDocument? answer = null;
        try
        {
            // A stream has one line for each message. The only streams that are read here have one message.
            answer = JsonDocument.Parse(reply.Body);
            if (answer.RootElement.ValueKind == JsonValueKind.Object && (reply.IsSuccess || answer.RootElement.TryGetProperty("code"u8, out _)))
            {
                return reply.IsSuccess ? answer : throw Refused(answer, reply);
            }
        }
        catch (JsonException)
        {
            // The answer is plain text, for example of a server without the gateway.
            if (TextOf(reply)?.Contains(CommonNameRefused, StringComparison.Ordinal) == true)
            {
                throw new EtcdApiException(CommonNameAdvice, reply.Status);
            }
        }

        answer?.Dispose();
        if (!reply.IsSuccess && reply.Status != (int)HttpStatusCode.NotFound)
        {
            throw new EtcdProtocolException(EtcdHttpClient.DescribeRefusal(reply)) { Status = (HttpStatusCode)reply.Status };
        }

        throw new EtcdProtocolException($"{EtcdHttpClient.Show(reply.Endpoint)} has no v3 JSON gateway, which needs etcd 3.4 or later without --enable-grpc-gateway=false");
    }

    /// <summary>Converts a refusal to an error of the v2 API, because callers decide by its codes.</summary>
    public static EtcdException ToKeyError(EtcdApiException refused) => new(
        refused switch
        {
            { GatewayCode: RpcCode.OutOfRange } => new(EtcdErrorCode.EventIndexCleared, refused.Message, 0),
            { IsDenied: true } => new(EtcdErrorCode.Unauthorized, refused.Message, 0),
            _ => new(EtcdErrorCode.RaftInternal, refused.Message, 0),
        },
        refused);

    private static EtcdApiException Refused(JsonDocument answer, EtcdReply reply)
    {
        using (answer)
        {
            int code = answer.RootElement.GetProperty("code"u8).TryGetInt32(out int number) ? number : 0;
            return Refused(ServerReason.Of(reply) ?? "", (RpcCode)code, reply);
        }
    }

    private static EtcdApiException Refused(string message, RpcCode code, EtcdReply reply)
    {
        bool isAboutLogin = MemberRefusal.IsAboutToken(message) || message.Contains("authentication failed", StringComparison.Ordinal);
        return new(message, reply.Status)
        {
            IsDenied = isAboutLogin || (HttpStatusCode)reply.Status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden,
            GatewayCode = code,
        };
    }
}
