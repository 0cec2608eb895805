using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Writes whole trees to stdout, one key per line, as input for <c>load</c>. This command is an addition of coreutil.</summary>
internal static class DumpCommand
{
    public const string NoUsers = "A dump has no users and roles: create them in the target, and run etcdctl auth enable there";

    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("[key...]");
        var command = new Command("dump", "write a tree to stdout as JSON lines, with what is left of TTLs; hidden keys are dumped where they are named") { words };
        command.Options.Add(new Option<bool>("--checked") { Description = "ignored, because each dump has deadlines and an end mark" });
        command.Hidden = true;
        command.SetAction((parsed, cancel) => session.OnTreeAsync(
            parsed, (client, unlimited) => RunAsync(client, session.Context, parsed.GetRequiredValue(words), unlimited), cancel));
        return command;
    }

    /// <summary>Returns the number of records.</summary>
    internal static async Task<long> WriteAsync(
        IKeysApi keys, TextWriter output, string[] roots, ProgressLine? progress, CancellationToken cancel, DumpGaps? gaps = null)
    {
        long count = 0;
        foreach (string root in roots)
        {
            var reading = keys.GetAsync(root, new GetOptions(IsRecursive: true, IsSorted: true, NeedsTtl: true), cancel);

            // The progress ends before the output begins, because a pager may show the output.
            using (progress?.Begin(() => $"Reading {root}"))
            {
                await reading;
            }

            foreach (var record in TreeRecord.Of((await reading).Node))
            {
                await output.WriteLineAsync(record.ToJson().AsMemory(), cancel);
                gaps?.Note(record);
                count++;
            }
        }

        return count;
    }

    private static async Task<int> RunAsync(EtcdctlClient client, AppletContext context, string[] named, CancellationToken cancel)
    {
        bool isProtected = await client.IsAuthenticationOnAsync(cancel);
        context.Out.WriteLine(new DumpMark.Start(isProtected).ToJson());

        string[] roots = named.Length > 0 ? named : ["/"];
        var gaps = await DumpGaps.BeginAsync(client, cancel);
        long count = await WriteAsync(client.Keys, context.Out, roots, context.Progress, cancel, gaps);
        context.Out.WriteLine(new DumpMark.End(count).ToJson());

        foreach (string warning in await gaps.FindAsync(roots, cancel))
        {
            context.Error.WriteLine($"etcdctl: warning: {warning}");
        }

        // The v2 API does not tell whether there are hidden keys. A script that dumps every night would get this line every night.
        if (context.ErrorTerminal is not null && !gaps.CanList)
        {
            context.Error.WriteLine("etcdctl: a key or directory whose name begins with _ is dumped only if you name it");
        }

        if (isProtected)
        {
            context.Error.WriteLine("etcdctl: warning: authentication is on in the source. " + NoUsers);
        }

        return ExitCode.Success;
    }
}
