using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Coreutil.Etcd.Rpc;

/// <summary>Writes a large message as <see cref="ProtoJsonWriter"/> does, but in steps.</summary>
public sealed class JsonParts(Utf8JsonWriter json)
{
    /// <summary>Yields the approximate size of each step as protobuf.</summary>
    /// <param name="lists">Null if the message has none.</param>
    public IEnumerable<int> Write(IMessage message, LazyLists? lists)
    {
        json.WriteStartObject();
        foreach (var (field, values, inner) in MessageParts.FieldsOf(message, lists))
        {
            bool hasBegun = false;
            foreach (object value in values)
            {
                if (!hasBegun)
                {
                    hasBegun = true;
                    Begin(field);
                }

                foreach (int step in WriteValue(field, value, inner))
                {
                    yield return step;
                }
            }

            if (hasBegun && field.IsRepeated)
            {
                json.WriteEndArray();
            }
        }

        json.WriteEndObject();
    }

    private void Begin(FieldDescriptor field)
    {
        json.WritePropertyName(field.Name);
        if (field.IsRepeated)
        {
            json.WriteStartArray();
        }
    }

    private IEnumerable<int> WriteValue(FieldDescriptor field, object value, LazyLists? lists)
    {
        if (value is ByteString bytes)
        {
            return Write(bytes);
        }

        int size = (value as IMessage)?.CalculateSize() ?? 0;
        if (value is IMessage message && (lists is not null || size > MessageParts.StepBytes))
        {
            return Write(message, lists);
        }

        ProtoJsonWriter.WriteValue(json, field, value);
        return [size];
    }

    private IEnumerable<int> Write(ByteString bytes)
    {
        foreach (var piece in MessageParts.PiecesOf(bytes))
        {
            json.WriteBase64StringSegment(piece.Span, isFinalSegment: false);
            yield return piece.Length;
        }

        json.WriteBase64StringSegment([], isFinalSegment: true);
    }
}
