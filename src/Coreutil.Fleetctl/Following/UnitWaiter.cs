using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Following;

/// <summary>How long a command waits: forever (0 attempts), for a number of attempts of two seconds each, or not at all.</summary>
internal sealed record WaitPolicy(int Attempts, bool IsNotWaiting)
{
    /// <summary>How long a started unit must stay active.</summary>
    public TimeSpan Watch { get; init; }

    /// <summary>False for the forms of fleet 1.0, whose exit codes say less, and for those that do not wait.</summary>
    public bool IsWatching => Watch > TimeSpan.Zero && !IsNotWaiting;

    public bool IsOver(TimeSpan waited) => Attempts > 0 && waited >= UnitWaiter.Window * Attempts;
}

/// <summary>A unit did not reach the desired state.</summary>
internal sealed class UnitWaitException(string message) : Exception(message);

/// <summary>Waits for units and prints each one when it has reached its state (fleet.md §7).</summary>
internal sealed class UnitWaiter(IFleetApi api, AppletContext context)
{
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(2);
    private const int LinesOfFailure = 10;

    /// <summary>
    /// The most requests at the same time, however many units wait. Each needs a connection, and through a tunnel an ssh. sshd begins to
    /// refuse at ten open logins.
    /// </summary>
    internal const int MostRequests = 8;

    private static readonly TimeSpan _firstExplanation = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _explanationPeriod = TimeSpan.FromSeconds(5);
    private readonly Turns _turns = new(MostRequests);

    /// <summary>Waits for all units at the same time and prints each failure. Returns true if there was none.</summary>
    public async Task<bool> TryAllAsync(IEnumerable<string> names, Func<string, Task> wait, CancellationToken cancel)
    {
        string?[] failures = await Task.WhenAll(names.Select(async name =>
        {
            try
            {
                await wait(name);
                return null;
            }
            catch (UnitWaitException failure)
            {
                return failure.Message;
            }
        }));
        foreach (string failure in failures.OfType<string>())
        {
            await context.Error.WriteLineAsync($"Error waiting for units: {failure}".AsMemory(), cancel);
        }

        return failures.All(failure => failure is null);
    }

    /// <summary>Waits until new units exist. A global unit has no current state to wait for.</summary>
    public async Task WaitForCreationAsync(IEnumerable<string> names, CancellationToken cancel)
    {
        foreach (string name in names)
        {
            var unit = await UntilAsync(name, unit => unit.CurrentState is "inactive" || IsGlobal(unit), new(0, false), "inactive", cancel);
            await context.Out.WriteLineAsync($"Unit {name} {(IsGlobal(unit) ? "" : "inactive")}".AsMemory(), cancel);
        }
    }

    /// <summary>Waits until the unit's current state is <paramref name="state"/>, and prints it with its machine.</summary>
    /// <exception cref="UnitWaitException">The number of attempts is exceeded.</exception>
    public async Task<UnitEntry> WaitForStateAsync(string name, string state, WaitPolicy policy, CancellationToken cancel)
    {
        var unit = await UntilAsync(name, unit => unit.CurrentState == state, policy, state, cancel);
        if (state != "launched")
        {
            // The unit may still be stopping on its previous machine.
            await WaitForStopAsync(name, policy, cancel);
        }

        await TellReachedAsync(unit, state, cancel);
        return unit;
    }

    public async Task TellReachedAsync(UnitEntry unit, string state, CancellationToken cancel)
    {
        string where = state != "inactive" && unit.MachineId is { Length: > 0 } id ? $" on {await NameMachineAsync(id, cancel)}" : "";
        string line = $"Unit {unit.Name} {state}{where}";
        await context.Out.WriteLineAsync((context.OutTerminal?.Wrap(line) ?? line).AsMemory(), cancel);
    }

