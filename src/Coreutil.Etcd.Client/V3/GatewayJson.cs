using System.Buffers;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// The JSON of etcd's v3 gateway. Numbers of 64 bits are strings, and keys and values are base64. Fields with the value 0, false or "" are left out.
/// </summary>
internal static class GatewayJson
{
    public static string Write(Action<Utf8JsonWriter> fields)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            fields(writer);
            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    public static void WriteRange(Utf8JsonWriter writer, KeyRange range)
    {
        writer.WriteBase64String("key"u8, RawText.Encode(range.Start));
        if (range.End is { } end)
        {
            writer.WriteBase64String("range_end"u8, RawText.Encode(end));
        }
    }

    /// <summary>The gateway writes numbers of 64 bits as strings.</summary>
    public static void WriteNumber(Utf8JsonWriter writer, string name, long number) =>
        writer.WriteString(name, number.ToString(CultureInfo.InvariantCulture));

    public static TransactionResult ReadTransaction(JsonElement answer) => new(
        answer.TryGetProperty("succeeded"u8, out var held) && held.GetBoolean(),
        Number(answer.GetProperty("header"u8), "revision"),
        [.. Elements(answer, "responses").Select(response => ReadResult(response.EnumerateObject().First().Value))])
    {
        ClusterId = ClusterId(answer),
    };

    public static string ClusterId(JsonElement answer) => Text(answer.GetProperty("header"u8), "cluster_id");

    /// <summary>Removes the first line of a watch from the input. Returns null if it has not arrived whole.</summary>
    public static WatchMessage? TryTakeWatchMessage(ref ReadOnlySequence<byte> input)
    {
        if (input.PositionOf((byte)'\n') is not { } end)
        {
            return null;
        }

        using var line = JsonDocument.Parse(input.Slice(0, end));
        input = input.Slice(input.GetPosition(1, end));
        return Gateway.Understand(line.RootElement, ReadWatchMessage);
    }

    public static IEnumerable<JsonElement> Elements(JsonElement parent, string name) =>
        parent.TryGetProperty(name, out var array) && array.ValueKind == JsonValueKind.Array ? array.EnumerateArray() : Enumerable.Empty<JsonElement>();

    public static string Text(JsonElement parent, string name) => parent.TryGetProperty(name, out var text) ? text.GetString() ?? "" : "";

    public static ulong Number(JsonElement parent, string name) => ulong.TryParse(Text(parent, name), NumberStyles.None, CultureInfo.InvariantCulture, out ulong number) ? number : 0;

    public static ImmutableArray<string> Texts(JsonElement parent, string name) => [.. Elements(parent, name).Select(text => text.GetString() ?? "")];

    public static string Bytes(JsonElement parent, string name) => RawText.Decode(RawBytes(parent, name));

    private static WatchMessage ReadWatchMessage(JsonElement answer)
    {
        if (!answer.TryGetProperty("result"u8, out var result))
        {
            string reason = answer.TryGetProperty("error"u8, out var error) ? $": {error}" : "";
            throw new EtcdUnavailableException([$"etcd ended the watch{reason}"]);
        }

        bool isCanceled = result.TryGetProperty("canceled"u8, out var canceled) && canceled.GetBoolean();
        ImmutableArray<KeyEvent> events = [.. Elements(result, "events").Select(ReadEvent)];
        bool hasHeader = result.TryGetProperty("header"u8, out var header);
        return new(hasHeader ? Number(header, "revision") : 0, hasHeader ? ClusterId(result) : "", events)
        {
            CancelReason = isCanceled ? Text(result, "cancel_reason") : null,
            Compacted = Number(result, "compact_revision"),
        };
    }

    private static KeyEvent ReadEvent(JsonElement happened) => ReadKey(happened.GetProperty("kv"u8))
        .ToEvent(happened.TryGetProperty("prev_kv"u8, out var before) ? ReadKey(before) : null, Text(happened, "type") == "DELETE");

    private static OperationResult ReadResult(JsonElement result) => new(
        [.. Elements(result, "kvs").Concat(Elements(result, "prev_kvs")).Concat(result.TryGetProperty("prev_kv"u8, out var replaced) ? [replaced] : []).Select(ReadKey)],
        (long)Number(result, "deleted"),
        result.TryGetProperty("more"u8, out var more) && more.GetBoolean());

    private static StoredKey ReadKey(JsonElement key) => new(
        Bytes(key, "key"), new(RawBytes(key, "value")), Number(key, "create_revision"), Number(key, "mod_revision"), (long)Number(key, "lease"));

    private static byte[] RawBytes(JsonElement parent, string name) => parent.TryGetProperty(name, out var text) ? text.GetBytesFromBase64() : [];
}
