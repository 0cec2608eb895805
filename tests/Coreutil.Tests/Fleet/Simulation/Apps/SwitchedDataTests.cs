using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/admission.md, "Notes"
public sealed class SwitchedDataTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public SwitchedDataTests()
    {
        _fleet.Start(Text("v", "Port=auto\nSticky=true"), "pg", "rescue");
        _fleet.Start(Text("v", "Port=auto"), "mail");
        _fleet.Release(Web("pg:15432"));
    }

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_deployment_and_its_rollback_name_both_services_before_their_first_step()
    {
        string deployed = _fleet.Type($"deploy --app a --dry-run {_fleet.Folder(Web("rescue:15433"))}");
        deployed.Says("a-web.service will use the data of rescue in place of pg");
        deployed.Says("'fleetctl maintenance --app a on'");
        _fleet.Release(Web("rescue:15433"));

        var (_, screen) = _fleet.Begin("rollback --app a", TestContext.Current.CancellationToken);
        _fleet.Until(() => screen.Error.Contains("will use the data of pg in place of rescue", StringComparison.Ordinal), step: 0.01);

        Assert.Equal(2, _fleet.RunsOf("a-web").Length);
    }

    [Fact]
    public void The_port_of_the_running_unit_is_refused_for_another_service() =>
        _fleet.Expect(1, $"deploy --app a {_fleet.Folder(Web("rescue:15432"))}").Says("needs a port that leads to pg");

    [Theory]
    [InlineData("pg:15433")]
    [InlineData("pg:15432 rescue:15433")]
    [InlineData("mail:15433")]
    public void Another_port_a_further_service_and_one_without_data_are_no_switch(string connections) =>
        Assert.DoesNotContain("will use the data", _fleet.Release(Web(connections)), StringComparison.Ordinal);

    private static (string, string) Web(string connections) => ("web", Text("v", $"Connect={connections}"));
}
