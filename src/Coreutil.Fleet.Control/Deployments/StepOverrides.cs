using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Deployments;

/// <summary>What the steps of a deployment must respect besides its files.</summary>
public sealed class StepOverrides
{
    /// <summary>The units that go after the steps, so that their triggers no longer count.</summary>
    public HashSet<string> Removed { get; init; } = [];

    /// <summary>The desired states of present units that get another one, and of new units that do not get the usual one.</summary>
    public Dictionary<string, TargetState> Targets { get; } = [];

    /// <summary>The units that get no step, even if their template has a file.</summary>
    public HashSet<string> Kept { get; } = [];

    /// <summary>The stored records of the runs that new units had before they were pruned.</summary>
    public Dictionary<string, string> Runs { get; init; } = [];

    /// <summary>The present names of the renamed units, by their new names.</summary>
    public IReadOnlyDictionary<string, string> Renamed { get; init; } = new Dictionary<string, string>();

    /// <summary>Sentences for the user about these decisions.</summary>
    public List<string> Remarks { get; } = [];
}
