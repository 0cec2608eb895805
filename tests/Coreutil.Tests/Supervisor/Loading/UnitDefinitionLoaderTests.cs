using System.Collections.Immutable;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Supervisor.Loading;

public sealed class UnitDefinitionLoaderTests
{
    // As in systemd, the instance is that of the referring unit, or the name of a unit without an instance.
    [Theory]
    [InlineData("a@1.service", "b@1.service")]
    [InlineData("a.service", "b@a.service")]
    public void A_dependency_on_a_template_refers_to_one_instance_of_it(string name, string wanted)
    {
        var definition = new UnitDefinitionLoader(new SpecifierContext { HostName = "h" })
            .Load(name, new UnitSources("/a.service", "[Unit]\nWants=b@.service c.service\n[Service]\nExecStart=/a\n", ImmutableArray<(string, string)>.Empty, [], []));

        Assert.Equal([wanted, "c.service"], definition.Dependencies.Wants);
    }
}
