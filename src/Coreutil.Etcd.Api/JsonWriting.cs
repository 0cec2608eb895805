using System.Buffers;
using System.Text.Json;

namespace Coreutil.Etcd.Api;

public static class JsonWriting
{
    public static ReadOnlySpan<byte> Collect(Action<Utf8JsonWriter> write, JsonWriterOptions options = default)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(buffer, options);
        write(writer);
        writer.Flush();
        return buffer.WrittenSpan;
    }

    public static ReadOnlySpan<byte> CollectObject(Action<Utf8JsonWriter> writeFields, JsonWriterOptions options = default) =>
        Collect(writer => writer.WriteObject(writeFields), options);

    public static void WriteObject(this Utf8JsonWriter writer, Action<Utf8JsonWriter> writeFields)
    {
        writer.WriteStartObject();
        writeFields(writer);
        writer.WriteEndObject();
    }

    public static void WriteIfPresent(this Utf8JsonWriter writer, string name, string? text)
    {
        if (text is not null)
        {
            writer.WriteString(name, text);
        }
    }

    /// <summary>Leaves out an empty text, like Go's <c>omitempty</c>.</summary>
    public static void WriteIfNotEmpty(this Utf8JsonWriter writer, string name, string? text) =>
        writer.WriteIfPresent(name, text is "" ? null : text);

    public static void WriteIfTrue(this Utf8JsonWriter writer, string name, bool value)
    {
        if (value)
        {
            writer.WriteBoolean(name, true);
        }
    }

    public static void WriteStrings(this Utf8JsonWriter writer, string name, IEnumerable<string> texts) =>
        writer.WriteArray(name, texts, writer.WriteStringValue);

    public static void WritePairs(this Utf8JsonWriter writer, string name, IReadOnlyDictionary<string, string> pairs)
    {
        writer.WriteStartObject(name);
        foreach (var (key, value) in pairs)
        {
            writer.WriteString(key, value);
        }

        writer.WriteEndObject();
    }

    /// <summary>Writes an array with one object for each item.</summary>
    public static void WriteObjects<T>(this Utf8JsonWriter writer, string name, IEnumerable<T> items, Action<T> writeFields) =>
        writer.WriteArray(name, items, item => writer.WriteObject(_ => writeFields(item)));

    public static void WriteArray<T>(this Utf8JsonWriter writer, string name, IEnumerable<T> items, Action<T> writeItem)
    {
        writer.WriteStartArray(name);
        foreach (var item in items)
        {
            writeItem(item);
        }

        writer.WriteEndArray();
    }
}
