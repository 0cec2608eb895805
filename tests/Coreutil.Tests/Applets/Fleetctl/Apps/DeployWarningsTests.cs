using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Loading;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md: valid files that would surprise their author.
public sealed class DeployWarningsTests
{
    private const string Oneshot = "[Service]\nType=oneshot\n";

    [Theory]
    [InlineData("web.container", "", "stays down after a crash")]
    [InlineData("job.service", Oneshot, "runs it again")]
    [InlineData("web@.service", "", "has no instance")]
    public void A_file_that_lacks_a_setting_is_named(string path, string text, string warning) =>
        Assert.Single(DeployWarnings.Find([Local(path, text)], "a", stored: [])).Says(warning);

    [Theory]
    [InlineData("web.service", "")]
    [InlineData("web.container", "[Service]\nRestart=no\n")]
    [InlineData("job.container", "[X-Fleet]\nOnce=true\n")]
    [InlineData("job.container", $"{Oneshot}RemainAfterExit=yes\n")]
    [InlineData("job.service", $"{Oneshot}[X-Fleet]\nGlobal=true\n")]
    [InlineData("web@.service", "[X-Fleet]\nInstances=1\n")]
    [InlineData("echo.socket", "[Socket]\nAccept=yes\n")]
    public void A_file_that_states_its_intention_gets_no_warning(string path, string text) =>
        Assert.Empty(DeployWarnings.Find([Local(path, text)], "a", stored: []));

    [Theory]
    [InlineData("job.service", Oneshot, "job.timer")]
    [InlineData("web@.service", "", "web@1.service")]
    public void A_local_or_stored_timer_or_instance_ends_the_warning(string path, string text, string other)
    {
        Assert.Empty(DeployWarnings.Find([Local(path, text), Local(other, "")], "a", stored: []));
        Assert.Empty(DeployWarnings.Find([Local(path, text)], "a", stored: [new(other, "launched", "launched", "m1", [])]));
    }

    private static LocalUnit Local(string path, string text) =>
        new(path.Replace(".container", ".service", StringComparison.Ordinal), path, new(UnitText.Read(text)));
}
