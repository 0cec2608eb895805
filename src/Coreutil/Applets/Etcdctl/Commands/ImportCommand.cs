using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Packing;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Imports all keys from a snapshot file of etcd 0.4.</summary>
internal static class ImportCommand
{
    private const int FileLimit = 1 << 30;
    private const int PipeLimit = 256 << 20;

    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words(" ");
        var snapshot = new Option<string>("--snap") { Description = "Path to the valid etcd 0.4.x snapshot." };
        var hidden = new Option<string[]>("--hidden") { Description = "Hidden key spaces to import from snapshot", Arity = ArgumentArity.ZeroOrMore };
        var clients = new Option<long>("--c") { Description = "Number of concurrent clients to import the data", HelpName = "10", DefaultValueFactory = _ => 10 };
        var command = new Command("import", "import a snapshot to a cluster") { words, snapshot, hidden, clients };
        command.SetAction((parsed, cancel) => session.TryAsync(
            () =>
            {
                string path = parsed.GetValue(snapshot) ?? "";
                var store = Read(session.Context, path);
                var keys = store.Keys([.. parsed.GetValue(hidden) ?? []], session.Context.Time.GetUtcNow()).ToImmutableArray();
                var request = new Request(path, keys, (int)Math.Clamp(parsed.GetValue(clients), 1, 1000));
                return session.OnUnlimitedAsync(parsed, (client, inner) => RunAsync(client, session, parsed, request, inner), cancel);
            },
            cancel));
        return command;
    }

    private static async Task<int> RunAsync(
        EtcdctlClient client, EtcdctlSession session, ParseResult parsed, Request request, CancellationToken cancel)
    {
        bool isJson = session.IsJson(parsed);
        if (!isJson)
        {
            session.Context.Out.WriteLine($"starting to import snapshot {request.Path} with {request.Clients} clients");
        }

        await client.BeginImportAsync(cancel);
        var keys = client.Keys;
        int imported = 0;
        using var step = session.Context.Progress?.Begin(() => $"Imported {imported} of {request.Keys.Length} keys");
        await Parallel.ForEachAsync(
            request.Keys,
            new ParallelOptions { MaxDegreeOfParallelism = request.Clients, CancellationToken = cancel },
            async (key, limit) =>
            {
                await keys.SetAsync(key.Key, key.Value, new SetOptions(key.Ttl), limit);
                Interlocked.Increment(ref imported);
            });
        session.Answer(parsed, $"finished importing {request.Keys.Length} keys\n", writer => writer.WriteNumber("imported"u8, request.Keys.Length));
        return ExitCode.Success;
    }

    private static OldSnapshot Read(AppletContext context, string path)
    {
        if (path.Length == 0)
        {
            context.Out.WriteLine("no snapshot file provided (use --snap)");
            throw new EtcdctlFailure("", EtcdctlExit.BadArguments);
        }

        try
        {
            // A pipe has no length that could be refused at once, so its limit must fit into little memory.
            bool hasLength = new FileInfo(path) is { Exists: true, Length: > 0 };
            return OldSnapshot.Parse(InputBytes.Read(path, hasLength ? FileLimit : PipeLimit));
        }
        catch (InputTooLargeException tooLarge)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {tooLarge.Message}");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            context.Out.WriteLine($"cannot read snapshot file {path}");
            throw new EtcdctlFailure(Permission.IsDenied(unreadable) && !Directory.Exists(path) ? $"etcdctl: {unreadable.Reason()}\n" : "", EtcdctlExit.BadArguments);
        }
        catch (Exception failure) when (failure is JsonException or FormatException)
        {
            string cause = PackedFile.Explain(path) ?? $"{path} is not a snapshot of etcd 0.4: {failure.Message}";
            throw EtcdctlFailure.BadArguments($"etcdctl: {cause}");
        }
    }

    private sealed record Request(string Path, ImmutableArray<OldSnapshot.Entry> Keys, int Clients);
}
