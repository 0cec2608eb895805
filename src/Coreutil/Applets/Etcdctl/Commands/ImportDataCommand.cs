using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Packing;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Import;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Makes a data directory from one of upstream etcd. This command is an addition of coreutil.</summary>
internal static class ImportDataCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<source> <target>");
        var wal = new Option<string>("--wal-dir") { Description = "Path to the log of the source, if it is not in its data directory" };
        var command = new Command("import-data", "convert a data directory or backup of upstream etcd into a new one") { words, wal };
        command.Hidden = true;
        command.SetAction((parsed, cancel) => session.TryAsync(
            () => Task.FromResult(Run(session, parsed, parsed.GetRequiredValue(words), parsed.GetValue(wal) ?? "")), cancel));
        return command;
    }

    private static int Run(EtcdctlSession session, ParseResult parsed, string[] words, string wal)
    {
        if (words is not [{ Length: > 0 } source, { Length: > 0 } target])
        {
            throw EtcdctlFailure.BadArguments("etcdctl: import-data needs the directory of upstream etcd, and a new directory");
        }

        var report = Import(session.Context, source, wal, target);
        foreach (string warning in report.Warnings)
        {
            session.Context.Error.WriteLine($"etcdctl: warning: {warning}");
        }

        session.Answer(parsed, TextOf(report, target), writer => WriteFields(writer, report));
        return ExitCode.Success;
    }

    private static ImportReport Import(AppletContext context, string source, string wal, string target)
    {
        try
        {
            using var step = context.Progress?.Begin(() => $"Importing {source}");
            return DataDirectoryImport.Run(source, wal, target, context.Time.GetUtcNow());
        }
        catch (EtcdStartException failure)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {PackedFile.Explain(source, holdsDirectory: true) ?? failure.Message}");
        }
    }

    private static string TextOf(ImportReport report, string target) => $"""
        Imported the v2 store of etcd {report.Version} at index {report.Index}.
          keys: {report.Counts.Keys} (hidden: {report.Counts.Hidden}), directories: {report.Counts.Directories}
          deadlines: {report.Counts.WithDeadline} (passed, so they expire at the start: {report.Counts.Overdue})
          users: {report.Users}, roles: {report.Roles}, authentication: {(report.IsAuthenticationEnabled ? "on" : "off")}
        The members and the past events of watches are not imported.
        Start it once with: etcd --data-dir {target} --force-new-cluster

        """;

    internal static void WriteFields(Utf8JsonWriter writer, ImportReport report)
    {
        writer.WriteString("version"u8, report.Version);
        writer.WriteNumber("index"u8, report.Index);
        writer.WriteNumber("keys"u8, report.Counts.Keys);
        writer.WriteNumber("hidden"u8, report.Counts.Hidden);
        writer.WriteNumber("directories"u8, report.Counts.Directories);
        writer.WriteNumber("deadlines"u8, report.Counts.WithDeadline);
        writer.WriteNumber("overdue"u8, report.Counts.Overdue);
        writer.WriteNumber("users"u8, report.Users);
        writer.WriteNumber("roles"u8, report.Roles);
        writer.WriteBoolean("authentication"u8, report.IsAuthenticationEnabled);
        writer.WriteStrings("warnings", report.Warnings);
    }
}
