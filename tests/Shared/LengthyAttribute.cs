using System.Reflection;
using Xunit.v3;

namespace Coreutil.Tests.Shared;

/// <summary>Leaves a test to <c>./build.sh test-long</c>, because CI has no time for it. A pattern that matches it also runs it.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LengthyAttribute : BeforeAfterTestAttribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Suite", "Lengthy")];

    public override void Before(MethodInfo methodUnderTest, IXunitTest test)
    {
        bool hasTime = TestSetting.Of("COREUTIL_LENGTHY", 0) == 1 || TestSetting.Of("COREUTIL_SOAK", 0) == 1;
        Assert.SkipUnless(hasTime, "./build.sh soak --target lengthy runs this test");
    }
}
