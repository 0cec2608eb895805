using System.CommandLine;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class LsCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("[key]");
        var sort = new Option<bool>("--sort") { Description = "returns result in sorted order" };
        var recursive = new Option<bool>("--recursive", "-r") { Description = "returns all key names recursively for the given path" };
        var slash = new Option<bool>("-p") { Description = "append slash (/) to directories" };
        var quorum = new Option<bool>("--quorum", "-q") { Description = "require quorum for get request" };
        var command = new Command("ls", "retrieve a directory") { words, sort, recursive, slash, quorum };
        return session.OnKeys(command, async (parsed, keys, cancel) =>
        {
            bool isJson = session.IsStrictJson(parsed);
            var options = new GetOptions(parsed.GetValue(recursive), parsed.GetValue(sort), parsed.GetValue(quorum), NeedsTtl: isJson);
            var listed = await keys.GetAsync(parsed.GetRequiredValue(words).FirstOrDefault("/"), options, cancel);
            if (isJson)
            {
                session.Printer(parsed).Print(listed);
                return;
            }

            if (!listed.Node.IsDirectory)
            {
                session.Context.Out.WriteLine(listed.Node.Key);
            }

            Print(session.Context.Out, listed.Node, parsed.GetValue(slash));
        });
    }

    private static void Print(TextWriter output, KeyNode directory, bool hasSlash)
    {
        foreach (var node in directory.Nodes)
        {
            output.WriteLine(hasSlash && node.IsDirectory ? node.Key + "/" : node.Key);
            Print(output, node, hasSlash);
        }
    }
}
