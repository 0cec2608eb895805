using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Lets a unit with <c>Surge=true</c> restart only beside a healthy extra instance, or with a warning. The steps name that instance before
/// it is created, and it is removed as soon as no present step does. So no engine can leave one behind.
/// </summary>
internal sealed class RestartSurge(Operation operation, ClusterState state)
{
    /// <summary>An aborted operation keeps its extra instance until the unit that it has stopped is back.</summary>
    public static IEnumerable<string> FindUsed(RegistrySnapshot snapshot) => snapshot.Operations.Values
        .Where(one => one.IsOpen || snapshot.Restarts.Values.Any(restart => restart.Id == one.Id && restart.IsUnderWay))
        .Select(one => one.Pending.FirstOrDefault()?.Extra).OfType<string>();

    /// <summary>Returns what must happen before the unit stops, or null.</summary>
    public OperationAction? Before(OperationStep stop, Job job)
    {
        if (!job.Requirements.AllowsSurge || job.IsExtra || stop.Warning is not null || Readiness.IsDown(state, new(job.Name)))
        {
            return null;
        }

        var extra = ExtraCopy.Of(job, stop.Extra ?? ExtraCopy.ChooseName(job, state), ExtraCopy.OfRestart);
        if ((FindRival(job, extra) ?? ExtraCopy.FindObstacle(job, extra, state)) is { } obstacle)
        {
            return new OperationAction.Advance(Without(job, obstacle));
        }

        if (stop.Extra is null)
        {
            var steps = operation.Pending.Select(step => Serves(extra, job, step) ? step with { Extra = extra.Name } : step);
            return new OperationAction.Advance(operation with { Pending = [.. steps] });
        }

        if (ExtraCopy.CanCreate(extra.Name, state))
        {
            return new OperationAction.ChangeUnits([], new Dictionary<string, StoredUnit> { [extra.Name] = extra.Unit }, [], operation);
        }

        if (ExtraCopy.FindMissing(extra.Name, state) is not { } missing)
        {
            return null;
        }

        var timeout = ExtraCopy.TimeoutOf(missing, operation.Request.Limits);
        return new OperationAction.Wait(missing.Reason, timeout) { Otherwise = Without(job, missing.Reason.Text) };
    }

    /// <summary>An extra instance that does not stop delays the end, but fails no restart.</summary>
    public OperationAction Finish()
    {
        var extras = operation.Finished.Select(step => step.Extra).OfType<string>();
        if (extras.FirstOrDefault(name => state.HoldersOf(name).Any(state.HasAgent)) is not { } stopping)
        {
            return OperationStages.Finish(operation);
        }

        var reason = new OperationReason(ReasonCode.NotStopped, $"the extra instance {stopping} is still stopping");
        return new OperationAction.Wait(reason, operation.Request.Limits.Timeout)
        {
            Otherwise = operation with { Phase = OperationPhase.Done },
        };
    }

    /// <summary>A further number serves for all instances with the same file.</summary>
    private bool Serves(Job extra, Job job, OperationStep step)
    {
        var other = state.Jobs.GetValueOrDefault(step.Unit);
        return step.Unit == job.Name || (extra.Requirements.StandsFor is null && (other?.Service, other?.Unit) == (job.Service, job.Unit));
    }

    /// <summary>A deployment that comes later waits for the extra instance.</summary>
    private string? FindRival(Job job, Job extra)
    {
        string? deployment = state.Jobs.ContainsKey(extra.Name) ? null : Conflicts.FindHolder([job.Name], state)?.Title;
        string? rival = deployment ?? state.DataRuns.FirstOrDefault(run => run.StopsUnits && run.Units.Contains(job.Name))?.Title;
        return rival is null ? null : $"{rival} is under way";
    }

    private Operation Without(Job job, string reason)
    {
        var steps = operation.Pending.Select(step => step with { Extra = null }).ToArray();
        steps[0] = steps[0] with { Warning = ExtraCopy.DescribeLack(job.Name, reason) };
        return operation with { Pending = [.. steps] };
    }
}
