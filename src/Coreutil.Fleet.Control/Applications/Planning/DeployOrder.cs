using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>What a user asks of a deployment.</summary>
/// <param name="Files">The files as they were given, by unit.</param>
internal sealed record DeployOrder(IReadOnlyDictionary<string, StoredUnit> Files, string? App)
{
    /// <summary>The files are all that the application has.</summary>
    public bool IsWhole { get; init; }

    /// <summary>The application's units without a file go.</summary>
    public bool IsPruning { get; init; }

    /// <summary>Further units that go.</summary>
    public string[] Remove { get; init; } = [];

    /// <summary>The plan that a rollback undoes, or null.</summary>
    public DeployPlan? Undone { get; init; }

    public string? WhyMalformed()
    {
        if (Remove.Contains(null))
        {
            return "a unit to remove is null";
        }

        if (IsPruning && (App is null || !IsWhole || Files.Count == 0))
        {
            return "--prune needs --app and the application's directory, because it removes all other units";
        }

        return App is null ? null : AppName.WhyBad(App);
    }
}
