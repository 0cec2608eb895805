using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// A line of a dumped tree, such as <c>{"key":"/a","value":"v","ttl":60}</c> or <c>{"key":"/d","dir":true}</c>. It is a key with its value, or a directory.
/// Directories have a line only if they are empty or have a TTL.
/// </summary>
internal sealed record TreeRecord(string Key, string? Value, TimeSpan? Ttl) : DumpLine
{
    private const string Base64 = "Base64";

    /// <summary>No dump has a longer TTL, because etcd counts a lifetime in nanoseconds.</summary>
    private const long MaxTtlSeconds = long.MaxValue / 1_000_000_000;

    private static readonly string[] _fields = ["key", "key" + Base64, "value", "value" + Base64, "dir", "ttl", "expiration"];

    public bool IsDirectory => Value is null;

    /// <summary>The first field of the line that means nothing, such as a misspelt "ttl".</summary>
    public string? UnknownField { get; init; }

    /// <summary>The deadline by the clock of the source. A dump in format 1 lacks it.</summary>
    public DateTimeOffset? Expiration { get; init; }

    /// <summary>The TTL for a write at this time. It is never longer than at the dump, even if this machine's clock is behind.</summary>
    public TimeSpan? TtlAt(DateTimeOffset now)
    {
        if (Ttl is not { } dumped || Expiration is not { } deadline)
        {
            return Ttl;
        }

        return TimeSpan.FromSeconds(Math.Clamp(Math.Ceiling((deadline - now).TotalSeconds), 1, dumped.TotalSeconds));
    }

    /// <summary>Returns the records of a tree, parents before their children.</summary>
    public static IEnumerable<TreeRecord> Of(KeyNode node)
    {
        // A key that is about to be removed has a deadline, but no seconds left.
        TimeSpan? ttl = node is { TtlSeconds: 0, Expiration: null } ? null : TimeSpan.FromSeconds(Math.Max(1, node.TtlSeconds));
        if (!node.IsDirectory)
        {
            return [new TreeRecord(node.Key, node.Value ?? "", ttl) { Expiration = node.Expiration }];
        }

        bool isRoot = node.Key.Length == 0 || node.Key == "/";
        bool hasLine = !isRoot && (ttl is not null || node.Nodes.IsDefaultOrEmpty);
        ImmutableArray<TreeRecord> itself = hasLine ? [new TreeRecord(node.Key, null, ttl) { Expiration = node.Expiration }] : [];
        return itself.Concat(node.Nodes.IsDefault ? [] : node.Nodes.SelectMany(Of));
    }

    public override string ToJson() => EtcdJson.FormatObject(writer =>
    {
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

        if (Expiration is { } deadline)
        {
            writer.WriteString("expiration"u8, deadline.UtcDateTime);
        }
    });

    /// <exception cref="FormatException">The line is invalid. The message contains the line number and the reason.</exception>
    public static DumpLine ParseLine(string line, long lineNumber)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            var record = document.RootElement;
            if (record.ValueKind == JsonValueKind.Object && DumpMark.Read(record, lineNumber) is { } mark)
            {
                return mark;
            }

            if (record.ValueKind != JsonValueKind.Object || ReadText(record, "key") is not { } key)
            {
                throw new FormatException($"line {lineNumber} has no key");
            }

            bool isDirectory = record.TryGetProperty("dir"u8, out var dir) && dir.ValueKind == JsonValueKind.True;
            string? value = ReadText(record, "value");
            if (isDirectory == value is not null)
            {
                throw new FormatException($"line {lineNumber} must have either a value or \"dir\":true, and a value is a text in quotes");
            }

            long seconds = 0;
            if (record.TryGetProperty("ttl"u8, out var ttl) && !TryReadTtl(ttl, out seconds))
            {
                throw new FormatException($"line {lineNumber} has a ttl that is not a number of seconds above 0");
            }

            var expiration = ReadExpiration(record, hasTtl: seconds > 0, lineNumber);
            return new TreeRecord(key, value, seconds == 0 ? null : TimeSpan.FromSeconds(seconds))
            {
                Expiration = expiration,
                UnknownField = record.EnumerateObject().Select(field => field.Name).FirstOrDefault(name => !_fields.Contains(name)),
            };
        }
        catch (JsonException malformed)
        {
            string place = $"byte {malformed.BytePositionInLine + 1}";
            throw new FormatException($"line {lineNumber} is no JSON: it is cut off, or has a mistake at {place}", malformed);
        }
        catch (InvalidOperationException malformed)
        {
            throw new FormatException($"line {lineNumber} is no JSON: {malformed.Message}", malformed);
        }
    }

    private static DateTimeOffset? ReadExpiration(JsonElement record, bool hasTtl, long lineNumber)
    {
        if (!record.TryGetProperty("expiration"u8, out var text))
        {
            return null;
        }

        return hasTtl && text.ValueKind == JsonValueKind.String && text.TryGetDateTimeOffset(out var deadline)
            ? deadline
            : throw new FormatException($"line {lineNumber} has an expiration that is no date, or has no ttl beside it");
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