    /// <summary>Waits until <see cref="StartWatch"/> knows the result of a start on that machine.</summary>
    /// <exception cref="UnitWaitException">The unit failed, ended, or did not become active. The message contains its last journal lines.</exception>
    public async Task WaitForStartAsync(UnitEntry unit, string machineId, UnitStateEntry? before, WaitPolicy policy, CancellationToken cancel, bool isRestarted = false)
    {
        if (IsJob(unit))
        {
            await WaitForJobAsync(unit.Name, policy, cancel);
            return;
        }

        var pause = new PollPause(context.Time);
        using var step = context.Progress?.Begin(() => $"Watching the start of {unit.Name}");
        var watch = new StartWatch
        {
            IsOneshot = IsOneshot(unit),
            HasResults = IsOneshot(unit) && await _turns.RunAsync(() => new NativeFleetd(api).IsNativeAsync(cancel)),
            Length = policy.Watch,
            Before = before,
            IsRestarted = isRestarted,
        };
        string? told = null;
        for (; ; )
        {
            var state = (await FindStatesAsync(unit.Name, cancel)).FirstOrDefault(state => state.MachineId == machineId);
            switch (watch.Look(state, pause.Waited))
            {
                case StartAnswer.Succeeded:
                    return;
                case StartAnswer.Failed failed:
                    string failure = $"{unit.Name} {failed.What}";
                    throw new UnitWaitException(await DescribeFailureAsync(unit.Name, machineId, failure, failed.HasBegun, cancel));
                default:
                    break;
            }

            if (policy.IsOver(pause.Waited - policy.Watch))
            {
                throw new UnitWaitException($"timed out waiting for unit {unit.Name} to be active");
            }

            if (state is { Activity: Activity.Activating or Activity.Deactivating or Activity.Queued })
            {
                told = await TellStateAsync(state, "be active", pause.Waited, told, cancel);
            }

            await pause.TakeAsync(cancel);
        }
    }

    /// <summary>Waits until the unit manager has finished a stop.</summary>
    /// <exception cref="UnitWaitException">The number of attempts is exceeded.</exception>
    public async Task WaitForStopAsync(string name, WaitPolicy policy, CancellationToken cancel)
    {
        var pause = new PollPause(context.Time);
        string? told = null;
        using var step = context.Progress?.Begin(() => $"Waiting for {name} to stop");
        while ((await FindStatesAsync(name, cancel)).FirstOrDefault(state => !state.Activity.IsDown()) is { } running)
        {
            if (policy.IsOver(pause.Waited))
            {
                throw new UnitWaitException($"timed out waiting for unit {name} to stop");
            }

            told = await TellStateAsync(running, "stop", pause.Waited, told, cancel);
            await pause.TakeAsync(cancel);
        }
    }

    public static bool IsGlobal(UnitEntry unit) => XFleetRequirements.Read(unit.Name, unit.File).IsGlobal;

    public static bool IsJob(UnitEntry unit) => XFleetRequirements.Read(unit.Name, unit.File).Application.IsJob;

    public static bool IsOneshot(UnitEntry unit) => unit.File.Value("Service", "Type") == "oneshot";

    public async Task<string> NameMachineAsync(string id, CancellationToken cancel) =>
        MachineLegend.Of(id, await _turns.RunAsync(() => api.ListMachinesAsync(cancel)), isFull: false);

    /// <summary>The result may be that of an earlier run, because a start does not repeat a job.</summary>
    public async Task WaitForJobAsync(string name, WaitPolicy policy, CancellationToken cancel)
    {
        using var step = context.Progress?.Begin(() => $"Waiting for {name} to end");
        string advice = $"{name} continues in the cluster: see {Hint.Of("why", name)}.";
        var run = await new JobWatch(api, context, policy).WaitAsync(name, now => now.Result != RunResult.Running, advice, cancel);
        string outcome = $"Unit {name} {run.Outcome} (started {TimeText.Timestamp(run.Started)})";
        if (run.Result != RunResult.Succeeded)
        {
            throw new UnitWaitException($"{outcome}\nSee {Hint.Of("logs", name)}. {Hint.Of("restart", name)} runs it again.");
        }

        await context.Out.WriteLineAsync(outcome.AsMemory(), cancel);
    }

    private Task<ImmutableArray<UnitStateEntry>> FindStatesAsync(string name, CancellationToken cancel) =>
        _turns.RunAsync(() => api.FindStatesAsync(name, cancel));

