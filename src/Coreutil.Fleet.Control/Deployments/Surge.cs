using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Decides about the extra instances of <c>deploy --surge</c> and <c>Surge=true</c>: a further number of a template, or the
/// <see cref="StandIn"/> of one unit. They are no steps, so the history and a rollback do not see them.
/// <para>
/// A step stops a working instance only while the extra instance of its service is healthy with the file that the step brings: the new
/// one, or the old one in a restore. The extra instance gets another file only at that point, when the service has all its own instances.
/// It stays until the deployment is done or its service is restored, so it also serves while a failed instance gets its old file back.
/// </para>
/// <para>
/// The registry has no other record of an extra instance than its <see cref="SurgeMark"/>. So an engine can end after any write, and the
/// next one removes each marked unit whose deployment is over.
/// </para>
/// </summary>
internal sealed class Surge(Deployment deployment, ClusterState state)
{
    private readonly StepChanges _changes = new(deployment, state);
    private readonly EarlyRestarts _restarts = new(deployment, state);
    private readonly ImmutableArray<string> _planned = deployment.Plan.Surge ?? [];
    private readonly HashSet<string> _withStandIn = [.. deployment.Plan.StandIns ?? []];
    private readonly Job[] _extras = deployment.Plan is { Surge: null, StandIns: null }
        ? []
        : [.. state.Jobs.Values.Where(job => job.Requirements.ExtraOf == deployment.Number)];

    /// <summary>Returns the removal of an extra instance that no move, restart or deployment needs any more, or null.</summary>
    public static RolloutAction.ChangeExtra? RemoveLeftover(ClusterState state, IEnumerable<string> extras, params string[] ofRestarts)
    {
        return Remove(extras.Select(name => state.Jobs[name]).FirstOrDefault(job => !IsUsed(job) || IsOrphan(job, state)));

        bool IsUsed(Job job) => job.Name == state.Move?.Extra || ofRestarts.Contains(job.Name)
            || state.Deployments.Any(open => open.Number == job.Requirements.ExtraOf);
    }

    public static ClusterState WithoutExtras(ClusterState state) =>
        state with { Jobs = state.Jobs.RemoveRange(state.Jobs.Values.Where(job => job.IsExtra).Select(job => job.Name)) };

    /// <summary>Returns why the new version has failed for good in an extra instance, or null.</summary>
    public OperationReason? FindFailure() => _extras
        .Select(job => Describe(ReasonCode.UnitFailed, job, FindFailure(job) ?? FindRelapse(job)))
        .FirstOrDefault(failure => failure is not null);

    /// <summary>Returns what must happen before the batch begins, or <paramref name="begin"/> if its extra instance is ready.</summary>
    /// <param name="observe">Returns the time for which a file must stay healthy before the first instance stops for it.</param>
    public RolloutAction Before(ImmutableArray<DeployStep> batch, RolloutAction.Advance begin, Func<Job[], TimeSpan> observe)
    {
        var served = new HashSet<string>(StringComparer.Ordinal);
        var untested = new List<Job>();
        foreach (var step in batch.Where(NeedsExtra))
        {
            if (FindWanted(step) is not { } wanted || !served.Add(wanted.Name))
            {
                continue;
            }

            // No waiting would bring a lost machine back, and the service must not keep the failed version for that.
            var present = Array.Find(_extras, extra => extra.Name == wanted.Name);
            if (deployment.IsRestoring && Schedule.HasNoPlace(wanted, state, new(state)))
            {
                return Remove(present) ?? (RolloutAction)begin;
            }

            if (present?.Version != wanted.Version)
            {
                return new RolloutAction.ChangeExtra(wanted.Name, present?.Version, wanted.Unit);
            }

            if (Describe(ReasonCode.NotHealthy, wanted, FindTrouble(wanted)) is { } trouble)
            {
                return new RolloutAction.Wait(trouble);
            }

            if (_withStandIn.Contains(step.Unit) || !IsTested(step))
            {
                untested.Add(wanted);
            }
        }

        if (untested.Count == 0)
        {
            return begin;
        }

        int restarts = untested.Sum(extra => _restarts.CountAllowed(extra, extra.TargetMachine, isNew: false));
        return EarlyRestarts.WithProof(begin with { After = observe([.. untested]) }, restarts);
    }

    /// <summary>Returns the removal of an extra instance whose service is restored, or null.</summary>
    public RolloutAction? RemoveRestored(ImmutableArray<DeployStep> applied) =>
        Remove(Array.Find(_extras, extra => applied.All(step => !Serves(extra, step))));

    /// <summary>Removes the extra instances before the end. One that does not stop delays the end, but fails no deployment.</summary>
    public RolloutAction End(DeployProgress end)
    {
        if (Remove(_extras.FirstOrDefault()) is { } removal)
        {
            return removal;
        }

        var numbered = state.States.Keys.Where(unit => FindPlanned(Instance.ServiceOf(unit)) is not null);
        var removed = numbered.Concat(_withStandIn.Select(StandIn.NameOf)).Where(unit => !state.Jobs.ContainsKey(unit));
        bool isStopping = removed.Any(unit => state.HoldersOf(unit).Any(state.HasAgent));
        return new RolloutAction.Advance(end, isStopping ? deployment.Plan.Pace.Timeout : default);
    }

