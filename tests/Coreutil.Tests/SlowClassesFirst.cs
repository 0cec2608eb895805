using Coreutil.Tests;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer<SlowClassesFirst>]

namespace Coreutil.Tests;

/// <summary>Starts the classes that wait for real timeouts first. Otherwise a run may end with one of them alone for a minute.</summary>
public sealed class SlowClassesFirst : ITestCollectionOrderer
{
    private static readonly string[] _slowNamespaces = ["Coreutil.Tests.Proxy.", "Coreutil.Tests.Cluster."];

    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection
    {
        var shuffled = DefaultTestCollectionOrderer.Instance.OrderTestCollections(testCollections);
        return [.. shuffled.OrderByDescending(collection => IsSlow(collection.TestCollectionDisplayName))];
    }

    private static bool IsSlow(string name) => _slowNamespaces.Any(slow => name.Contains(slow, StringComparison.Ordinal));
}
