using System.Collections;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Coreutil.Etcd.Rpc;

/// <summary>
/// Writes a message as etcd's gateway does. The library's formatter puts spaces around each token, and scripts search for text such as
/// <c>"value":"</c>.
/// </summary>
public static class ProtoJsonWriter
{
    public static void Write(Utf8JsonWriter json, IMessage message)
    {
        json.WriteStartObject();
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            object? value = field.Accessor.GetValue(message);
            bool isSet = field.HasPresence ? field.Accessor.HasValue(message) : !IsDefault(value);
            if (isSet)
            {
                json.WritePropertyName(field.Name);
                WriteValue(json, field, value);
            }
        }

        json.WriteEndObject();
    }

    public static bool IsDefault(object? value) => value switch
    {
        null or false or 0L or 0UL or 0U or "" or ByteString { IsEmpty: true } or IList { Count: 0 } => true,
        Enum named => NumberOf(named) == 0,
        _ => false,
    };

    public static int NumberOf(Enum named) => Convert.ToInt32(named, CultureInfo.InvariantCulture);

    internal static void WriteValue(Utf8JsonWriter json, FieldDescriptor field, object? value)
    {
        switch (value)
        {
            case IMessage inner:
                Write(json, inner);
                break;
            case ByteString bytes:
                json.WriteBase64StringValue(bytes.Span);
                break;
            case IList items:
                json.WriteStartArray();
                foreach (object? item in items)
                {
                    WriteValue(json, field, item);
                }

                json.WriteEndArray();
                break;
            case Enum named:
                json.WriteStringValue(field.EnumType.FindValueByNumber(NumberOf(named)).Name);
                break;
            case bool truth:
                json.WriteBooleanValue(truth);
                break;
            case uint small:
                json.WriteNumberValue(small);
                break;
            default:
                // A number of 64 bits is a string too, because JavaScript would round it.
                json.WriteStringValue(Convert.ToString(value, CultureInfo.InvariantCulture));
                break;
        }
    }
}
