using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Packing;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class BackupCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words(" ");
        var data = Text("--data-dir", "Path to the etcd data dir");
        var wal = Text("--wal-dir", "Path to the etcd wal dir");
        var backup = Text("--backup-dir", "Path to the backup dir");
        var backupWal = Text("--backup-wal-dir", "Path to the backup wal dir");
        var from = Text("--from", "URL of a running member: back up its keys into the directory that is the argument");
        from.Hidden = true;
        var snapshot = Text("--snapshot", "File of 'snapshot save' of etcdctl 3: unpack it into the directory that is the argument");
        snapshot.Hidden = true;
        var withV3 = new Option<bool>("--with-v3") { Description = "Ignored, because each backup has the keys of v3", Hidden = true };
        var command = new Command("backup", "backup an etcd directory") { words, data, wal, backup, backupWal, from, snapshot, withV3 };
        command.SetAction((parsed, cancel) => session.TryAsync(() => RunAsync(parsed, cancel), cancel));
        return command;

        async Task<int> RunAsync(ParseResult parsed, CancellationToken cancel)
        {
            string? directory = parsed.GetValue(backup);
            string? target = parsed.GetRequiredValue(words) is [var word] ? word : directory;
            try
            {
                if (parsed.GetValue(from) is { Length: > 0 } member)
                {
                    directory = Demand(target, "--from URL");
                    await ReceiveAsync(session, parsed, member, directory, cancel);
                }
                else if (parsed.GetValue(snapshot) is { Length: > 0 } file)
                {
                    directory = Demand(target, "--snapshot FILE");
                    await UnpackAsync(file, directory, cancel);
                }
                else
                {
                    Copy(session, parsed.GetValue(data), parsed.GetValue(wal) ?? "", directory, parsed.GetValue(backupWal) ?? "");
                }
            }
            catch (EtcdStartException failure)
            {
                throw EtcdctlFailure.BadArguments($"etcdctl: {failure.Message}");
            }

            // Print nothing, like upstream etcdctl.
            session.Answer(parsed, "", writer => writer.WriteString("backup"u8, directory));
            return ExitCode.Success;
        }
    }

    private static string Demand(string? directory, string option) => string.IsNullOrEmpty(directory)
        ? throw EtcdctlFailure.BadArguments($"etcdctl: backup {option} needs a directory for the backup")
        : directory;

    private static void Copy(EtcdctlSession session, string? data, string wal, string? backup, string backupWal)
    {
        if (string.IsNullOrEmpty(data) || string.IsNullOrEmpty(backup))
        {
            throw EtcdctlFailure.BadArguments("etcdctl: backup needs --data-dir and --backup-dir");
        }

        if (PackedFile.Explain(data, holdsDirectory: true) is { } packed)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {packed}");
        }

        using var step = session.Context.Progress?.Begin(() => $"Copying {data}");
        foreach (string warning in DataDirectoryBackup.Copy(data, wal, backup, backupWal))
        {
            session.Context.Error.WriteLine($"etcdctl: warning: {warning}");
        }
    }

    /// <summary>Receives a backup from a running member, without a time limit.</summary>
    private static async Task ReceiveAsync(
        EtcdctlSession session, ParseResult parsed, string member, string directory, CancellationToken cancel)
    {
        using var client = await session.Connection(parsed).OpenAtAsync(member, cancel);
        using var step = session.Context.Progress?.Begin(() => $"Receiving the backup into {directory}");
        await using var sent = await client.Http.OpenStreamAsync(new(HttpMethod.Get, "/v2/backup"), cancel, WarnIfPartial);
        await DataDirectoryBackup.ReceiveAsync(sent, directory, cancel);

        void WarnIfPartial(HttpResponseMessage reply)
        {
            if (reply.Headers.Contains("X-Etcd-Omitted"))
            {
                session.Context.Error.WriteLine(
                    "etcdctl: warning: this backup lacks the passwords of the users, because keys are protected: "
                    + "for a complete backup, give --from the socket of --root-socket");
            }
        }
    }

    private static async Task UnpackAsync(string file, string directory, CancellationToken cancel)
    {
        try
        {
            await using var saved = File.OpenRead(file);
            await DataDirectoryBackup.UnpackAsync(saved, directory, cancel);
        }
        catch (EtcdStartException) when (PackedFile.Explain(file) is { } packed)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {packed}");
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            string reason = Directory.Exists(file) ? "this is a directory" : failure.Reason();
            throw EtcdctlFailure.BadArguments($"etcdctl: --snapshot {file}: {reason}");
        }
    }

    private static Option<string> Text(string name, string description) => new(name) { Description = description };
}
