using System.Collections;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Coreutil.Etcd.Rpc;

/// <summary>
/// Reads a message as etcd's gateway does. The library's parser can skip unknown fields only together with unknown names of enums, so a
/// misspelt target of a comparison would silently become another one.
/// </summary>
public static class ProtoJsonReader
{
    /// <summary>Some languages write 50 as 50.0 or 5e1. A fraction is still refused.</summary>
    private const NumberStyles WholeNumber = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    /// <exception cref="RpcException">A field has a wrong value.</exception>
    public static void Merge(IMessage message, JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Object)
        {
            throw new RpcException(new(RpcCode.InvalidArgument, $"a {message.Descriptor.Name} must be a JSON object"));
        }

        var fields = message.Descriptor.Fields.InFieldNumberOrder();
        foreach (var property in json.EnumerateObject())
        {
            var field = fields.FirstOrDefault(known => property.NameEquals(known.Name) || property.NameEquals(known.JsonName));
            if (field is not null && property.Value.ValueKind != JsonValueKind.Null)
            {
                Set(message, field, property.Value);
            }
        }
    }

    private static void Set(IMessage message, FieldDescriptor field, JsonElement json)
    {
        try
        {
            if (!field.IsRepeated)
            {
                field.Accessor.SetValue(message, Read(field, json));
                return;
            }

            var items = (IList)field.Accessor.GetValue(message);
            foreach (var item in json.EnumerateArray())
            {
                items.Add(Read(field, item));
            }
        }
        catch (Exception wrong) when (wrong is FormatException or OverflowException or InvalidOperationException)
        {
            string list = field.IsRepeated ? "a list, with each item " : "";
            throw new RpcException(new(RpcCode.InvalidArgument, $"the field {field.Name} must be {list}{Describe(field)}"));
        }
    }

    private static object Read(FieldDescriptor field, JsonElement json) => field.FieldType switch
    {
        FieldType.Message => ReadMessage(field, json),
        FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, ReadEnum(field.EnumType, json)),
        FieldType.Bytes => ReadBytes(TextOf(json)),
        FieldType.String => TextOf(json),
        FieldType.Bool => json.GetBoolean(),
        FieldType.Int64 => long.Parse(json.ToString(), WholeNumber, CultureInfo.InvariantCulture),
        FieldType.UInt64 => ulong.Parse(json.ToString(), WholeNumber, CultureInfo.InvariantCulture),
        FieldType.UInt32 => json.GetUInt32(),
        _ => throw new NotSupportedException($"the schema has no field of the type {field.FieldType}"),
    };

    private static IMessage ReadMessage(FieldDescriptor field, JsonElement json)
    {
        var inner = field.MessageType.Parser.ParseFrom(ByteString.Empty);
        Merge(inner, json);
        return inner;
    }

    private static int ReadEnum(EnumDescriptor type, JsonElement json)
    {
        var value = json.ValueKind == JsonValueKind.Number ? type.FindValueByNumber(json.GetInt32()) : type.FindValueByName(TextOf(json));
        return value?.Number ?? throw new FormatException();
    }

    /// <summary>Protobuf's JSON allows both alphabets of base64, with or without padding. base64(1) also breaks its lines.</summary>
    private static ByteString ReadBytes(string text)
    {
        string standard = text.ReplaceLineEndings("").Replace('-', '+').Replace('_', '/');
        return UnsafeByteOperations.UnsafeWrap(Convert.FromBase64String(standard.PadRight((standard.Length + 3) / 4 * 4, '=')));
    }

    private static string TextOf(JsonElement json) => json.GetString() ?? throw new FormatException();

    private static string Describe(FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message => "an object",
        FieldType.Enum => $"one of {string.Join(", ", field.EnumType.Values.Select(value => value.Name))}",
        FieldType.Bytes => "a string in base64",
        FieldType.String => "a string",
        FieldType.Bool => "true or false",
        _ => "a whole number",
    };
}
