using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Admission.Proposals;

/// <summary>What a command would do to the units of the cluster.</summary>
/// <param name="Changed">The units that it creates, replaces or starts, as they would be.</param>
public sealed record Proposal(RegistrySnapshot Before, IReadOnlyCollection<Job> Changed)
{
    public IReadOnlyCollection<string> Removed { get; init; } = [];

    /// <summary>The present names of the renamed units, by their new names.</summary>
    public IReadOnlyDictionary<string, string> Renamed { get; init; } = ImmutableDictionary<string, string>.Empty;

    public ProposalKind Kind { get; init; }

    /// <summary>The deployment brings stored files back.</summary>
    public bool IsRollback { get; init; }

    /// <summary>The application of a deployment, or null.</summary>
    public string? App { get; init; }

    /// <summary>The record that the application of a deployment will have. Null if it is permanent then.</summary>
    public Preview? Preview { get; init; }

    /// <summary>What the permanent application of a deployment shares on purpose.</summary>
    public string[] Shares { get; init; } = [];

    /// <inheritdoc cref="Api.DeployRequest.Abandons"/>
    public string[] Abandons { get; init; } = [];

    /// <inheritdoc cref="Api.DeployRequest.IsIsolated"/>
    public bool IsIsolated { get; init; }

    public bool IsDeployment => Kind is ProposalKind.Deployment or ProposalKind.FilesOnly;

    internal ImmutableSortedDictionary<string, Job> UnitsAfter =>
        Before.Jobs.RemoveRange(Removed).SetItems(Changed.Select(job => KeyValuePair.Create(job.Name, job)));

    /// <summary>False for a unit that is only submitted.</summary>
    internal bool MayStart(Job job) => IsDeployment || job.TargetState != TargetState.Inactive;

    /// <summary>The commands of fleet 1.0 treat a unit with only its settings as they always did.</summary>
    internal bool ChecksDataOf(Job job) =>
        IsDeployment || (MayStart(job) && (job.Requirements.IsSticky || job.Application.Used is not null));

    /// <summary>Returns the preview that has the unit after the command, or null.</summary>
    internal Preview? FindPreviewOf(Job job) => App is not null && job.App == App ? Preview : Before.FindPreviewOf(job);

    /// <summary>Returns a unit as a command outside a deployment leaves it. A new instance is deployed if its template is.</summary>
    /// <param name="target">Null: the command sets no desired state.</param>
    internal static Job UnitOf(string name, StoredUnit file, TargetState? target, RegistrySnapshot snapshot)
    {
        if (snapshot.Jobs.TryGetValue(name, out var present))
        {
            return present.With(file) with { TargetState = target ?? present.TargetState };
        }

        var template = snapshot.Jobs.GetValueOrDefault(Instance.ServiceOf(name));
        var planned = Job.Planned(name, file, target ?? TargetState.Inactive);
        return planned with { App = template?.App, IsDeployed = template?.IsDeployed == true };
    }
}

/// <summary>How much of the user's intention a proposal shows. A rule demands only what cannot follow in a later request.</summary>
public enum ProposalKind
{
    /// <summary>All units of one command line. Units that they need may follow.</summary>
    Command,

    /// <summary>One request of fleet's v1 API. Its command line may have further units.</summary>
    SingleUnit,

    /// <summary>The files of a deployment or a rollback. They must work as they are.</summary>
    Deployment,

    /// <summary>The files of a deployment without a cluster, so the other units, the secrets and the machines are unknown.</summary>
    FilesOnly,
}
