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

    public static void WriteStrings(this Utf8JsonWriter writer, string name, IEnumerable<string> texts) =>
        writer.WriteArray(name, texts, writer.WriteStringValue);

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
