using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/ingress.md, "Stops" and "What deploy reports". The test plays the ingress.
public sealed class RequestDrainTests : IDisposable
{
    private const string Routed = "Port=808%i\nCheck=http://:808%i/\nRoute=http://a.test\n";
    private const string Endpoint = "m1:8081";
    private const string First = "w@1/m1/v1";
    private static readonly IngressReport _busy = IngressReport.Empty with { Draining = [Endpoint] };
    private static readonly IngressReport _idle = IngressReport.Empty with { Drained = [Endpoint] };
    private readonly ScriptedFleet _fleet = new();

    private bool HasStopped => _fleet.Stops.Count > 0;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("deploy --timeout 15s FILE", true)]
    [InlineData("restart --timeout 15s w@1", true)]
    [InlineData("drain --timeout 15s m1", true)]
    [InlineData("scale FILE 0", false)]
    public void An_operation_stops_an_instance_when_its_requests_have_ended(string command, bool hasSuccessor)
    {
        Start(_busy);
        var (exit, screen) = Begin(command);

        _fleet.Pass(25);
        var table = new RoutingTable(_fleet.Registry);
        Assert.Equal((First, false), (_fleet.Running, HasStopped));
        Assert.Empty(table.EndpointsOf(table.UnitsOf("w")));
        Assert.Equal(Endpoint, Assert.Single(table.FindWithdrawn(WithdrawalReason.Stopping)).Endpoint);
        Assert.Equal(hasSuccessor, table.IsDraining(table.UnitsOf("w")));
        Report(_idle);
        _fleet.Pass(2);

        Assert.True(HasStopped);
        _fleet.Until(() => exit.IsCompleted);
        Assert.True(exit is { Result: 0 }, screen.Error);
    }

    [Fact]
    public void The_extra_instance_of_a_surge_and_a_surplus_instance_are_drained()
    {
        Start(IngressReport.Empty with { Draining = ["m1:8082", "m2:8082", "m3:8082"] });

        Assert.InRange(SecondsOf("deploy --surge --wait 0s FILE"), 30, 55);
        Assert.InRange(SecondsOf("deploy --wait 0s FILE", "Instances=2"), 0, 25);
        Assert.InRange(SecondsOf("deploy --wait 0s --timeout 15s FILE", "Instances=1"), 30, 55);
    }

    [Fact]
    public void A_deployment_waits_for_a_check_after_its_observation()
    {
        Start(_idle);

        Assert.InRange(SecondsOf("deploy --wait 10s FILE", "CheckIntervalSec=30"), 40, 60);
    }

    [Theory]
    [InlineData("", 30)]
    [InlineData("DrainTimeoutSec=2min", 120)]
    [InlineData("DrainTimeoutSec=0", 3)]
    public void The_wait_has_a_limit(string setting, int seconds)
    {
        Start(_busy, setting);

        Begin("deploy FILE");

        Assert.InRange(SecondsUntilStop(), seconds, seconds + 2);
    }

    [Theory]
    [InlineData("stop w@1", false)]
    [InlineData("unload w@1", false)]
    [InlineData("destroy w@1", false)]
    [InlineData("stop w@1", true)]
    [InlineData("destroy w@1", true)]
    public void A_stop_by_a_user_waits_for_no_request_and_ends_a_wait(string command, bool isDraining)
    {
        Start(_busy);
        if (isDraining)
        {
            Begin("deploy FILE");
            _fleet.Pass(8);
        }

        Begin(command);

        Assert.InRange(SecondsUntilStop(), 0, 4);
    }

    [Fact]
    public void A_shutdown_ends_the_wait()
    {
        Start(_busy);
        Begin("deploy FILE");
        _fleet.Pass(8);
        Assert.Contains("requests under way", _fleet.Why("w@1"), StringComparison.Ordinal);

        _fleet.Do(() => _ = _fleet.Machines[0].StopAsync());

        Assert.InRange(SecondsUntilStop(), 0, 4);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_idle_instance_waits_only_for_its_delay_even_if_an_ingress_is_silent(bool isSilent)
    {
        Start(isSilent ? IngressReport.Empty : _idle);

        Begin("deploy FILE");

        Assert.InRange(SecondsUntilStop(), 3, 5);
    }

    [Fact]
    public void An_instance_that_the_ingress_cannot_reach_is_named_until_it_can()
    {
        const string Words = $"cannot be reached at {Endpoint} by the ingress on 10.0.0.9";
        Start(IngressReport.Empty with { Unreachable = [Endpoint] });

        string deployed = Fail("deploy FILE");

        Assert.DoesNotContain("is served by", deployed, StringComparison.Ordinal);
        Assert.All([deployed, Run("status"), Run("why w@1")], text => Assert.Contains(Words, text, StringComparison.Ordinal));
        Report(IngressReport.Empty);
        Assert.EndsWith("http://a.test is served by 10.0.0.9\n", Run("deploy FILE"), StringComparison.Ordinal);
        Assert.DoesNotContain(Words, Run("status"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, false, "its certificate has not come yet")]
    [InlineData(-1, false, "its certificate has expired")]
    [InlineData(1, true, "the ingress on 10.0.0.9 does not serve it yet")]
    public void A_route_is_not_served_without_its_certificate(int? validDays, bool isPending, string words)
    {
        Start(IngressReport.Empty);
        Report(IngressReport.Empty with { Pending = isPending ? ["b.test"] : [] }, hasAcme: true);
        if (validDays is { } days)
        {
            _fleet.Restore($"{_fleet.Paths.Root}/x-certificates/b.test", $$"""{"expires":"{{_fleet.Now.AddDays(days):O}}"}""");
        }

        string deployed = Fail("deploy FILE", "Route=https://b.test");

        Assert.Contains($"https://b.test does not work: {words}", deployed, StringComparison.Ordinal);
        Assert.DoesNotContain("b.test is served by", deployed, StringComparison.Ordinal);
    }

    [Fact]
    public void The_route_of_a_stopped_unit_is_not_served_and_fails_no_deployment()
    {
        Start(IngressReport.Empty);
        Run("stop w@1");

        string deployed = Run("deploy FILE");

        Assert.Contains("Note: http://a.test is not served until you start w@.service", deployed, StringComparison.Ordinal);
        Assert.DoesNotContain("is served by", deployed, StringComparison.Ordinal);
    }

    [Fact]
    public void A_closed_route_is_reported_as_neither_served_nor_late()
    {
        Start(IngressReport.Empty with { Closed = [new("a.test", "no users")] });

        string deployed = Fail("deploy FILE");

        Assert.Contains("http://a.test does not work: it is closed: no users", deployed, StringComparison.Ordinal);
        Assert.DoesNotContain("serve", deployed, StringComparison.Ordinal);
    }

    private void Start(IngressReport report, string settings = "")
    {
        _fleet.StartOn("m1", Text("v1", Routed + settings), "w@1");
        Report(report);
        _fleet.Drain("m9");
        Assert.Equal(First, _fleet.Running);
    }

    private void Report(IngressReport report, bool hasAcme = false)
    {
        var ingress = new IngressState(80, 443, hasAcme) { Report = report };
        var machine = new MachineState { Id = "m9", PublicIp = "10.0.0.9", IsNative = true, Ingress = ingress };
        _fleet.Restore($"{_fleet.Paths.Root}/machines/m9/object", RegistryJson.WriteMachine(machine));
    }

    private string WithFile(string command, string settings) =>
        command.Replace("FILE", _fleet.Write("w@.service", Text("v2", Routed + settings)), StringComparison.Ordinal);

    private (Task<int> Exit, Screen Screen) Begin(string command) => _fleet.Begin(WithFile(command, ""));

    private string Run(string command, string settings = "")
    {
        var (exit, text) = _fleet.Fleetctl(WithFile(command, settings));
        Assert.True(exit == 0, text);
        return text;
    }

    private string Fail(string command, string settings = "")
    {
        string text = _fleet.Expect(1, WithFile(command, settings));
        Assert.DoesNotContain("is done", text, StringComparison.Ordinal);
        return text;
    }

    private double SecondsOf(string command, string settings = "")
    {
        var begun = _fleet.Now;
        Run(command, settings);
        return (_fleet.Now - begun).TotalSeconds;
    }

    private double SecondsUntilStop()
    {
        var begun = _fleet.Now;
        _fleet.Until(() => HasStopped);
        return (_fleet.Now - begun).TotalSeconds;
    }
}
