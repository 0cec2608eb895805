using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>The snapshots in <c>data list</c>.</summary>
internal static class SnapshotTable
{
    private const string Fields = "unit,snapshot,made,size,files,pause,generation";

    /// <summary>Prints all snapshots of the units that use these copies.</summary>
    public static async Task<int> PrintAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, DataCopy[] copies, CancellationToken cancel) =>
        await PrintAsync(context, request, await ReadAsync(api, copies, cancel), int.MaxValue, cancel);

    /// <summary>Adds a second table for people. Without an argument it has only the newest snapshot of each unit.</summary>
    public static async Task AppendAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, DataCopy[] copies, CancellationToken cancel)
    {
        bool isForPeople = request is { HasDefaultFields: true, HasNoLegend: false, IsJson: false };
        var reports = isForPeople ? await ReadAsync(api, copies, cancel) : [];
        if (reports.Any(report => report.Snapshots.Length > 0))
        {
            context.Out.WriteLine();
            await PrintAsync(context, request, reports, request.Words.Count == 0 ? 1 : int.MaxValue, cancel);
        }

        // Scripts read the two tables, so the rest goes to standard error.
        var now = context.Time.GetUtcNow();
        var lines = reports.Where(report => report.LastBackup is not null).Select(report => DescribeTimes(report, now));
        foreach (string line in lines.Concat(isForPeople ? copies.SelectMany(DescribeAside) : []))
        {
            context.Error.WriteLine(line);
        }

        foreach (var report in reports)
        {
            await WarnAsync(context, report);
        }
    }

    public static async Task WarnAsync(AppletContext context, BackupReport report)
    {
        if (report.AwaitsFirstFile)
        {
            await context.Error.WriteLineAsync($"Note: {report.Unit} has no files to back up yet. fleet checks again within an hour.");
        }

        foreach (var other in report.Foreign)
        {
            await context.Error.WriteLineAsync(
                $"Note: the repository of {report.Unit} also has snapshots of another cluster ({other.Origin}), "
                + $"the last one from {TimeText.Timestamp(other.Time)}. fleet leaves them alone.");
        }

        string[] ofBackup = report.Error is { } error ? [$"its last backup has failed: {error}"] : report.Warnings;
        foreach (string warning in ofBackup.Concat(report.Proof?.Error is { } fault ? [$"its last check has failed: {fault}"] : []))
        {
            await context.Error.WriteLineAsync($"WARNING: {report.Unit}: {warning}");
        }
    }

    private static string DescribeTimes(BackupReport report, DateTimeOffset now)
    {
        string proof = report.Proof?.Passed is { } passed ? $"last proof {TimeText.Ago(now - passed)}" : "no proof yet";
        return $"{report.Unit}: last backup {TimeText.Ago(now - report.LastBackup!.Value)}, {proof}";
    }

    private static IEnumerable<string> DescribeAside(DataCopy copy) =>
        from aside in copy.SetAside ?? []
        let size = aside.Value is { } bytes ? $" ({DataRuns.SizeOf(bytes)})" : ""
        select PlainText.Of($"Set aside on {MachineLegend.ShortId(copy.MachineId, isFull: false)}: {aside.Key}{size}");

    private static async Task<BackupReport[]> ReadAsync(IFleetApi api, DataCopy[] copies, CancellationToken cancel)
    {
        var units = copies.SelectMany(copy => copy.Users).Select(user => user.Unit).ToHashSet();
        return Array.FindAll(await api.Data.ListBackupsAsync(unit: null, cancel), report => units.Contains(report.Unit));
    }

    private static Task<int> PrintAsync(
        AppletContext context, ListCommand.Request request, BackupReport[] reports, int most, CancellationToken cancel)
    {
        var now = context.Time.GetUtcNow();
        var columns = new Dictionary<string, Func<Row, string>>
        {
            ["unit"] = row => row.Unit,
            ["snapshot"] = row => row.Snapshot.Id,
            ["made"] = row => TimeText.Ago(now - row.Snapshot.Time),
            ["size"] = row => Resources.Size(row.Snapshot.Bytes),
            ["files"] = row => $"{row.Snapshot.Files}",
            ["pause"] = row => row.Snapshot.Pause > TimeSpan.Zero ? DataRuns.PauseOf(row.Snapshot) : "-",
            ["generation"] = row => $"{row.Snapshot.Generation}",
            ["cluster"] = row => row.Snapshot.Origin,
            ["proof"] = row => row.Proof is { } passed ? TimeText.Ago(now - passed) : "-",
        };
        var values = new Dictionary<string, Func<Row, JsonNode?>>
        {
            ["made"] = row => ListCommand.OrNull(ListCommand.TimeText(row.Snapshot.Time)),
            ["size"] = row => row.Snapshot.Bytes,
            ["files"] = row => row.Snapshot.Files,
            ["pause"] = row => row.Snapshot.Pause.TotalSeconds,
            ["generation"] = row => row.Snapshot.Generation,
            ["proof"] = row => row.Proof is { } passed ? ListCommand.OrNull(ListCommand.TimeText(passed)) : null,
        };
        var rows = reports.SelectMany(report => report.Snapshots.Take(most).Select(one => new Row(report.Unit, one, report.Proof?.Passed)));
        var chosen = request.HasDefaultFields ? request with { Fields = Fields } : request;
        return ListCommand.PrintAsync(context, chosen, columns, rows, cancel, values);
    }

    private sealed record Row(string Unit, DataSnapshot Snapshot, DateTimeOffset? Proof);
}
