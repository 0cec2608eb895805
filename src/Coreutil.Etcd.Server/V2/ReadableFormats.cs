using System.Text.Json;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// The formats that a member reads. It announces them in its attributes, so all members know them, also while it is down.
/// </summary>
internal sealed record ReadableFormats(FormatRange Command, FormatRange Snapshot, FormatRange Wire)
{
    private const string Name = "formats";

    /// <summary>
    /// The formats of a member that has announced none. It has never started, or its stored attributes are from before the
    /// announcements.
    /// </summary>
    public static ReadableFormats Unannounced { get; } = new(Command: new(3, 3), Snapshot: new(2, 2), Wire: new(1, 1));

    /// <summary>Null if the attributes have no announcement.</summary>
    public static ReadableFormats? Read(JsonElement attributes)
    {
        if (!attributes.TryGetProperty(Name, out var formats))
        {
            return null;
        }

        return new ReadableFormats(ReadRange(formats, "command"), ReadRange(formats, "snapshot"), ReadRange(formats, "wire"));
    }

    /// <summary>Writes the formats as a property of the present object.</summary>
    public void WriteTo(Utf8JsonWriter writer)
    {
        writer.WriteStartObject(Name);
        WriteRange(writer, "command", Command);
        WriteRange(writer, "snapshot", Snapshot);
        WriteRange(writer, "wire", Wire);
        writer.WriteEndObject();
    }

    private static FormatRange ReadRange(JsonElement formats, string kind)
    {
        var range = formats.GetProperty(kind);
        return new FormatRange(range.GetProperty("oldest").GetInt32(), range.GetProperty("newest").GetInt32());
    }

    private static void WriteRange(Utf8JsonWriter writer, string kind, FormatRange range)
    {
        writer.WriteStartObject(kind);
        writer.WriteNumber("oldest"u8, range.Oldest);
        writer.WriteNumber("newest"u8, range.Newest);
        writer.WriteEndObject();
    }
}