    private static RolloutAction.ChangeExtra? Remove(Job? extra) => extra is null ? null : new(extra.Name, extra.Version, Next: null);

    private static OperationReason? Describe(string code, Job extra, string? trouble) =>
        trouble is null ? null : new(code, $"the extra instance {extra.Name} {trouble}", extra.Name, extra.TargetMachine);

    /// <summary>A user who stops a unit expects that nothing writes to its data any more.</summary>
    private static bool IsOrphan(Job extra, ClusterState state) =>
        extra.Requirements.StandsFor is { } unit && state.Jobs.GetValueOrDefault(unit)?.TargetState != TargetState.Launched;

    /// <summary>Returns the extra instance with the file that the step brings, or null if that file can have none.</summary>
    private Job? FindWanted(DeployStep step)
    {
        if (state.FindFile(_changes.WantedFile(step)!) is not { } file)
        {
            return null;
        }

        var present = Array.Find(_extras, extra => Serves(extra, step));
        if (!_withStandIn.Contains(step.Unit))
        {
            string name = present?.Name ?? ChooseName(Instance.ServiceOf(step.Unit));
            var marked = SurgeMark.Add(file, name, deployment.Number);
            return present?.With(marked) ?? Job.Planned(name, marked, TargetState.Launched);
        }

        // An old file without Surge=true never runs twice. The stand-in then keeps the new file until its unit is restored.
        var unit = SurgePlan.After(step, file);
        if (!StandIn.IsWanted(unit))
        {
            return null;
        }

        var standIn = StandIn.Of(unit, deployment.Number);
        return present?.With(standIn.Unit) ?? standIn;
    }

    /// <summary>
    /// An instance may be down only for a moment, so it gets no untested file either. A restore frees such an instance at once, and needs
    /// the old file to work only where it did before the deployment.
    /// </summary>
    private bool NeedsExtra(DeployStep step) =>
        step.From is not null && state.Jobs.TryGetValue(step.Unit, out var job) && IsPlannedFor(job) && _changes.Changes(step)
        && (!deployment.IsRestoring || (step.Healthy.Contains(step.Unit) && !Readiness.IsDown(state, new(step.Unit))));

    private string? FindFailure(Job extra) =>
        _restarts.AreAllowed(extra, extra.TargetMachine, isNew: false) ? null : Readiness.FindFailure(state, extra, extra.TargetMachine);

    /// <summary>
    /// An extra instance was healthy before any instance got its file. It has run longest, so it is the first to show a late failure.
    /// </summary>
    private string? FindRelapse(Job extra)
    {
        var last = deployment.Plan.Steps.Take(deployment.Progress.Applied)
            .Where(step => step is { From: not null, Target: TargetState.Launched })
            .LastOrDefault(step => Serves(extra, step));
        bool hasPassed = last is not null && FindWanted(last)?.Unit == extra.Unit;
        return hasPassed && state.StateOf(extra, extra.TargetMachine) is { TroubleCode: TroubleCode.CheckFailed, IsBusy: false } failing
            ? failing.Trouble
            : null;
    }

    private bool IsPlannedFor(Job job) => _withStandIn.Contains(job.Name)
        ? SurgePlan.CanHaveStandIn(job)
        : FindPlanned(job.Service) is not null && SurgePlan.CanSurge(job);

    private bool Serves(Job extra, DeployStep step) => _withStandIn.Contains(step.Unit)
        ? extra.Requirements.StandsFor == step.Unit
        : extra.Requirements.StandsFor is null && extra.Service == Instance.ServiceOf(step.Unit);

    private string? FindPlanned(string service) => _planned.FirstOrDefault(name => Instance.ServiceOf(name) == service);

    /// <summary>A user may have given the planned name to an ordinary instance since the plan was made.</summary>
    private string ChooseName(string service) => FindPlanned(service) is { } name && !state.Jobs.ContainsKey(name)
        ? name
        : SurgePlan.ChooseName(service, [.. state.Jobs.Keys, .. _planned]);

    private string? FindTrouble(Job extra)
    {
        if (extra.TargetState != TargetState.Launched)
        {
            return "was stopped by a user";
        }

        bool isRestarting = state.Restarts.Any(restart => restart.IsUnderWay && restart.Units.Contains(extra.Name));
        return isRestarting ? "is being restarted" : Readiness.FindTrouble(state, extra, extra.TargetMachine);
    }

    /// <summary>True if the same file has passed in another instance of the service.</summary>
    private bool IsTested(DeployStep step) => !deployment.IsRestoring && deployment.Plan.Steps.Take(deployment.Progress.Checked)
        .Where(other => Instance.ServiceOf(other.Unit) == Instance.ServiceOf(step.Unit))
        .Any(other => other.To == step.To && other.Healthy.Contains(other.Unit));
}
