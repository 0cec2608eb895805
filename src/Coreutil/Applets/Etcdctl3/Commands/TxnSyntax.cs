using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.Compare.Types;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>Reads the lines of a transaction.</summary>
internal static class TxnSyntax
{
    /// <summary>Reads a line such as <c>mod("key") > "5"</c>.</summary>
    public static Compare ReadComparison(string line)
    {
        var invalid = new Failure($"malformed comparison: {line}; write it like value(\"key\") = \"text\"", Failure.InvalidInput);
        if (line.Split('(', 2) is not [var target, var rest] || Split(rest) is not [var key, ")", var sign, var value])
        {
            throw invalid;
        }

        Compare compare = target switch
        {
            "val" or "value" => new() { Target = CompareTarget.Value, Value = ByteString.CopyFrom(RawText.Encode(value)) },
            "ver" or "version" => new() { Target = CompareTarget.Version, Version = Number() },
            "c" or "create" => new() { Target = CompareTarget.Create, CreateRevision = Number() },
            "m" or "mod" => new() { Target = CompareTarget.Mod, ModRevision = Number() },
            "lease" => new() { Target = CompareTarget.Lease, Lease = (long)Given.Id(value, "lease") },
            _ => throw invalid,
        };
        compare.Key = ByteString.CopyFrom(RawText.Encode(key));
        compare.Result = sign switch
        {
            "=" => CompareResult.Equal,
            "!=" => CompareResult.NotEqual,
            "<" => CompareResult.Less,
            ">" => CompareResult.Greater,
            _ => throw invalid,
        };
        return compare;

        long Number() => long.TryParse(value, CultureInfo.InvariantCulture, out long number) ? number : throw invalid;
    }

    public static RequestOp ReadOperation(string line)
    {
        var commands = new Command("txn") { KeyCommands.CreatePut(), KeyCommands.CreateGet(), KeyCommands.CreateDelete() };
        var (given, stop) = Etcdctl3Style.Parse(commands, [.. Split(line)]);
        if (stop is not null || given.Path[^1] is not Verb verb)
        {
            string reason = (stop as GoFlagResult.Refused)?.Message ?? "use put, get or del";
            throw new Failure($"invalid txn request: {line}; {reason}", Failure.InvalidInput);
        }

        verb.CheckCount(given.Words.Length);
        return verb.Name switch
        {
            "put" => new() { RequestPut = KeyCommands.PutOf(given, input: []) },
            "get" => new() { RequestRange = KeyCommands.RangeOf(given) },
            _ => new() { RequestDeleteRange = KeyCommands.DeleteOf(given) },
        };
    }

    /// <summary>A word in double quotes has the escapes of Go, and one in single quotes has none.</summary>
    private static List<string> Split(string line)
    {
        var words = new List<string>();
        for (var rest = line.AsSpan().TrimStart(); !rest.IsEmpty; rest = rest.TrimStart())
        {
            int length = LengthOfWord(rest);
            string? word = length > rest.Length ? null : Unquote(rest[..length].ToString());
            words.Add(word ?? throw new Failure($"an open quote or a wrong escape in: {line}", Failure.InvalidInput));
            rest = rest[length..];
        }

        return words;
    }

    /// <summary>It is more than the text has if a quote stays open.</summary>
    private static int LengthOfWord(ReadOnlySpan<char> text)
    {
        char quote = text[0];
        if (quote is not ('"' or '\''))
        {
            int blank = text.IndexOfAny(' ', '\t');
            return blank < 0 ? text.Length : blank;
        }

        int end = 1;
        while (end < text.Length && text[end] != quote)
        {
            end += quote == '"' && text[end] == '\\' ? 2 : 1;
        }

        return end + 1;
    }

    private static string? Unquote(string word) => word[0] switch
    {
        '"' => GoUnquote.Text(GoText.FromBytes(RawText.Encode(word))) is { } bytes ? RawText.Decode(GoText.ToBytes(bytes)) : null,
        '\'' => word[1..^1],
        _ => word,
    };
}
