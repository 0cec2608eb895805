using Xunit.v3;

namespace Coreutil.Tests;

/// <summary>
/// Leaves a test to <c>./build.sh test-system</c>, because it needs a program that <c>./build.sh test</c> does not provide.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class SystemTestAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Suite", "System")];
}
