using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/operations.md, "Exit codes".
public sealed class FinalStateTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("timer", "[Timer]\nOnCalendar=2099-01-01 UTC\n")]
    [InlineData("socket", "[Socket]\nListenStream=/run/report\n")]
    public void A_trigger_that_can_start_nothing_is_no_success(string type, string text)
    {
        string Deploy(string program) => _fleet.Deploy("a", ("report", Text(program)), ($"report.{type}", $"{text}# {program}\n"));
        _fleet.Type(Deploy("v1"));
        _fleet.Type("unload a-report.service");

        string refusal = _fleet.Expect(1, Deploy("v2"));
        _fleet.Expect(1, Deploy("v2")).Says("a-report.service is unloaded");
        Assert.Equal($"a-report.{type}", Assert.Single(Shortfall.FindAll(ClusterState.Of(_fleet.Registry))).Unit);
        _fleet.Paste(refusal, "load");

        _fleet.Type(Deploy("v2"));
    }

    [Fact]
    public void A_trigger_that_its_user_has_stopped_fails_no_deployment()
    {
        string Deploy(string program) => _fleet.Deploy("a", ("report", Text(program)), ("report.timer", "[Timer]\nOnCalendar=daily\n"));
        _fleet.Type(Deploy("v1"));
        _fleet.Type("unload a-report.timer a-report.service");

        _fleet.Type(Deploy("v2"));
    }

    [Fact]
    public void A_repeated_start_of_a_failed_unit_fails_only_in_the_form_that_waits()
    {
        _fleet.Start(Text("false"), "web");

        _fleet.Type("start web");
        _fleet.Expect(1, "start --wait 2s web").Says("has failed");
    }

    [Fact]
    public void A_scale_to_the_present_number_of_failed_instances_is_no_success()
    {
        _fleet.Type($"submit {_fleet.Write("web@.service", Text("false"))}");
        _fleet.Start(Text("false"), "web@1");

        _fleet.Expect(1, "scale web@ 1").Says("web@1.service");
        _fleet.Type("scale --no-block web@ 1");
    }
}