    /// <summary>A missing unit may still be created, as upstream fleetctl assumes.</summary>
    private async Task<UnitEntry> UntilAsync(
        string name, Func<UnitEntry, bool> isThere, WaitPolicy policy, string state, CancellationToken cancel)
    {
        var pause = new PollPause(context.Time);
        using var step = context.Progress?.Begin(() => $"Waiting for {name} to be {state}");
        var nextExplanation = _firstExplanation;
        string? told = null;
        for (; ; )
        {
            var unit = await _turns.RunAsync(() => api.FindUnitAsync(name, cancel));
            if (unit is not null && isThere(unit))
            {
                return unit;
            }

            var waited = pause.Waited;
            if (policy.IsOver(waited))
            {
                throw new UnitWaitException($"timed out waiting for unit {name} to report state {state}");
            }

            // Upstream fleetctl waits forever without a message.
            if (waited >= nextExplanation)
            {
                nextExplanation = waited + _explanationPeriod;
                if (state == "launched" && unit is not null)
                {
                    await RefuseLackOfDataAsync(unit, cancel);
                    await RefusePausedTimerAsync(name, cancel);
                }

                told = await ExplainAsync(name, state, told, cancel);
            }

            await pause.TakeAsync(cancel);
        }
    }

    /// <summary>Only the unit's machine can tell that its files have vanished, so that shows after the command's first look.</summary>
    private async Task RefuseLackOfDataAsync(UnitEntry unit, CancellationToken cancel)
    {
        string name = unit.Name;
        bool mayBeStrict = XFleetRequirements.Read(name, unit.File).AsDeployed().IsStrict;
        var notices = mayBeStrict ? await _turns.RunAsync(() => api.Data.ListDataNoticesAsync(cancel)) : [];
        if (notices.Any(notice => notice.Unit == name && notice.IsWaiting))
        {
            throw new UnitWaitException($"{name} lacks its data: see {Hint.Of("why", name)}");
        }
    }

    private async Task RefusePausedTimerAsync(string name, CancellationToken cancel)
    {
        var overview = UnitName.Suffix(name) == "timer" ? await _turns.RunAsync(() => api.ReadOverviewAsync(cancel)) : null;
        string? app = overview?.Units.FirstOrDefault(unit => unit.Name == name)?.App;
        if (overview?.Maintenance.FirstOrDefault(one => one.App == app) is { } closed)
        {
            throw new UnitWaitException($"{name} {MaintenanceText.DescribePause(closed.App)}, and then starts");
        }
    }

    /// <summary>Prints the engine's reasons, like <c>fleetctl why</c>. They are printed again only if they have changed.</summary>
    private async Task<string> ExplainAsync(string name, string state, string? told, CancellationToken cancel)
    {
        var report = await _turns.RunAsync(() => api.ExplainAsync(name, cancel));
        string reason = report is null ? "" : $": {report.Describe()}";
        if (reason != told || reason.Length == 0)
        {
            await context.Error.WriteLineAsync($"Still waiting for unit {name} to report state {state}{reason}".AsMemory(), cancel);
        }

        return reason;
    }

    /// <summary>Prints the present state of the unit. It is printed again only if it has changed.</summary>
    private async Task<string?> TellStateAsync(UnitStateEntry state, string aim, TimeSpan waited, string? told, CancellationToken cancel)
    {
        string text = state.Activity == Activity.Queued ? $"it {state.Trouble}" : $"{state.ActiveState} ({state.SubState})";
        if (waited < _firstExplanation || text == told)
        {
            return told;
        }

        await context.Error.WriteLineAsync($"Still waiting for unit {state.Name} to {aim}: {text} on {await NameMachineAsync(state.MachineId, cancel)}".AsMemory(), cancel);
        return text;
    }

    /// <summary>Adds the machine and the last lines of the journal to a failure that begins with the name of its unit.</summary>
    public async Task<string> DescribeFailureAsync(string name, string machineId, string failure, bool hasBegun, CancellationToken cancel)
    {
        string what = $"Unit {failure} on {await NameMachineAsync(machineId, cancel)}";
        return what + await _turns.RunAsync(() => ReadCauseAsync(name, machineId, hasBegun, cancel));
    }

    private async Task<string> ReadCauseAsync(string name, string machineId, bool hasBegun, CancellationToken cancel)
    {
        var text = new StringBuilder();
        if (!hasBegun && (await api.ExplainAsync(name, cancel))?.Failure is { } reason)
        {
            text.Append(": ").Append(reason);
        }

        if (await api.OpenJournalAsync(name, machineId, new(LinesOfFailure), cancel) is { } journal)
        {
            await foreach (string line in journal.WithCancellation(cancel))
            {
                text.Append("\n  ").Append(line);
            }
        }

        return text.Append($"\nSee {Hint.Of("status", name)} and {Hint.Of("journal", name)}.").ToString();
    }
}
