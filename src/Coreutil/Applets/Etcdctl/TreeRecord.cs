using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// A line of a dumped tree, such as <c>{"key":"/a","value":"v","ttl":60}</c> or <c>{"key":"/d","dir":true}</c>. It is a key with its value, or a directory.
/// Directories have a line only if they are empty or have a TTL.
/// </summary>
internal sealed record TreeRecord(string Key, string? Value, TimeSpan? Ttl)
{
    private const string Base64 = "Base64";

    /// <summary>No dump has a longer TTL, because etcd counts a lifetime in nanoseconds.</summary>
    private const long MaxTtlSeconds = long.MaxValue / 1_000_000_000;

    public bool IsDirectory => Value is null;

    /// <summary>Returns the records of a tree, parents before their children.</summary>
    public static IEnumerable<TreeRecord> Of(KeyNode node)
    {
        TimeSpan? ttl = node.TtlSeconds == 0 ? null : TimeSpan.FromSeconds(Math.Max(1, node.TtlSeconds));
        if (!node.IsDirectory)
        {
            return [new TreeRecord(node.Key, node.Value ?? "", ttl)];
        }

        bool isRoot = node.Key.Length == 0 || node.Key == "/";
        ImmutableArray<TreeRecord> itself = !isRoot && (ttl is not null || node.Nodes.IsDefaultOrEmpty) ? [new TreeRecord(node.Key, null, ttl)] : [];
        return itself.Concat(node.Nodes.IsDefault ? [] : node.Nodes.SelectMany(Of));
    }

    public string ToJson() => Encoding.UTF8.GetString(EtcdJson.Write(writer =>
    {
        writer.WriteStartObject();
        WriteText(writer, "key", Key);
        if (Value is null)
        {
            writer.WriteBoolean("dir"u8, true);
        }
        else
        {
            WriteText(writer, "value", Value);
        }

        if (Ttl is { } left)
        {
            writer.WriteNumber("ttl"u8, (long)left.TotalSeconds);
        }

        writer.WriteEndObject();
    }));

    /// <exception cref="FormatException">The line is invalid. The message contains the line number and the reason.</exception>
    public static TreeRecord Parse(string line, long lineNumber)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            var record = document.RootElement;
            if (record.ValueKind != JsonValueKind.Object || ReadText(record, "key") is not { } key)
            {
                throw new FormatException($"line {lineNumber} has no key");
            }

            bool isDirectory = record.TryGetProperty("dir"u8, out var dir) && dir.ValueKind == JsonValueKind.True;
            string? value = ReadText(record, "value");
            if (isDirectory == value is not null)
            {
                throw new FormatException($"line {lineNumber} must have either a value or \"dir\":true");
            }

            long seconds = 0;
            if (record.TryGetProperty("ttl"u8, out var ttl) && !TryReadTtl(ttl, out seconds))
            {
                throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"line {lineNumber} has a ttl that is not a number of seconds"));
            }

            return new TreeRecord(key, value, seconds == 0 ? null : TimeSpan.FromSeconds(seconds));
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            throw new FormatException($"line {lineNumber} is no JSON: {malformed.Message}", malformed);
        }
    }

    private static bool TryReadTtl(JsonElement ttl, out long seconds)
    {
        seconds = 0;
        return ttl.ValueKind == JsonValueKind.Number && ttl.TryGetInt64(out seconds) && seconds is > 0 and <= MaxTtlSeconds;
    }

    /// <summary>Writes a text. JSON has only UTF-8, so other bytes are written as base64 in a field with another name.</summary>
    private static void WriteText(Utf8JsonWriter writer, string name, string text)
    {
        byte[] bytes = RawText.Encode(text);
        if (System.Text.Unicode.Utf8.IsValid(bytes))
        {
            writer.WriteString(name, text);
        }
        else
        {
            writer.WriteBase64String(name + Base64, bytes);
        }
    }

    private static string? ReadText(JsonElement record, string name) =>
        record.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String ? text.GetString()
        : record.TryGetProperty(name + Base64, out var bytes) && bytes.ValueKind == JsonValueKind.String ? RawText.Decode(bytes.GetBytesFromBase64())
        : null;
}
