using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleetctl.Following;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Data;

/// <summary>Begins a backup, a verification, a restore or a move, and prints its steps. The run continues without fleetctl.</summary>
internal sealed class DataRuns(IFleetApi api, AppletContext context, DataNames names, CancellationToken cancel)
{
    /// <summary>The engine and the machines enforce the real limits.</summary>
    private static readonly TimeSpan _stepTimeout = TimeSpan.FromDays(1);

    private readonly HashSet<string> _warned = [];

    public static DataRequest NewRequest(DataRunKind kind, string unit) => new(Guid.NewGuid().ToString("N"), kind, unit);

    public static string PauseOf(DataSnapshot snapshot) =>
        string.Create(CultureInfo.InvariantCulture, $"{snapshot.Pause.TotalSeconds:0.00}s");

    public static string SizeOf(long bytes) => bytes switch
    {
        1 => "1 byte",
        < 1024 => $"{bytes} bytes",
        _ => Resources.Size(bytes),
    };

    /// <exception cref="FleetApiException">The run is refused, or has failed.</exception>
    public async Task<DataRun> RunAsync(DataRequest request)
    {
        var run = await new WaitingLine(api, context).SendAsync(() => api.Data.BeginDataRunAsync(request, cancel), cancel);
        if (run.Steps.Length == 0 && request.MachineId is not null)
        {
            await context.Out.WriteLineAsync($"The data of {request.Unit} is on {Legend(run.To)} already.");
        }

        var watch = new OperationWatch(context, $"It continues in the cluster until {Hint.Of("data abort", request.Unit)}.");
        for (int told = 0; told < run.Done || !run.IsOver;)
        {
            if (told < run.Done)
            {
                await TellAsync(run, run.Steps[told++]);
            }
            else
            {
                run = await AwaitProgressAsync(run, watch);
            }
        }

        if (run.Error is { } error)
        {
            throw new FleetApiException(error) { Advice = DescribeFailure(run) };
        }

        if (run.StopsUnits && await FinalState.JudgeAsync(api, context, [request.Unit], cancel) != ExitCode.Success)
        {
            throw new FleetApiException($"the data of {request.Unit} is on {Legend(run.To)}, but the unit does not work");
        }

        return run;
    }

    public async Task AbortAsync(string unit)
    {
        var run = await api.Data.AbortDataRunAsync(unit, cancel);
        await context.Out.WriteLineAsync($"Aborted {run.Title}. {DescribeFailure(run)}".TrimEnd());
    }

    private async Task<DataRun> AwaitProgressAsync(DataRun seen, OperationWatch watch)
    {
        return (await watch.UntilAsync(ReadAsync, now => WhyOpen(now.Run, now.Waiting), _stepTimeout, cancel)).Run;

        string? WhyOpen(DataRun now, string? waiting) =>
            now.IsOver || now.Done > seen.Done ? null : waiting ?? "the engine has not taken the next step yet";

        async Task<(DataRun Run, string? Waiting)> ReadAsync(CancellationToken limit)
        {
            var report = (await api.Data.ListBackupsAsync(seen.Request.Unit, limit)).FirstOrDefault();
            var run = report?.Runs.FirstOrDefault(one => one.Request.Id == seen.Request.Id);
            return (run ?? throw new FleetApiException($"the registry has forgotten {seen.Title}"), report!.Waiting);
        }
    }

    private async Task TellAsync(DataRun run, DataStep step)
    {
        foreach (string line in Describe(run, step))
        {
            await context.Out.WriteLineAsync(line);
        }

        foreach (string warning in (step.Result?.Warnings ?? []).Where(_warned.Add))
        {
            await context.Error.WriteLineAsync($"WARNING: {warning}");
        }

        foreach (string note in (step.Result?.Notes ?? []).Where(_warned.Add))
        {
            await context.Error.WriteLineAsync($"Note: {note}");
        }
    }

    private IEnumerable<string> Describe(DataRun run, DataStep step)
    {
        string machine = Legend(step.Machine);
        if (step.Result?.Snapshot is { } snapshot)
        {
            string line = Describe(step, snapshot, machine, run.Request.Options);
            return run.Request.Options.Repairs ? [line, $"The repository of {step.Unit} has passed the check of all its data."] : [line];
        }

        return step.Action switch
        {
            DataAction.Verify => [$"The repository of {step.Unit} has passed its check."],
            DataAction.Stop when step.Result is { Warnings: [] } => [$"Took {string.Join(", ", run.Units)} off {machine}"],
            DataAction.Install => (step.Result?.SetAside ?? []).Select(path => $"Set the earlier files aside in {path} on {machine}"),
            DataAction.Start when run.Request.Kind == DataRunKind.Move =>
                [$"Moved {string.Join(", ", run.Units)} to {machine}. The older copy stays on {Legend(run.From!)}."],
            DataAction.Start => run.Steps.Where(one => one.Action == DataAction.Install)
                .Select(install => $"Restored {install.Unit} on {machine}."),
            _ => [],
        };
    }

    private string Describe(DataStep step, DataSnapshot snapshot, string machine, DataOptions options)
    {
        string content = $"{snapshot.Id} ({SizeOf(snapshot.Bytes)} in {snapshot.Files} {(snapshot.Files == 1 ? "file" : "files")})";
        string age = TimeText.Ago(TimeSpan.FromSeconds(Math.Ceiling((context.Time.GetUtcNow() - snapshot.Time).TotalSeconds)));
        return step.Action switch
        {
            DataAction.Check => $"{machine} can read the snapshot {snapshot.Id}, and has room for it",
            DataAction.Download => $"Downloaded the snapshot {content}, made {age}, to {machine}",
            DataAction.Verify when options.Path is { } path =>
                $"Fetched {path} from the snapshot {snapshot.Id}, made {age}, into {options.Into} on {machine}",
            DataAction.Verify => $"The snapshot {content}, made {age}, matches its manifest.",
            _ when snapshot.Pause > TimeSpan.Zero => $"Saved {step.Unit} as the snapshot {content}, with a pause of {PauseOf(snapshot)}",
            _ => $"Saved {step.Unit} as the snapshot {content}",
        };
    }

    /// <summary>Says which copy is the current one now.</summary>
    private string? DescribeFailure(DataRun run)
    {
        if (!run.StopsUnits)
        {
            return null;
        }

        if (run.HasReached(DataAction.Switch))
        {
            return $"The new copy on {Legend(run.To)} is the current one, and stays so: see {Hint.Of("why", run.Request.Unit)}.";
        }

        if (run.Request.Options.IsInPlace && run.HasReached(DataAction.Download))
        {
            return "The earlier files may be deleted already, so the unit waits until you run the restore again.";
        }

        if (run.HasReached(DataAction.Install) && run.From == run.To)
        {
            return "The earlier files may have been set aside already. The unit then starts on those of the snapshot, or waits if "
                + "it lacks some of them. To finish the restore, run it again.";
        }

        return run.HasReached(DataAction.Stop)
            ? "The units keep the copy that they had, and return to it."
            : "Nothing was stopped.";
    }

    private string Legend(string machineId) => names.Legend(machineId, isFull: false);
}
