using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Guests;

/// <summary>One thing that a unit of a preview has in common with a permanent unit.</summary>
/// <param name="Kind">A host, service, secret or directory.</param>
/// <param name="Name">The word with which <c>--share</c> states that it is meant.</param>
/// <param name="Risk">Continues "so".</param>
internal sealed record Sharing(Job Guest, Job Owner, string Kind, string Name, string Risk)
{
    /// <summary>Null if the preview only could do harm.</summary>
    public Harm? Harm { get; init; }

    public override string ToString()
    {
        string owner = Owner.App is { } app ? $"the permanent application {app}" : $"the permanent unit {Owner.Service}";
        return $"{Guest.Service} shares the {Kind} {Name} with {owner}, so {Risk}";
    }
}

internal enum Harm
{
    TakesVisitors,
    DeletesFiles,
}
