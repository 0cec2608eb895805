using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Previews.Rules;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/previews.md: a preview must state the keys that it shares with production.
public sealed class SharedKeysTests
{
    [Theory]
    [InlineData("/locks/shop", "Keys=/locks/shop", true)]
    [InlineData("/locks/shop/a", "Keys=/locks", true)]
    [InlineData("/", "Keys=/locks", true)]
    [InlineData("/services", "Announce=/services/web/1", true)]
    [InlineData("/locks/shop-pr", "Keys=/locks/shop", false)]
    [InlineData("/locks", "Announce=/services/web/1", false)]
    public void Keys_are_shared_if_one_prefix_contains_the_other(string ofPreview, string ofProduction, bool isShared)
    {
        var shared = SharedThings.Find([Unit("pr-web.service", $"Keys={ofPreview}")], [Unit("web.service", ofProduction)]);

        Assert.Equal(isShared ? [ofPreview] : [], shared.Select(one => one.Name));
    }

    private static Job Unit(string name, string line) => Job.Planned(name, new("", $"[X-Fleet]\n{line}\n"), TargetState.Launched);
}
