using System.Text.RegularExpressions;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Journals;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Tells the exit code and the last lines of the unit that has failed a deployment, or holds it up.</summary>
internal static partial class FailureReport
{
    private const int LinesShown = 20;
    private const string CannotExecute = "203";

    /// <summary>The restored version may have written lines since the failure.</summary>
    private const int LinesRead = 500;

    /// <summary>Returns an empty text if no unit has failed, or its journal has nothing of the new version.</summary>
    public static async Task<string> ReadAsync(IFleetApi api, Deployment deployment, CancellationToken cancel)
    {
        var progress = (await api.Operations.ReadDeploymentAsync(deployment.Number, cancel)).Progress;
        if (progress is not { Unit: { } unit, Machine: { } machineId, FailedAt: { } failedAt })
        {
            return "";
        }

        return await ReadAsync(api, unit, machineId, deployment.Plan.Time, failedAt, cancel);
    }

    /// <summary>Returns the report of a unit that the deployment still waits for.</summary>
    public static Task<string> ReadAsync(IFleetApi api, DeployPlan plan, OperationReason reason, CancellationToken cancel) =>
        ReadAsync(api, reason.Unit!, reason.Machine!, plan.Time, DateTimeOffset.MaxValue, cancel);

    private static async Task<string> ReadAsync(
        IFleetApi api, string unit, string machineId, DateTimeOffset begin, DateTimeOffset end, CancellationToken cancel)
    {
        if (await api.OpenJournalAsync(unit, machineId, new JournalQuery(LinesRead) { IsJson = true }, cancel) is not { } journal)
        {
            return "";
        }

        var entries = (await journal.ToListAsync(cancel)).Select(JournalEntry.Parse).OfType<JournalEntry>();
        return Format(unit, CutAt(end, [.. entries.Where(entry => entry.Time >= begin)]));
    }

    /// <summary>journald dates an entry when it reads it, so on a busy machine the manager's line about the exit can come later.</summary>
    internal static JournalEntry[] CutAt(DateTimeOffset failure, JournalEntry[] entries)
    {
        var late = entries.Where(entry => entry.Time > failure && entry.IsOfManager);
        var ofSameRun = late.TakeWhile(entry => !Says(entry, "Stop") && !Says(entry, "Start"));
        return [.. entries.Where(entry => entry.Time <= failure), .. ofSameRun];
    }

    /// <param name="entries">The journal from the begin of the deployment to the failure.</param>
    internal static string Format(string unit, JournalEntry[] entries)
    {
        // The manager's lines about each leftover process would crowd out those of the program.
        entries = Array.FindAll(entries, entry => !Says(entry, $"{unit}: Consumed ") && !Says(entry, $"{unit}: Killing process "));

        // Only a requested stop logs "Stopping", so that was the end of the old version.
        int stopping = Array.FindIndex(entries, entry => Says(entry, "Stopping "));
        var own = stopping < 0 ? entries : [.. entries[stopping..].SkipWhile(entry => !Says(entry, "Stopped ")).Skip(1)];
        int exit = Array.FindIndex(own, entry => entry.IsOfManager && Exit().IsMatch(entry.Text));
        var firstRun = own.TakeWhile((entry, index) => index <= exit || !Says(entry, $"{unit}: Scheduled restart"));
        string lines = string.Concat(firstRun.TakeLast(LinesShown).Select(entry => $"  {entry.Text}\n"));
        if (exit < 0)
        {
            return lines.Length == 0 ? "" : $"The last lines of {unit}:\n{lines}";
        }

        var end = Exit().Match(own[exit].Text).Groups;
        string advice = end["status"].Value == CannotExecute ? "Check the path, the mode, and that a script's #! line has no CRLF.\n" : "";
        string how = end["code"].Value == "exited" ? "exited with code" : "was killed by signal";
        return $"{unit} {how} {end["status"].Value}. Its last lines:\n{lines}{advice}";
    }

    private static bool Says(JournalEntry entry, string begin) =>
        entry.IsOfManager && entry.Text.StartsWith(begin, StringComparison.Ordinal);

    [GeneratedRegex(@" process exited, code=(?<code>\w+),? status=(?<status>\d+)")]
    private static partial Regex Exit();
}
