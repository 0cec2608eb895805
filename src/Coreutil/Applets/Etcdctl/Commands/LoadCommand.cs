using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Sets the keys from the output of <c>dump</c>. This command is an addition of coreutil.</summary>
internal static class LoadCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("[file]");
        var command = new Command("load", "set the keys of a dump, from a file or stdin; keys that are not in it stay") { words };
        command.Hidden = true;
        command.SetAction((parsed, cancel) => session.OnTreeAsync(
            parsed, (client, unlimited) => RunAsync(session, parsed, client, parsed.GetRequiredValue(words), unlimited), cancel));
        return command;
    }

    /// <summary>Checks the whole dump, and then writes it.</summary>
    /// <param name="findExact">Asked at the first key that has the name of a directory. Its result is null without the v3 API.</param>
    internal static async Task<DumpCheck> LoadAsync(
        TreeWriter writer, DumpReader input, ProgressLine? progress, CancellationToken cancel,
        Func<string, Task<ExactKeys?>>? findExact = null)
    {
        try
        {
            var dump = await DumpCheck.OfAsync(input, cancel);
            input.Rewind();
            using var step = progress?.Begin(() => $"Loaded {writer.Written} of {dump.Records} records");
            Task<ExactKeys?>? finding = null;
            var last = new List<Func<Task>>();
            while (await input.ReadAsync(cancel) is { } line)
            {
                if (line is not TreeRecord record)
                {
                    continue;
                }

                bool isInConflict = dump.Directories.ConflictWith(record);
                if (isInConflict && findExact is not null && await (finding ??= findExact(record.Key)) is { } exact)
                {
                    last.Add(() => writer.WriteBesideDirectoryAsync(record, exact, cancel));
                    continue;
                }

                await writer.AddAsync(record, cancel);
            }

            await writer.FlushAsync(cancel);
            foreach (var write in last)
            {
                await write();
            }

            return dump;
        }
        catch (Exception malformed) when (malformed is FormatException or IOException)
        {
            // The second reading fails only if the file changes meanwhile.
            string loaded = writer.Written == 0 ? "nothing was loaded" : $"{writer.Written} records are loaded";
            throw EtcdctlFailure.BadArguments($"etcdctl: {malformed.Message}; {loaded}");
        }
    }

    private static async Task<int> RunAsync(
        EtcdctlSession session, ParseResult parsed, EtcdctlClient client, string[] words, CancellationToken cancel)
    {
        var context = session.Context;
        using var input = Open(context, words);
        await client.BeginImportAsync(cancel);
        var writer = new TreeWriter(client.Keys, context.Time);
        DumpCheck dump;
        try
        {
            dump = await LoadAsync(writer, input, context.Progress, cancel, key => FindExactAsync(client, key, context.Error, cancel));
        }
        finally
        {
            await ReportAsync(writer, context.Error);
        }

        foreach (string warning in dump.Warnings)
        {
            context.Error.WriteLine($"etcdctl: warning: {warning}");
        }

        if (dump.Records == 0)
        {
            context.Error.WriteLine("etcdctl: warning: the dump has no keys");
        }

        if (dump.IsProtected && !await client.IsAuthenticationOnAsync(cancel))
        {
            context.Error.WriteLine(
                "etcdctl: warning: authentication was on in the source, and is off here. " + DumpCommand.NoUsers);
        }

        session.Answer(parsed, context.OutTerminal is null ? "" : $"Loaded {writer.Written} records\n", json =>
        {
            json.WriteNumber("loaded"u8, writer.Written);
            if (writer.Expired.Count > 0)
            {
                json.WriteNumber("expired"u8, writer.Expired.Count);
            }
        });
        return ExitCode.Success;
    }

    private static async Task<ExactKeys?> FindExactAsync(EtcdctlClient client, string key, TextWriter error, CancellationToken cancel)
    {
        var gateway = new Gateway(client.Http);
        if (await client.IsV3Async(cancel) || await gateway.FindStoreAsync(cancel) == GatewayStore.Shared)
        {
            return new(gateway);
        }

        error.WriteLine($"etcdctl: warning: {key} is both a key and a directory, which needs the v3 API: see etcdctl enable-v3");
        return null;
    }

    private static async Task ReportAsync(TreeWriter writer, TextWriter error)
    {
        foreach (string key in writer.Expired.Order(StringComparer.Ordinal))
        {
            await error.WriteLineAsync($"etcdctl: the line of {key} has expired since the dump, and is not loaded");
        }

        if (writer.FailedKey is { } failed)
        {
            await error.WriteLineAsync(
                $"etcdctl: the load stopped at {failed}. Records written: {writer.Written}. Remove the cause, and load the dump again");
        }
    }

    private static DumpReader Open(AppletContext context, string[] words)
    {
        if (words.Length > 1)
        {
            throw EtcdctlFailure.BadArguments("etcdctl: load takes one dump: join several with 'cat FILE... | etcdctl load'");
        }

        try
        {
            return new(words is [not "-" and var path] ? File.OpenRead(path) : context.OpenBytes().Input);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {failure.Reason()}");
        }
    }
}
