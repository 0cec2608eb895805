using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Deployments;

/// <summary>The next thing that the engine does for a deployment.</summary>
public abstract record RolloutAction
{
    private RolloutAction()
    {
    }

    public sealed record Change(ImmutableArray<VersionChange> Units) : RolloutAction;

    /// <summary>Creates the extra instance of a service, gives it another file, or destroys it.</summary>
    public sealed record ChangeExtra(string Unit, JobVersion? Present, StoredUnit? Next) : RolloutAction;

    /// <summary>The deployment fails with this reason if it lasts until the timeout.</summary>
    public record Wait(OperationReason Reason) : RolloutAction;

    /// <summary>A unit without a step is not healthy. At the timeout the deployment ends without a restore.</summary>
    public sealed record WaitForUnchanged(OperationReason Reason) : Wait(Reason);

    /// <summary>Marks the record of a job, unless a machine has claimed its run by then.</summary>
    public sealed record CancelJob(string Unit, string OnceHash) : RolloutAction;

    /// <summary>The timeout does not run meanwhile, because the move has a limit of its own.</summary>
    public sealed record WaitForMove(OperationReason Reason) : Wait(Reason);

    /// <param name="After">The time for which this must have been the answer.</param>
    public sealed record Advance(DeployProgress Progress, TimeSpan After = default) : RolloutAction
    {
        /// <summary>Makes this another answer after each restart in the batch, also after one too quick for a state of its own.</summary>
        public int Restarts { get; init; }
    }

    public sealed record Replan(ImmutableArray<DeployStep> Steps) : RolloutAction;

    /// <summary>Unloads a renamed unit, or loads it again.</summary>
    public sealed record SetTarget(string Unit, TargetState Present, TargetState Next) : RolloutAction;
}

/// <param name="Present">Null: the unit is created with <paramref name="FirstTarget"/>.</param>
/// <param name="Next">Null: the unit is destroyed.</param>
public sealed record VersionChange(string Unit, JobVersion? Present, JobVersion? Next, TargetState FirstTarget)
{
    /// <summary>Another desired state for a present unit, which is then either loaded or launched.</summary>
    public TargetState? Switch { get; init; }

    /// <summary>The new unit takes the place of one that a user has stopped, so no other unit may start it.</summary>
    public bool IsStopped { get; init; }

    /// <inheritdoc cref="DeployStep.Runs"/>
    public string? Runs { get; init; }
}
