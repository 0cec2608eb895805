using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Runs services with <c>Once=true</c>. A file runs at most once, because a machine starts it only after it has written its claim with
/// compare-and-swap, and only if the registry had no run of that file. A claim that its machine cannot finish gets an unknown result. Only
/// the engine removes a run, when a user restarts the job.
/// </summary>
internal sealed class JobRuns(
    IRegistry registry, LocalUnits units, OpenRuns open, RunEnds ends, string machineId, TimeProvider time, ILogger log) : IRunKeeper
{
    /// <summary>The record of a job that has ended is read this often, because the store may have been restored from a backup.</summary>
    private static readonly TimeSpan _checkPeriod = TimeSpan.FromSeconds(30);

    // Claims that may be in the store although no answer has come. Their jobs have not been started.
    private readonly Dictionary<string, UnitRun> _unanswered = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _checked = new(StringComparer.Ordinal);

    // The jobs whose start this fleetd has asked for. The previous one may have ended just before it asked.
    private readonly HashSet<string> _requested = new(StringComparer.Ordinal);

    public async Task StartAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        open.Remove(name);
        string hash = unit.Application.OnceHash!;
        var record = await registry.ChangeRunsAsync(name, Claim, cancel) ?? throw new InvalidDataException("it is destroyed");
        _checked[name] = time.GetTimestamp();
        if (_unanswered.GetValueOrDefault(name) is not { } claim || record.Last != claim)
        {
            _unanswered.Remove(name);
            log.RunNotRepeated(name, record.Last!.Outcome);
            units.SetLaunched(name, isLaunched: true);
            return;
        }

        open.Add(name, claim);
        open.Permit(name);
        _unanswered.Remove(name);
        await LaunchAsync(name, claim, cancel);

        RunRecord Claim(RunRecord found)
        {
            if (found.Withdrawn == hash)
            {
                throw new InvalidDataException("its deployment has failed, so it does not begin");
            }

            if (found.RunOf(hash) is not { } earlier)
            {
                return new(_unanswered[name] = new(machineId, time.GetUtcNow(), RunResult.Running), hash);
            }

            return earlier == _unanswered.GetValueOrDefault(name) ? found : found.Abandon();
        }
    }

    public async Task ObserveAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (open.Find(name) is { } run)
        {
            // A job with attempts keeps its permit, so the permit is no proof that it has not run.
            bool isUnused = !_requested.Contains(name) && !unit.Application.HasAttempts && open.HasPermit(name);
            if (isUnused && !await ends.HasBegunAsync(name, run, cancel))
            {
                await LaunchAsync(name, run, cancel);
            }
            else if (await ends.OfStartAsync(name, run, isStopping: false, cancel) is { } ended)
            {
                await FinishAsync(name, ended, cancel);
            }
        }
        else if (!_checked.TryGetValue(name, out long stamp) || time.GetElapsedTime(stamp) >= _checkPeriod)
        {
            await CheckAsync(name, unit, cancel);
        }
    }

    public async Task BeforeStopAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (open.Find(name) is { } run)
        {
            await FinishAsync(name, await ends.OfStartAsync(name, run, isStopping: true, cancel) ?? run.Lose(RunEnds.Stopped), cancel);
        }

        _checked.Remove(name);
        _requested.Remove(name);
    }

    private async Task LaunchAsync(string name, UnitRun claim, CancellationToken cancel)
    {
        _requested.Add(name);
        try
        {
            await units.LaunchAsync(name, cancel);
        }
        catch (Exception refusal) when (ExpectedFailure.Is(refusal))
        {
            // The start is not repeated, because a request without an answer may have been carried out.
            await FinishAsync(name, ends.Fail(claim, refusal.Message), cancel);
            units.SetLaunched(name, isLaunched: true);
        }
    }

    /// <summary>The end replaces an unknown result too. Another machine writes that while this one is cut off.</summary>
    private async Task FinishAsync(string name, UnitRun ended, CancellationToken cancel)
    {
        await registry.ChangeRunsAsync(name, found => found.With(ended), cancel);
        open.Remove(name);
        log.RunEnded(name, ended.Outcome);
    }

    /// <summary>This machine is done with the job, so a record without a result is older than that.</summary>
    private async Task CheckAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        string hash = unit.Application.OnceHash!;
        var order = await registry.ReadOrderAsync(name, machineId, cancel);
        if (order == new UnitOrder(new(name, unit.Hash, TargetState.Launched), machineId))
        {
            var lost = new UnitRun(machineId, time.GetUtcNow(), RunResult.Running).Lose("the registry has lost its record");
            await registry.ChangeRunsAsync(name, found => found.RunOf(hash) is null ? new(lost, hash) : found.Abandon(), cancel);
        }

        _checked[name] = time.GetTimestamp();
    }
}
