using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Units;

namespace Coreutil.Applets.Fleetctl;

/// <summary>
/// Prints what a job writes, from the journal of its machine. Each line is printed once, however often the journal is read.
/// </summary>
internal sealed partial class JobOutput(IFleetApi api, AppletContext context, string unit, string machineId)
{
    /// <summary>A journal may get the last lines of a process after its end is known.</summary>
    private static readonly TimeSpan _journalDelay = TimeSpan.FromMilliseconds(200);

    private readonly List<string> _ofManager = [];
    private int _printed;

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

    /// <summary>Prints the remaining lines.</summary>
    /// <param name="showsManager">True: the lines of the unit manager follow on standard error, because they name the cause.</param>
    public async Task FinishAsync(bool showsManager, CancellationToken cancel)
    {
        string? failure;
        int before;
        do
        {
            before = _printed;
            await Task.Delay(_journalDelay, context.Time, cancel);
            failure = await TryPrintAsync(isFollowing: false, cancel);
        }
        while (failure is null && _printed > before);

        // A job that a condition has skipped counts as a success, and has no output.
        foreach (string line in _ofManager.Where(line => showsManager || line.Contains("skipped", StringComparison.Ordinal)))
        {
            await context.Error.WriteLineAsync(line);
        }

        if (failure is not null)
        {
            await context.Error.WriteLineAsync($"The output of {unit} may be incomplete: {failure}");
        }
    }

    /// <summary>Returns the cause of a failure, or null. A failure of the output is thrown.</summary>
    private async Task<string?> TryPrintAsync(bool isFollowing, CancellationToken cancel)
    {
        var printing = Task.CompletedTask;
        try
        {
            var query = new JournalQuery(Lines: 0, isFollowing, Since: DateTimeOffset.UnixEpoch);
            if (await api.OpenJournalAsync(unit, machineId, query, cancel) is not { } lines)
            {
                return $"the fleetd of Machine({machineId}) cannot be asked for its journal";
            }

            int number = 0;
            await foreach (string line in lines.WithCancellation(cancel))
            {
                // journalctl's own remarks come and go.
                if (!line.StartsWith("-- ", StringComparison.Ordinal) && ++number > _printed)
                {
                    _printed = number;
                    await (printing = PrintAsync(line));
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

    private async Task PrintAsync(string line)
    {
        var head = Head().Match(line);
        if (head.Groups["program"].Value is "systemd" or "unitd")
        {
            _ofManager.Add(line[head.Length..]);
            return;
        }

        await context.Out.WriteLineAsync(line[head.Length..]);
    }

    // The time, the host and the program in front of each message.
    [GeneratedRegex(@"^\S+ \d\d \d\d:\d\d:\d\d \S+ (?<program>[^\[]+?)(\[\d+\])?: ?")]
    private static partial Regex Head();
}
