using System.Globalization;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>A snapshot file of upstream etcd, which has the v2 store as JSON. README.md describes the format.</summary>
internal sealed class UpstreamSnapshot(UpstreamDeadlines deadlines)
{
    /// <summary>The import walks trees recursively. This depth fits on its stack, and is more than coreutil allows.</summary>
    public const int MaximumDepth = 1000;

    public LogPosition Position { get; private set; }

    public StoreView View { get; private set; } = StoreView.Empty;

    /// <summary>The values in which upstream etcd has replaced bytes that are not UTF-8, when it wrote the JSON.</summary>
    public int ReplacedValues { get; private set; }

    /// <summary>The newest snapshot of a directory, or an empty store if it has none.</summary>
    /// <exception cref="IOException">The snapshot is damaged.</exception>
    public static UpstreamSnapshot ReadNewest(string directory, UpstreamDeadlines deadlines)
    {
        var snapshot = new UpstreamSnapshot(deadlines);
        string? path = Directory.Exists(directory) ? SnapshotFile.Files(directory).FirstOrDefault() : null;
        if (path is null)
        {
            return snapshot;
        }

        try
        {
            snapshot.ReadFile(File.ReadAllBytes(path));
            return snapshot;
        }
        catch (Exception damage) when (damage is InvalidDataException or JsonException or InvalidOperationException or FormatException)
        {
            string reason = damage.Message.TrimEnd('.');
            throw new IOException($"{path} is damaged: {reason}. Without it, the import tries an older snapshot and the log", damage);
        }
    }

    private void ReadFile(byte[] bytes)
    {
        var file = ProtoMessage.Parse(bytes);
        if (file.Bytes(2).IsEmpty || Crc32C.Compute(0, file.Bytes(2).Span) != file.Number(1))
        {
            throw new InvalidDataException("its checksum does not match");
        }

        var snapshot = file.Message(2);
        var metadata = snapshot.Message(2);
        Position = new LogPosition(Term: metadata.Number(3), Index: metadata.Number(2));
        ReadStore(snapshot.Bytes(1).Span);
    }

    private void ReadStore(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = 2 * MaximumDepth });
        StoreNode? root = null;
        ulong index = 0;
        reader.Read();
        while (NextProperty(ref reader) is { } name)
        {
            switch (name)
            {
                case "Root":
                    root = ReadNode(ref reader);
                    break;
                case "CurrentIndex":
                    index = reader.GetUInt64();
                    break;
                default:
                    reader.Skip();
                    break;
            }
        }

        if (root is not { IsDirectory: true })
        {
            throw new InvalidDataException("it has no store");
        }

        var auth = root.Find(["2"]) is { } users ? StoreNode.Root.With(["2"], users) : StoreNode.Root;
        View = new StoreView(Keys: root.Find(["1"]) ?? StoreNode.Root, Cluster: root.Find(["0"]) ?? StoreNode.Root, auth, index);
    }

    private StoreNode ReadNode(ref Utf8JsonReader reader)
    {
        var node = new StoreNode();
        ChildMap? children = null;
        while (NextProperty(ref reader) is { } name)
        {
            switch (name)
            {
                case "CreatedIndex":
                    node = node with { CreatedIndex = reader.GetUInt64() };
                    break;
                case "ModifiedIndex":
                    node = node with { ModifiedIndex = reader.GetUInt64() };
                    break;
                case "ExpireTime":
                    node = node with { Deadline = ReadDeadline(ref reader) };
                    break;
                case "Value":
                    node = node with { Content = ReadValue(ref reader) };
                    break;
                case "Children" when reader.TokenType != JsonTokenType.Null:
                    children = ReadChildren(ref reader);
                    break;
                default:
                    reader.Skip();
                    break;
            }
        }

        return children is null ? node : node.Holding(children, node.ModifiedIndex);
    }

    private ChildMap ReadChildren(ref Utf8JsonReader reader)
    {
        var children = ChildMap.Empty;
        while (NextProperty(ref reader) is { } name)
        {
            children = children.With(name, ReadNode(ref reader));
        }

        return children;
    }

    /// <summary>Go writes an invalid byte as an escaped U+FFFD, and a real U+FFFD without an escape.</summary>
    private ByteText ReadValue(ref Utf8JsonReader reader)
    {
        string value = reader.GetString() ?? "";
        if (value.AsSpan().Count('\uFFFD') > reader.ValueSpan.Count("\uFFFD"u8))
        {
            ReplacedValues++;
        }

        return value;
    }

    /// <summary>A permanent key has the year 1. .NET reads seven digits of the fraction, and Go writes up to nine.</summary>
    private DateTimeOffset? ReadDeadline(ref Utf8JsonReader reader)
    {
        var date = reader.GetDateTimeOffset();
        if (date.Year == 1)
        {
            return null;
        }

        string fraction = string.Concat(reader.GetString()!.SkipWhile(next => next != '.').Skip(1).TakeWhile(char.IsAsciiDigit));
        long nanoseconds = long.Parse(fraction.PadRight(9, '0'), CultureInfo.InvariantCulture);
        return deadlines.Deadline((date.ToUnixTimeSeconds() * 1_000_000_000) + nanoseconds);
    }

    /// <summary>Moves to the value of the object's next property, and returns its name. Null at the end of the object.</summary>
    private static string? NextProperty(ref Utf8JsonReader reader)
    {
        if (!reader.Read() || reader.TokenType != JsonTokenType.PropertyName)
        {
            return null;
        }

        string? name = reader.GetString();
        reader.Read();
        return name;
    }
}
