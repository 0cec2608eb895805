using System.CommandLine;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>The commands put, get and del, which are also the lines of a transaction.</summary>
internal static class KeyCommands
{
    public static Verb CreatePut() => new("put", "KEY [VALUE]", "set a key, to standard input if the value is missing", PutAsync)
    {
        Flag.Text("lease", "the hexadecimal ID of the key's lease", "0"),
        Flag.Switch("prev-kv", "print the previous key and value"),
        Flag.Switch("ignore-value", "keep the value"),
        Flag.Switch("ignore-lease", "keep the lease"),
    };

    public static Verb CreateGet() => new("get", "KEY [END]", "print a key, or the keys from KEY to before END", GetAsync)
    {
        Prefix(),
        FromKey(),
        Flag.Number("rev", "read at this revision"),
        Flag.Number("limit", "print at most this many keys"),
        Flag.Text("consistency", "l asks a quorum, and s only one member", "l"),
        Flag.Text("sort-by", "KEY, VERSION, CREATE, MODIFY or VALUE"),
        Flag.Text("order", "ASCEND or DESCEND"),
        Flag.Switch("keys-only", "read no values"),
        Flag.Switch("count-only", "only count the keys, with -w fields"),
        Flag.Switch("print-value-only", "print no keys"),
        Flag.Number("min-create-rev", "leave out keys that were created earlier"),
        Flag.Number("max-create-rev", "leave out keys that were created later"),
        Flag.Number("min-mod-rev", "leave out keys that were last changed earlier"),
        Flag.Number("max-mod-rev", "leave out keys that were last changed later"),
    };

    public static Verb CreateDelete() => new("del", "KEY [END]", "delete a key, or the keys from KEY to before END", DeleteAsync)
    {
        Prefix(),
        FromKey(),
        Flag.Switch("prev-kv", "print the deleted keys and values"),
        Flag.Switch("range", ""),
    };

    public static Option Prefix() => Flag.Switch("prefix", "all keys that begin with KEY");

    public static Option FromKey() => Flag.Switch("from-key", "all keys from KEY on");

    /// <param name="input">The value if the words have none.</param>
    public static PutRequest PutOf(Given given, byte[] input)
    {
        bool hasValue = given.Words.Length > 1 || input.Length > 0;
        if (hasValue == given.IsOn("ignore-value"))
        {
            throw Failure.BadArguments(hasValue
                ? "put command needs only 1 argument when 'ignore-value' is set"
                : "put command needs 1 argument and input from stdin or 2 arguments");
        }

        return new()
        {
            Key = given.Bytes(0),
            Value = input.Length > 0 ? ByteString.CopyFrom(input) : given.Bytes(1),
            Lease = (long)Given.Id(given.Text("lease"), "lease"),
            PrevKv = given.IsOn("prev-kv"),
            IgnoreValue = !hasValue,
            IgnoreLease = given.IsOn("ignore-lease"),
        };
    }

    public static RangeRequest RangeOf(Given given)
    {
        var (key, end) = given.Range();
        return new()
        {
            Key = key,
            RangeEnd = end,
            Revision = given.Number("rev"),
            Limit = given.Number("limit"),
            Serializable = Choose(given.Text("consistency"), "consistency", ["L", "S"]) == 1,
            SortTarget = (SortTarget)Choose(given.Text("sort-by"), "sort target", ["KEY", "VERSION", "CREATE", "MODIFY", "VALUE"]),
            SortOrder = (SortOrder)Choose(given.Text("order"), "sort order", ["", "ASCEND", "DESCEND"]),
            KeysOnly = given.IsOn("keys-only"),
            CountOnly = given.IsOn("count-only"),
            MinCreateRevision = given.Number("min-create-rev"),
            MaxCreateRevision = given.Number("max-create-rev"),
            MinModRevision = given.Number("min-mod-rev"),
            MaxModRevision = given.Number("max-mod-rev"),
        };
    }

    public static DeleteRangeRequest DeleteOf(Given given)
    {
        var (key, end) = given.Range();
        return new() { Key = key, RangeEnd = end, PrevKv = given.IsOn("prev-kv") };
    }

    /// <summary>Returns the place of the word among the choices, which is its number in the protocol.</summary>
    private static int Choose(string word, string what, string[] choices)
    {
        int place = word.Length == 0 ? 0 : Array.IndexOf(choices, word.ToUpperInvariant());
        return place >= 0 ? place : throw new Failure($"bad {what} {word}", Failure.BadFeature);
    }

    private static async Task PutAsync(Call call)
    {
        bool needsInput = call.Words.Length == 1 && !call.Given.IsOn("ignore-value");
        var request = PutOf(call.Given, needsInput ? await call.ReadInputAsync() : []);
        await call.ShowAsync("KV/Put", request, PutResponse.Parser, call.Text.Of);
    }

    private static Task GetAsync(Call call)
    {
        var request = RangeOf(call.Given);
        bool hasOnlyValues = call.Given.IsOn("print-value-only");
        if (request.CountOnly && call.Printer.Form != "fields")
        {
            throw Failure.BadArguments("--count-only is only for `--write-out=fields`");
        }

        if (hasOnlyValues && !call.Printer.IsSimple)
        {
            throw Failure.BadArguments("print-value-only is only for `--write-out=simple`");
        }

        return call.ShowAsync("KV/Range", request, RangeResponse.Parser, found =>
            hasOnlyValues ? found.Kvs.Select(key => call.Text.Of(key.Value)) : call.Text.Of(found));
    }

    private static Task DeleteAsync(Call call) =>
        call.ShowAsync("KV/DeleteRange", DeleteOf(call.Given), DeleteRangeResponse.Parser, call.Text.Of);
}
