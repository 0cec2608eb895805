using Xunit.v3;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>Makes <c>./build.sh test-system PATTERN</c> build the <see cref="EarlierRelease"/> if the pattern matches this test.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class NeedsEarlierReleaseAttribute : Attribute, ITraitAttribute
{
    public static bool IsOnCurrentTest => TestContext.Current.Test?.Traits.GetValueOrDefault("Needs")?.Contains("EarlierRelease") == true;

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Needs", "EarlierRelease")];
}
