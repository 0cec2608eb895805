using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class WatchCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key>");
        var forever = new Option<bool>("--forever", "-f") { Description = "forever watch a key until CTRL+C" };
        var after = AfterOption();
        var recursive = new Option<bool>("--recursive", "-r") { Description = "returns all values for key and child keys" };
        var command = new Command("watch", "watch a key for changes") { words, forever, after, recursive };
        return session.OnWatchedKeys(command, (parsed, keys, cancel) =>
        {
            string key = EtcdctlSession.Key(parsed.GetRequiredValue(words));
            var request = new Request(key, parsed.GetValue(recursive), parsed.GetValue(forever), FirstIndex(parsed.GetValue(after)));
            return RunAsync(keys, session.Printer(parsed).DemandFormat(), request, cancel);
        });
    }

    public static Option<long> AfterOption() => new("--after-index") { Description = "watch after the given index", HelpName = "0" };

    /// <summary>
    /// Converts the index of --after-index. The API expects the first index to report, but the option contains the index before it. Zero means "from now on"
    /// for both.
    /// </summary>
    public static ulong FirstIndex(long after) => after <= 0 ? 0 : (ulong)after + 1;

    internal static async Task<int> RunAsync(IKeysApi keys, KeyPrinter printer, Request request, CancellationToken cancel)
    {
        var watch = keys.WatchSameStoreAsync(request.Key, request.IsRecursive, request.FirstIndex, keys.Replaced, cancel);
        await foreach (var (events, index) in watch)
        {
            foreach (var happened in events.Where(happened => !happened.Node.IsDirectory))
            {
                if (request.IsRecursive)
                {
                    printer.Context.Out.WriteLine($"[{happened.Action}] {happened.Node.Key}");
                }

                printer.Print(new(happened, index));
                if (!request.IsForever)
                {
                    return ExitCode.Success;
                }
            }
        }

        return ExitCode.Success;
    }

    internal sealed record Request(string Key, bool IsRecursive, bool IsForever, ulong FirstIndex);
}
