using System.Text;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Tests.Etcd.Server.Import;

/// <summary>Writes files in upstream etcd's formats, for states that need a crash or a larger cluster.</summary>
/// <param name="isPadded">True: frames as in etcd 3. False: as in etcd 2.3.</param>
internal sealed class UpstreamFiles(string directory, bool isPadded)
{
    private uint _crc;
    private int _sequence;

    /// <summary>The segment that gets the next records.</summary>
    public string Segment { get; private set; } = "";

    /// <summary>The index of the last entry. A test lowers it to replace entries.</summary>
    public long Index { get; set; }

    public int Length => (int)new FileInfo(Segment).Length;

    /// <summary>A message. A value is a number, a text or bytes.</summary>
    public static byte[] Message(params (int Field, object Value)[] fields) =>
        [.. fields.SelectMany(field => field.Value switch
        {
            string text => Field(field.Field, Encoding.UTF8.GetBytes(text)),
            byte[] bytes => Field(field.Field, bytes),
            _ => [.. Number(field.Field << 3), .. Number(Convert.ToInt64(field.Value, null))],
        })];

    /// <summary>Begins the log of member 1 with three entries, which use two indexes of the store.</summary>
    public UpstreamFiles Begin(string version) =>
        BeginEmpty().Change(0, 1, """{"peerURLs":["http://m1"]}""").Entry(0, []).Request("PUT", "/0/version", version);

    public UpstreamFiles BeginEmpty() => Cut().Record(5, Message((1, 0), (2, 0)));

    public UpstreamFiles Cut()
    {
        string wal = Directory.CreateDirectory($"{directory}/member/wal").FullName;
        Segment = $"{wal}/{_sequence:x16}-{(_sequence == 0 ? 0 : Index + 1):x16}.wal";
        _sequence++;
        Record(4, []);
        return Record(1, Message((1, 1), (2, 7)));
    }

    public UpstreamFiles Request(string method, string path, string value = "", params (int, object)[] further) =>
        Entry(0, Message([(1, 99), (2, method), (3, path), (4, value), (5, 0), .. further]));

    public UpstreamFiles Change(int type, int member, string context = "") => Entry(1, Message((2, type), (3, member), (4, context)));

    public UpstreamFiles Entry(int type, byte[] data) => Record(2, Message((1, type), (2, 1), (3, ++Index), (4, data)));

    public UpstreamFiles Commit() => Record(3, Message((1, 1), (3, Index)));

    /// <summary>Writes a snapshot at the last entry, and returns its path.</summary>
    /// <param name="keys">The children of <c>/1</c>, as JSON.</param>
    public string Snapshot(int storeIndex, string keys)
    {
        const string Cluster = """{"version":{"Value":"2.3.0","Children":null}}""";
        string spaces = $$"""{"0":{"Children":{{Cluster}} },"1":{"Children":{{keys}} } }""";
        string json = $$"""{"Root":{"Children":{{spaces}} },"CurrentIndex":{{storeIndex}} }""";
        byte[] data = Message((1, json), (2, Message((2, Index), (3, 1))));
        string path = $"{Directory.CreateDirectory($"{directory}/member/snap").FullName}/{1:x16}-{Index:x16}.snap";
        File.WriteAllBytes(path, Message((1, Crc32C.Compute(0, data)), (2, data)));
        Record(5, Message((1, Index), (2, 1)));
        return path;
    }

    private UpstreamFiles Record(int type, byte[] data)
    {
        _crc = Crc32C.Compute(_crc, data);
        byte[] record = data.Length == 0 ? Message((1, type), (2, _crc)) : Message((1, type), (2, _crc), (3, data));
        int padding = isPadded ? -record.Length & 7 : 0;
        ulong length = (uint)record.Length | (padding == 0 ? 0 : (0x80UL | (uint)padding) << 56);
        File.AppendAllBytes(Segment, [.. BitConverter.GetBytes(length), .. record, .. new byte[padding]]);
        return this;
    }

    private static byte[] Field(int field, byte[] bytes) => [.. Number((field << 3) | 2), .. Number(bytes.Length), .. bytes];

    private static byte[] Number(long number) => (ulong)number < 0x80 ? [(byte)number] : [(byte)(number | 0x80), .. Number(number >>> 7)];
}
