using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Coreutil.Etcd.Api;

/// <summary>Reads and writes the JSON of the v2 API. The order of fields and the omitted fields are those of upstream etcd 2.3.</summary>
public static class EtcdJson
{
    /// <summary>Enough for the deepest key. Each directory takes two levels in JSON, and the server accepts keys of up to 255 components.</summary>
    private const int MaximumDepth = 1000;

    private static readonly JsonWriterOptions _options = new() { Encoder = GoJsonEncoder.Instance, SkipValidation = true, MaxDepth = MaximumDepth };
    private static readonly JsonReaderOptions _readerOptions = new() { MaxDepth = MaximumDepth };

    public static JsonWriterOptions WriterOptions => _options;

    // The writer would check other names for escapes at each use.
    private static readonly JsonEncodedText _key = JsonEncodedText.Encode("key"u8, GoJsonEncoder.Instance);
    private static readonly JsonEncodedText _value = JsonEncodedText.Encode("value"u8, GoJsonEncoder.Instance);
    private static readonly JsonEncodedText _modifiedIndex = JsonEncodedText.Encode("modifiedIndex"u8, GoJsonEncoder.Instance);
    private static readonly JsonEncodedText _createdIndex = JsonEncodedText.Encode("createdIndex"u8, GoJsonEncoder.Instance);

    public static byte[] WriteEvent(KeyEvent occurred)
    {
        using var output = new RentedBuffer();
        WriteEvent(output, occurred);
        return output.Written.ToArray();
    }

    /// <summary>Writes one event like the server, with a newline at the end.</summary>
    public static void WriteEvent(RentedBuffer output, KeyEvent occurred)
    {
        var writer = BeginEvent(output, occurred.Action);
        WriteNode(writer, occurred.Node);
        if (occurred.PrevNode is { } previous)
        {
            writer.WritePropertyName("prevNode"u8);
            WriteNode(writer, previous);
        }

        EndEvent(writer, output);
    }

    /// <summary>Writes an event up to its node. The caller continues with the returned writer.</summary>
    public static Utf8JsonWriter BeginEvent(RentedBuffer output, string action)
    {
        var writer = new Utf8JsonWriter(output, _options);
        writer.WriteStartObject();
        writer.WriteString("action"u8, action);
        writer.WritePropertyName("node"u8);
        return writer;
    }

    public static void EndEvent(Utf8JsonWriter writer, RentedBuffer output)
    {
        writer.WriteEndObject();
        writer.Dispose();
        output.Append(1)[0] = (byte)'\n';
    }

    /// <summary>Writes an error like the server, with a newline at the end.</summary>
    public static byte[] WriteError(EtcdError error) => Write(writer =>
    {
        writer.WriteStartObject();
        writer.WriteNumber("errorCode"u8, (int)error.Code);
        writer.WriteString("message"u8, error.Message);
        if (error.Cause.Length > 0)
        {
            writer.WriteString("cause"u8, error.Cause);
        }

        writer.WriteNumber("index"u8, error.Index);
        writer.WriteEndObject();
    }, endsLine: true);

    /// <summary>Writes one object of the API.</summary>
    public static byte[] WriteObject(Action<Utf8JsonWriter> writeFields, bool endsLine = false) =>
        Write(writer => writer.WriteObject(writeFields), endsLine);

    public static string FormatObject(Action<Utf8JsonWriter> writeFields) => Encoding.UTF8.GetString(WriteObject(writeFields));

    /// <summary>Writes any JSON of the API, with Go's escapes.</summary>
    public static byte[] Write(Action<Utf8JsonWriter> write, bool endsLine = false)
    {
        using var buffer = new RentedBuffer();
        using (var writer = new Utf8JsonWriter(buffer, _options))
        {
            write(writer);
        }

        if (endsLine)
        {
            buffer.Write("\n"u8);
        }

        return buffer.Written.ToArray();
    }

