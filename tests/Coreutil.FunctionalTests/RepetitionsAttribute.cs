using Xunit.v3;

namespace Coreutil.FunctionalTests;

/// <summary>
/// Marks a test with cases that repeat the path of another one, such as on a second store. The test calls <see cref="Repetition"/> for
/// those, so CI skips them, and <c>./build.sh test-long</c> finds them by this attribute.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class RepetitionsAttribute : Attribute, ITraitAttribute
{
    public const string Suite = "Repetitions";

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new(nameof(Suite), Suite)];
}

internal static class Repetition
{
    private static bool IsLongRun => TestSetting.Of("COREUTIL_REPETITIONS", 0) != 0;

    public static void LeaveToLongRun(bool when = true)
    {
        bool isMarked = TestContext.Current.Test!.Traits.Values.Any(values => values.Contains(RepetitionsAttribute.Suite));
        Assert.True(isMarked || !when, "this test needs [Repetitions], because nothing would run it otherwise");
        Assert.SkipWhen(when && !IsLongRun, "./build.sh soak --target repetitions runs this test");
    }
}
