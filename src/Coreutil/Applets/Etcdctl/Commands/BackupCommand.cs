using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Settings;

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
        var command = new Command("backup", "backup an etcd directory") { words, data, wal, backup, backupWal, from };
        command.SetAction((parsed, cancel) => session.TryAsync(
            () => parsed.GetValue(from) is { Length: > 0 } member
                ? ReceiveAsync(session, parsed, member, parsed.GetRequiredValue(words) is [var directory] ? directory : parsed.GetValue(backup), cancel)
                : Task.FromResult(Run(session, parsed, parsed.GetValue(data), parsed.GetValue(wal) ?? "", parsed.GetValue(backup), parsed.GetValue(backupWal) ?? "")),
            cancel));
        return command;
    }

    private static int Run(EtcdctlSession session, ParseResult parsed, string? data, string wal, string? backup, string backupWal)
    {
        if (string.IsNullOrEmpty(data) || string.IsNullOrEmpty(backup))
        {
            throw EtcdctlFailure.BadArguments("etcdctl: backup needs --data-dir and --backup-dir");
        }

        try
        {
            using var step = session.Context.Progress?.Begin(() => $"Copying {data}");
            foreach (string warning in DataDirectoryBackup.Copy(data, wal, backup, backupWal))
            {
                session.Context.Error.WriteLine($"etcdctl: warning: {warning}");
            }
        }
        catch (EtcdStartException failure)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {failure.Message}");
        }

        // Print nothing, like upstream etcdctl.
        session.Answer(parsed, "", writer => writer.WriteString("backup"u8, backup));
        return ExitCode.Success;
    }

    /// <summary>Receives a backup from a running member, without a time limit.</summary>
    private static async Task<int> ReceiveAsync(EtcdctlSession session, ParseResult parsed, string member, string? directory, CancellationToken cancel)
    {
        if (string.IsNullOrEmpty(directory))
        {
            throw EtcdctlFailure.BadArguments("etcdctl: backup --from URL needs a directory for the backup");
        }

        using var client = await session.Connection(parsed).OpenAtAsync(member, cancel);
        using var step = session.Context.Progress?.Begin(() => $"Receiving the backup into {directory}");
        await using var sent = await client.Http.OpenStreamAsync(new(HttpMethod.Get, "/v2/backup"), cancel);
        try
        {
            await DataDirectoryBackup.ReceiveAsync(sent, directory, cancel);
        }
        catch (EtcdStartException failure)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {failure.Message}");
        }

        session.Answer(parsed, "", writer => writer.WriteString("backup"u8, directory));
        return ExitCode.Success;
    }

    private static Option<string> Text(string name, string description) => new(name) { Description = description };
}