    /// <summary>Reads an event from a server. Throws JsonException if the JSON is no event.</summary>
    public static KeyEvent ReadEvent(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, _readerOptions);
        try
        {
            return EventReader.Read(ref reader);
        }
        catch (InvalidOperationException noText)
        {
            throw new JsonException("a text in the event is no Unicode", noText);
        }
    }

    /// <summary>Reads an error from a server. Null if the JSON is something else, for example a proxy's page or the answer of another API.</summary>
    public static EtcdError? ReadError(ReadOnlySpan<byte> json)
    {
        try
        {
            var reader = new Utf8JsonReader(json, _readerOptions);
            using var document = JsonDocument.ParseValue(ref reader);
            var root = document.RootElement;
            if (root.ValueKind != JsonValueKind.Object || !root.TryGetProperty("errorCode"u8, out var code) || code.ValueKind != JsonValueKind.Number || !code.TryGetInt32(out int number))
            {
                return null;
            }

            return new EtcdError((EtcdErrorCode)number, Text(root, "cause"u8), Number(root, "index"u8)) { MessageOverride = Text(root, "message"u8) };
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Writes the fields of a node that come before its children.</summary>
    public static void BeginNode(Utf8JsonWriter writer, KeyNode node, bool hasChildren)
    {
        WriteBeforeValue(writer, node);
        if (node.Content is { } content)
        {
            if (System.Text.Unicode.Utf8.IsValid(content.Span))
            {
                writer.WriteString(_value, content.Span);
            }
            else
            {
                writer.WriteString(_value, content.ToString());
            }
        }

        WriteAfterValue(writer, node, hasChildren);
    }

    internal static void WriteBeforeValue(Utf8JsonWriter writer, KeyNode node)
    {
        writer.WriteStartObject();
        if (node.Key.Length > 0)
        {
            writer.WriteString(_key, node.Key);
        }
    }

    internal static void WriteAfterValue(Utf8JsonWriter writer, KeyNode node, bool hasChildren)
    {
        if (node.IsDirectory)
        {
            writer.WriteBoolean("dir"u8, true);
        }

        if (node.Expiration is { } expiration)
        {
            writer.WriteString("expiration"u8, FormatTime(expiration));
        }

        if (node.TtlSeconds != 0)
        {
            writer.WriteNumber("ttl"u8, node.TtlSeconds);
        }

        if (hasChildren)
        {
            writer.WriteStartArray("nodes"u8);
        }
    }

    public static void EndNode(Utf8JsonWriter writer, KeyNode node, bool hasChildren)
    {
        if (hasChildren)
        {
            writer.WriteEndArray();
        }

        if (node.ModifiedIndex != 0)
        {
            writer.WriteNumber(_modifiedIndex, node.ModifiedIndex);
        }

        if (node.CreatedIndex != 0)
        {
            writer.WriteNumber(_createdIndex, node.CreatedIndex);
        }

        writer.WriteEndObject();
    }

    /// <summary>Formats a time like Go's RFC3339Nano: in UTC, and without trailing zeros in the fraction.</summary>
    public static string FormatTime(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'", CultureInfo.InvariantCulture);

    private static void WriteNode(Utf8JsonWriter writer, KeyNode node)
    {
        var children = node.Nodes.AsSpan();
        BeginNode(writer, node, hasChildren: !children.IsEmpty);
        foreach (var child in children)
        {
            WriteNode(writer, child);
        }

        EndNode(writer, node, hasChildren: !children.IsEmpty);
    }

    public static string Text(JsonElement parent, ReadOnlySpan<byte> name) =>
        parent.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String ? text.GetString() ?? "" : "";

    private static ulong Number(JsonElement parent, ReadOnlySpan<byte> name) =>
        parent.TryGetProperty(name, out var number) && number.ValueKind == JsonValueKind.Number && number.TryGetUInt64(out ulong value) ? value : 0;
}
