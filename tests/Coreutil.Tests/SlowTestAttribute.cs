using Xunit.v3;

namespace Coreutil.Tests;

/// <summary>Leaves a test to <c>./build.sh test-system</c>, because its cases take several seconds together.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SlowTestAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Suite", "System")];
}
