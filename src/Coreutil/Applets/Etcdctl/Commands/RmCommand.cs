using System.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Implements rm and rmdir. rmdir is an rm of an empty directory or a key.</summary>
internal static class RmCommand
{
    private const string EmptyDirectory = "removes the key if it is an empty directory or a key-value pair";

    public static Command CreateRm(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key>");
        var directory = new Option<bool>("--dir") { Description = EmptyDirectory };
        var recursive = new Option<bool>("--recursive", "-r") { Description = "removes the key and all child keys(if it is a directory)" };
        var previousValue = new Option<string>("--with-value") { Description = "previous value" };
        var previousIndex = new Option<long>("--with-index") { Description = "previous index", HelpName = "0" };
        var command = new Command("rm", "remove a key or a directory") { words, directory, recursive, previousValue, previousIndex };
        return WithRemoval(session, command, words, parsed => new(
            parsed.GetValue(directory),
            parsed.GetValue(recursive),
            parsed.GetValue(previousValue) is { Length: > 0 } value ? value : null,
            unchecked((ulong)parsed.GetValue(previousIndex))));
    }

    public static Command CreateRmdir(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key>");
        return WithRemoval(session, new("rmdir", EmptyDirectory) { words }, words, _ => new(IsDirectory: true));
    }

    private static Command WithRemoval(
        EtcdctlSession session, Command command, Argument<string[]> words, Func<ParseResult, DeleteOptions> readOptions) =>
        session.OnKeys(command, async (parsed, keys, cancel) =>
        {
            var removed = await keys.DeleteAsync(EtcdctlSession.Key(parsed.GetRequiredValue(words)), readOptions(parsed), cancel);
            if (!removed.Node.IsDirectory || session.IsStrictJson(parsed))
            {
                session.Printer(parsed).Print(removed);
            }
        });
}
