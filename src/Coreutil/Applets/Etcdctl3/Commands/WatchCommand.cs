using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class WatchCommand
{
    public static Verb Create() => new("watch", "[KEY] [END] [--] [COMMAND...]", "print changes, and run a command for each", RunAsync)
    {
        KeyCommands.Prefix(),
        Flag.Number("rev", "begin with this revision"),
        Flag.Switch("prev-kv", "also print the previous key and value"),
        Flag.Switch("progress-notify", "print the revision from time to time while nothing changes"),
        Flag.Switch("interactive", "", "false", "-i"),
    };

    private static async Task RunAsync(Call call)
    {
        if (call.Given.IsOn("interactive"))
        {
            throw new Failure("coreutil has no interactive watch: run one watch for each range", Failure.BadFeature);
        }

        var request = RangeOf(call).ToWatch(call.Given.Number("rev"));
        request.PrevKv = call.Given.IsOn("prev-kv");
        request.ProgressNotify = call.Given.IsOn("progress-notify");
        await RpcWatch.RunAsync(await call.ClientAsync(), request, message => ShowAsync(call, message), call.Cancel);
        throw new Failure("watch is canceled by the server", Failure.Canceled);
    }

    private static ByteRange RangeOf(Call call)
    {
        var words = call.Words[..call.Given.WordsBeforeDashes];
        if (words.IsEmpty && call.Context.Variable("ETCDCTL_WATCH_KEY") is { } key)
        {
            words = call.Context.Variable("ETCDCTL_WATCH_RANGE_END") is { } end ? [key, end] : [key];
        }

        return words.Length is 1 or 2
            ? (call.Given with { Words = words }).Range()
            : throw Failure.BadArguments("watch takes KEY [END], and a command only after --");
    }

    private static async Task<bool> ShowAsync(Call call, WatchResponse message)
    {
        if (message.Canceled)
        {
            string reason = message.CompactRevision != 0 ? "etcdserver: mvcc: required revision has been compacted" : message.CancelReason;
            await call.Context.Error.WriteLineAsync($"watch was canceled ({reason})");
        }
        else if (message.Events.Count == 0)
        {
            call.Printer.Say($"progress notify: {message.Header.Revision}");
        }

        call.Print(message, call.Text.Of(message));
        var program = call.Words[call.Given.WordsBeforeDashes..];
        foreach (var change in program.IsEmpty ? [] : message.Events)
        {
            var variables = new Dictionary<string, string>
            {
                ["ETCD_WATCH_REVISION"] = $"{message.Header.Revision}",
                ["ETCD_WATCH_EVENT_TYPE"] = GoQuote.Quote(TextForm.Name(change.Type)),
                ["ETCD_WATCH_KEY"] = TextForm.Quote(change.Kv.Key),
                ["ETCD_WATCH_VALUE"] = TextForm.Quote(change.Kv.Value),
            };
            await ChildProgram.RunAsync(program, variables, call.Cancel);
        }

        return true;
    }
}
