using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md, "Names".
public sealed class AppUnitsTests
{
    private readonly AppUnits _app = new("a", ["a-idle@.service", "a-web@.service", "a-web@1.service", "a-web@1.timer"]);

    [Theory]
    [InlineData("web", "a-web@1.service")]
    [InlineData("web@", "a-web@1.service")]
    [InlineData("web@.service", "a-web@1.service")]
    [InlineData("web@.container", "a-web@1.service")]
    [InlineData("a-web@.service", "a-web@1.service")]
    [InlineData("idle@", "a-idle@.service")]
    public void Each_name_of_a_template_stands_for_its_instances_if_it_has_any(string word, string unit) =>
        Assert.Equal(unit, Assert.Single(_app.Resolve(word)));

    [Fact]
    public void A_path_is_not_taken_for_the_stored_unit() => Assert.Throws<FleetApiException>(() => _app.Resolve("new/web@1.service"));
}
