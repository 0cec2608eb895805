using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Apps;

/// <summary>The units that an application has in the cluster, including its templates.</summary>
internal sealed class AppUnits(string app, ImmutableArray<string> units)
{
    private readonly HashSet<string> _units = [.. units];

    public string Name => app;

    /// <summary>The answer also proves that the fleetd knows all fields of a <see cref="DeployRequest"/>.</summary>
    /// <param name="feature">What the user has asked for.</param>
    public static async Task<AppEntry[]> ListAsync(IOperationsApi operations, string feature, CancellationToken cancel)
    {
        try
        {
            return await operations.ListAppsAsync(cancel);
        }
        catch (FleetApiException unknown) when (unknown.IsNotOffered)
        {
            throw new FleetApiException($"this fleetd is too old for {feature}: upgrade it, or use a newer one", unknown);
        }
    }

    public bool Contains(string unit) => _units.Contains(unit);

    /// <summary>Returns the units that the words mean, or all units if there is no word.</summary>
    /// <exception cref="FleetApiException">A word means no unit of the application.</exception>
    public ImmutableArray<string> Select(IReadOnlyList<string> words) => words.Count == 0 ? units : [.. words.SelectMany(Find).Distinct()];

    /// <summary>Like <see cref="Select"/>, without templates.</summary>
    public ImmutableArray<string> SelectInstances(IReadOnlyList<string> words) => Select(words).RemoveAll(UnitName.IsTemplate);

    private string[] Find(string word)
    {
        string[] found = [.. units.Where(unit => UnitPatterns.Means(word, unit, app))];
        return found.Length > 0 ? found : throw new FleetApiException($"the application {app} has no unit '{word}'")
        {
            Advice = $"See 'fleetctl list-units --app {app}'.",
        };
    }
}
