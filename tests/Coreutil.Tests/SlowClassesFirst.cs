using Coreutil.Tests;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer<SlowClassesFirst>]

namespace Coreutil.Tests;

/// <summary>
/// Spreads the classes that wait for real timeouts over the first half of the run. All at once would leave the processor idle, and a late
/// one would run alone for a minute.
/// </summary>
public sealed class SlowClassesFirst : ITestCollectionOrderer
{
    private static readonly string[] _slowNamespaces = ["Coreutil.Tests.Proxy.", "Coreutil.Tests.Cluster."];

    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection
    {
        var shuffled = DefaultTestCollectionOrderer.Instance.OrderTestCollections(testCollections);
        var bySlowness = shuffled.ToLookup(collection => IsSlow(collection.TestCollectionDisplayName));
        var placed = Spread([.. bySlowness[true]], end: 0.5).Concat(Spread([.. bySlowness[false]], end: 1));
        return [.. placed.OrderBy(one => one.Place).Select(one => one.Collection)];
    }

    private static IEnumerable<(T Collection, double Place)> Spread<T>(T[] collections, double end) =>
        collections.Select((collection, index) => (collection, end * index / collections.Length));

    private static bool IsSlow(string name) => _slowNamespaces.Any(slow => name.Contains(slow, StringComparison.Ordinal));
}
