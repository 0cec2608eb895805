using Xunit.v3;

namespace Coreutil.FunctionalTests;

/// <summary>
/// Lets <c>./build.sh test</c> run a functional test too, with the managed build. The test must be quick, and use no fixed port.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LoopbackTestAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Suite", "Loopback")];
}
