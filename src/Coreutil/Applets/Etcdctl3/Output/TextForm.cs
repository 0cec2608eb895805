using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>Keys and values in the simple form of the output.</summary>
internal sealed class TextForm(bool isHex)
{
    public static string Raw(ByteString bytes) => RawText.Decode(bytes.Span);

    public static string Quote(ByteString bytes) => GoText.ToUtf16(GoText.Quote(GoText.FromBytes(bytes.Span)));

    public static string Truth(bool value) => value ? "true" : "false";

    public static string Name(Enum value) => value.ToString().ToUpperInvariant();

    public static string Size(long bytes)
    {
        string[] units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
        int power = ($"{bytes}".Length - 1) / 3;
        double value = Math.Round(bytes / Math.Pow(1000, power), 1, MidpointRounding.AwayFromZero);
        return power > 0 && value < 10 ? $"{value:F1} {units[power]}" : $"{Math.Round(value)} {units[power]}";
    }

    public string Of(ByteString bytes) => isHex ? string.Concat(bytes.Select(part => $"\\x{part:x2}")) : Raw(bytes);

    public IEnumerable<string> Of(IMessage? message) => message switch
    {
        KeyValue key => [Of(key.Key), Of(key.Value)],
        RangeResponse range => range.Kvs.SelectMany(Of),
        PutResponse put => ["OK", .. Of(put.PrevKv)],
        DeleteRangeResponse delete => delete.PrevKvs.SelectMany(Of).Prepend($"{delete.Deleted}"),
        TxnResponse txn => txn.Responses.SelectMany(Of).Prepend(txn.Succeeded ? "SUCCESS" : "FAILURE"),
        ResponseOp part => ["", .. Of(part.ResponseRange), .. Of(part.ResponsePut), .. Of(part.ResponseDeleteRange)],
        WatchResponse watch => watch.Events.SelectMany(Of),
        Event change => [Name(change.Type), .. Of(change.PrevKv), .. Of(change.Kv)],
        _ => [],
    };
}
