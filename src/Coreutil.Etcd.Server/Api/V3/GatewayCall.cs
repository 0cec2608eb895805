using System.Buffers;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>A call of the JSON gateway. Its body is a sequence of JSON values, with any content type.</summary>
/// <param name="isStream">Each message of the answer is a line with the field <c>result</c>.</param>
internal sealed class GatewayCall(HttpContext http, MessageLimits limits, bool isStream) : RpcCall(http, limits)
{
    /// <summary>Base64 takes four bytes for three, and each field has its name.</summary>
    private const int SizeFactor = 2;

    /// <summary>The state after the bytes of the present message that were read, so that no byte is examined twice.</summary>
    private JsonReaderState _state;
    private long _examined;

    /// <summary>A WebSocket has sent its headers before the call.</summary>
    private bool _hasWritten = http.Response.HasStarted;

    public override bool RequiresLeader => Http.Request.Headers["Grpc-Metadata-hasleader"] == "true";

    protected override void Write(IMessage message, int size) => Send(json =>
    {
        if (!isStream)
        {
            ProtoJsonWriter.Write(json, message);
            return;
        }

        json.WriteStartObject();
        json.WritePropertyName("result"u8);
        ProtoJsonWriter.Write(json, message);
        json.WriteEndObject();
    });

    public override void End(RpcError? error)
    {
        if (error is null)
        {
            return;
        }

        if (!_hasWritten)
        {
            Http.Response.StatusCode = error.HttpStatus;
        }

        Send(json =>
        {
            json.WriteStartObject();
            if (isStream)
            {
                json.WriteStartObject("error"u8);
                json.WriteNumber("grpc_code"u8, (int)error.Code);
                json.WriteNumber("http_code"u8, error.HttpStatus);
                json.WriteString("message"u8, error.Message);
                json.WriteEndObject();
            }
            else
            {
                json.WriteString("error"u8, error.Message);
                json.WriteNumber("code"u8, (int)error.Code);
                json.WriteString("message"u8, error.Message);
            }

            json.WriteEndObject();
        });
    }

    protected override IEnumerable<int> PrepareSteps(IMessage message, LazyLists? lists)
    {
        BeginAnswer(length: null);
        return WriteSteps(message, lists);
    }

    protected override long? FindEnd(ReadOnlySequence<byte> input, bool isLast)
    {
        var reader = new Utf8JsonReader(input.Slice(_examined), isFinalBlock: false, _state);
        try
        {
            while (reader.Read())
            {
                if (reader is { CurrentDepth: 0, TokenType: not (JsonTokenType.StartObject or JsonTokenType.StartArray) })
                {
                    long length = _examined + reader.BytesConsumed;
                    (_state, _examined) = (default, 0);
                    return length;
                }
            }
        }
        catch (JsonException malformed)
        {
            throw new RpcException(new(RpcCode.InvalidArgument, $"the request is no JSON: {malformed.Message}"));
        }

        if (input.Length > (long)Limits.MostBytes * SizeFactor)
        {
            throw new RpcException(V3Errors.RequestTooLarge);
        }

        (_state, _examined) = (reader.CurrentState, _examined + reader.BytesConsumed);
        bool hasBegun = reader.TokenType != JsonTokenType.None || _examined < input.Length;
        if (isLast && hasBegun)
        {
            throw new RpcException(new(RpcCode.InvalidArgument, "the request is no JSON: it ends inside a value"));
        }

        return isLast ? 0 : null;
    }

    protected override T Parse<T>(MessageParser<T> parser, ReadOnlySequence<byte> message)
    {
        using var document = JsonDocument.Parse(message);
        var parsed = WithoutMessage(parser);
        ProtoJsonReader.Merge(parsed, document.RootElement);
        return parsed;
    }

    /// <summary>An empty body is a message without fields.</summary>
    protected override T WithoutMessage<T>(MessageParser<T> parser) => parser.ParseFrom(ByteString.Empty);

    private IEnumerable<int> WriteSteps(IMessage message, LazyLists? lists)
    {
        Output.Write(isStream ? "{\"result\":"u8 : []);
        using var json = new Utf8JsonWriter(Output, EtcdJson.WriterOptions);
        foreach (int step in new JsonParts(json).Write(message, lists))
        {
            json.Flush();
            yield return step;
        }

        json.Flush();
        Output.Write(isStream ? "}\n"u8 : []);
    }

    private void BeginAnswer(long? length)
    {
        if (!_hasWritten)
        {
            (_hasWritten, Http.Response.ContentType) = (true, Reply.Json);
            Http.Response.ContentLength = length;
        }
    }

    private void Send(Action<Utf8JsonWriter> write)
    {
        byte[] json = EtcdJson.Write(write, endsLine: isStream);
        BeginAnswer(isStream ? null : json.Length);

        // Before the answer has begun, Kestrel has no buffer unless it is asked for a size.
        json.CopyTo(Output.GetSpan(json.Length));
        Output.Advance(json.Length);
    }
}
