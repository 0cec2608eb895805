using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Loading;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md: valid files that would surprise their author.
public sealed class DeployRemarksTests
{
    private const string Oneshot = "[Service]\nType=oneshot\n";

    [Theory]
    [InlineData("web.container", "", "note: web.container stays down after a crash")]
    [InlineData("job.service", Oneshot, "harm: job.service has Type=oneshot")]
    [InlineData("web@.service", "", "note: web@.service has no instance")]
    public void A_file_that_lacks_a_setting_is_named(string path, string text, string remark) =>
        Assert.Single(Find([Local(path, text)], stored: [])).Says(remark);

    [Theory]
    [InlineData("web.service", "")]
    [InlineData("web.container", "[Service]\nRestart=no\n")]
    [InlineData("job.container", "[X-Fleet]\nOnce=true\n")]
    [InlineData("job.container", $"{Oneshot}RemainAfterExit=yes\n")]
    [InlineData("job.service", $"{Oneshot}[X-Fleet]\nGlobal=true\n")]
    [InlineData("job.service", $"{Oneshot}[X-Fleet]\nOnce=false\n")]
    [InlineData("web@.service", "[X-Fleet]\nInstances=1\n")]
    [InlineData("echo.socket", "[Socket]\nAccept=yes\n")]
    public void A_file_that_states_its_intention_gets_no_remark(string path, string text) =>
        Assert.Empty(Find([Local(path, text)], stored: []));

    [Theory]
    [InlineData("job.service", Oneshot, "job.timer")]
    [InlineData("web@.service", "", "web@1.service")]
    public void A_local_or_stored_timer_or_instance_ends_the_remark(string path, string text, string other)
    {
        Assert.Empty(Find([Local(path, text), Local(other, "")], stored: []));
        Assert.Empty(Find([Local(path, text)], stored: [new(other, "launched", "launched", "m1", [])]));
    }

    [Fact]
    public void A_socket_that_needs_a_template_on_its_host_is_a_harm() =>
        Assert.Single(Find([Local("echo.socket", "[Socket]\nAccept=yes\n"), Local("echo@.service", "[X-Fleet]\nInstances=1\n")], []))
            .Says("harm: echo.socket has Accept=yes");

    private static string[] Find(List<LocalUnit> units, UnitEntry[] stored)
    {
        var remarks = new DeployRemarks(units, "a", stored);
        var harms = remarks.AddHarms().SelectMany(unit => unit.Harms);
        return [.. remarks.Notes.Select(note => $"note: {note}"), .. harms.Select(harm => $"harm: {harm.Text}")];
    }

    private static LocalUnit Local(string path, string text) =>
        new(path.Replace(".container", ".service", StringComparison.Ordinal), path, new(UnitText.Read(text)));
}
