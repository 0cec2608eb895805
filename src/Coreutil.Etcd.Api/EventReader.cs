using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;

namespace Coreutil.Etcd.Api;

/// <summary>Reads the JSON of an event in one pass. It ignores unknown fields, and fields of the wrong type.</summary>
internal static class EventReader
{
    /// <exception cref="JsonException">The JSON is no event.</exception>
    public static KeyEvent Read(ref Utf8JsonReader json)
    {
        (string? action, KeyNode? node, KeyNode? previous) = (null, null, null);
        bool isObject = json.Read() && json.TokenType == JsonTokenType.StartObject;
        while (isObject && TryReadField(ref json, out var name))
        {
            switch (json.TokenType)
            {
                case JsonTokenType.String when name.SequenceEqual("action"u8):
                    action = json.GetString();
                    break;
                case JsonTokenType.StartObject when name.SequenceEqual("node"u8):
                    node = ReadNode(ref json);
                    break;
                case JsonTokenType.StartObject when name.SequenceEqual("prevNode"u8):
                    previous = ReadNode(ref json);
                    break;
                default:
                    json.Skip();
                    break;
            }
        }

        return action is null || node is null ? throw new JsonException("not an event of the v2 API: it has no action and node") : new KeyEvent(action, node, previous);
    }

    private static KeyNode ReadNode(ref Utf8JsonReader json)
    {
        (string key, ByteText? content, bool isDirectory, DateTimeOffset? expiration) = ("", default(ByteText?), false, null);
        (long ttl, ulong modified, ulong created, ImmutableArray<KeyNode> nodes) = (0, 0, 0, []);
        while (TryReadField(ref json, out var name))
        {
            switch (json.TokenType)
            {
                case JsonTokenType.String when name.SequenceEqual("key"u8):
                    key = json.GetString()!;
                    break;
                case JsonTokenType.String when name.SequenceEqual("value"u8):
                    content = ReadBytes(ref json);
                    break;
                case JsonTokenType.True when name.SequenceEqual("dir"u8):
                    isDirectory = true;
                    break;
                case JsonTokenType.String when name.SequenceEqual("expiration"u8):
                    expiration = DateTimeOffset.TryParse(json.GetString(), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time) ? time : null;
                    break;
                case JsonTokenType.Number when name.SequenceEqual("ttl"u8):
                    json.TryGetInt64(out ttl);
                    break;
                case JsonTokenType.StartArray when name.SequenceEqual("nodes"u8):
                    nodes = ReadNodes(ref json);
                    break;
                case JsonTokenType.Number when name.SequenceEqual("modifiedIndex"u8):
                    json.TryGetUInt64(out modified);
                    break;
                case JsonTokenType.Number when name.SequenceEqual("createdIndex"u8):
                    json.TryGetUInt64(out created);
                    break;
                default:
                    json.Skip();
                    break;
            }
        }

        return new KeyNode
        {
            Key = key,
            Content = content,
            IsDirectory = isDirectory,
            Expiration = expiration,
            TtlSeconds = ttl,
            Nodes = nodes,
            ModifiedIndex = modified,
            CreatedIndex = created,
        };
    }

    private static ImmutableArray<KeyNode> ReadNodes(ref Utf8JsonReader json)
    {
        var nodes = ImmutableArray.CreateBuilder<KeyNode>();
        while (json.Read() && json.TokenType != JsonTokenType.EndArray)
        {
            if (json.TokenType == JsonTokenType.StartObject)
            {
                nodes.Add(ReadNode(ref json));
            }
            else
            {
                json.Skip();
            }
        }

        return nodes.DrainToImmutable();
    }

    /// <summary>Moves to the value of an object's next field. False at the end of the object.</summary>
    private static bool TryReadField(scoped ref Utf8JsonReader json, out ReadOnlySpan<byte> name)
    {
        bool isField = json.Read() && json.TokenType == JsonTokenType.PropertyName;
        name = json.ValueSpan;
        return isField && json.Read();
    }

    private static ByteText ReadBytes(ref Utf8JsonReader json)
    {
        byte[] bytes = new byte[json.ValueSpan.Length];
        Array.Resize(ref bytes, json.CopyString(bytes));
        return new ByteText(bytes);
    }
}
