using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>Messages as the JSON of etcd's v3 gateway.</summary>
internal static class GatewayJson
{
    public static string Write(IMessage message)
    {
        // Every fleetd looks for the gateway with this request, and need not load the schema for it.
        if (message is EmptyRequest)
        {
            return "{}";
        }

        return Encoding.UTF8.GetString(JsonWriting.Collect(writer => ProtoJsonWriter.Write(writer, message)));
    }

    /// <summary>Reads a plain answer, or a line of a stream, which wraps its message or its error.</summary>
    public static IMessage Read(JsonElement answer, MessageParser parser)
    {
        try
        {
            if (answer.TryGetProperty("error"u8, out var error))
            {
                throw new EtcdUnavailableException([$"etcd ended the stream: {error}"]);
            }

            var message = parser.ParseFrom(ByteString.Empty);
            ProtoJsonReader.Merge(message, answer.TryGetProperty("result"u8, out var wrapped) ? wrapped : answer);
            return message;
        }
        catch (Exception malformed) when (malformed is RpcException or InvalidOperationException)
        {
            throw GatewayFailure.NotTheGateway(malformed);
        }
    }
}
