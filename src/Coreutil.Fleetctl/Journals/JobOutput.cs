using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Secrets;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Journals;

/// <summary>
/// Prints what a job writes, from the journal of its machine. Each line is printed once, however often the journal is read.
/// </summary>
internal sealed class JobOutput(IFleetApi api, AppletContext context, string unit, string machineId)
{
    /// <summary>A journal may get the last lines of a process after its end is known.</summary>
    private static readonly TimeSpan _journalDelay = TimeSpan.FromMilliseconds(200);

    private readonly JobJournal _journal = new();

    /// <summary>
    /// The settings that bring all lines of a job into the journal. journald takes a limit of 0 for its default, so the limit is a high
    /// one. It also looks a limit up only while the unit is up, so the last command waits until it has read everything.
    /// </summary>
    public static ImmutableArray<UnitOption> Settings { get; } =
    [
        new("Service", "LogRateLimitIntervalSec", "1ms"),
        new("Service", "LogRateLimitBurst", "1000000"),
        new("Service", "ExecStopPost", "-+/bin/sh -c 'journalctl --sync >/dev/null 2>&1'"),
    ];

    /// <summary>
    /// Prints lines until it is cancelled. A failure does not matter, because <see cref="FinishAsync"/> reads the journal again.
    /// </summary>
    public async Task FollowAsync(CancellationToken cancel)
    {
        for (; ; await Task.Delay(Observation.Pause, context.Time, cancel))
        {
            await TryPrintAsync(isFollowing: true, cancel);
        }
    }

    /// <summary>Prints the remaining lines. Returns false if output is missing for certain.</summary>
    public async Task<bool> FinishAsync(UnitRun run, CancellationToken cancel)
    {
        string? failure;
        long before;
        do
        {
            before = _journal.Lines;
            await Task.Delay(_journalDelay, context.Time, cancel);
            failure = await TryPrintAsync(isFollowing: false, cancel);
        }
        while (failure is null && _journal.Lines > before);

        // The unit manager names the cause if the command has not run.
        bool hasRun = run.Note is null;
        foreach (string line in hasRun ? [] : _journal.OfManager)
        {
            context.Error.WriteLine(PlainText.Of(line));
        }

        if (_journal.IsMasked)
        {
            context.Error.Note($"{SecretMask.Hidden} stands for a secret in the output of {unit}. For exact data, let it write to a file.");
        }

        if (_journal.FindLoss() is { } loss)
        {
            context.Error.WriteLine($"The output of {unit} is incomplete: {loss}. Let the command write to a file.");
            return false;
        }

        string? doubt = hasRun ? _journal.FindDoubt() : null;
        if ((failure ?? doubt) is { } reason)
        {
            context.Error.WriteLine($"The output of {unit} may be incomplete: {reason}");
        }

        return true;
    }

    /// <summary>Returns the cause of a failure, or null. A failure of the output is thrown.</summary>
    private async Task<string?> TryPrintAsync(bool isFollowing, CancellationToken cancel)
    {
        var printing = Task.CompletedTask;
        try
        {
            var query = new JournalQuery(Lines: 0, isFollowing, Since: _journal.Time) { IsJson = true };
            if (await api.OpenJournalAsync(unit, machineId, query, cancel) is not { } lines)
            {
                return $"the fleetd of Machine({machineId}) cannot be asked for its journal";
            }

            _journal.BeginRead();
            await foreach (string line in lines.WithCancellation(cancel))
            {
                if (JournalEntry.Parse(line) is { } entry && _journal.Take(entry))
                {
                    await (printing = PrintAsync(entry));
                }
            }

            return null;
        }
        catch (Exception failure) when (!printing.IsFaulted && Observation.Describe(failure) is { } cause)
        {
            cancel.ThrowIfCancellationRequested();
            return cause;
        }
    }

    /// <summary>A terminal gets no control sequences, but keeps the carriage returns of a progress bar.</summary>
    private async Task PrintAsync(JournalEntry entry)
    {
        string text = context.OutTerminal is null ? entry.Text : string.Join('\r', entry.Text.Split('\r').Select(PlainText.Of));
        await context.Out.WriteAsync(text + entry.Ending);
    }
}
