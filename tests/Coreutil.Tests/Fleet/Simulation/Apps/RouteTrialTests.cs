using Coreutil.Fleet.Releases;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/ingress.md, "A route without a check". The program "errs" opens its port, and answers each request with 500.
public sealed class RouteTrialTests : IDisposable
{
    private const string Routed = "Port=auto\nRoute=http://a.test/shop\n";
    private const string Quick = "DeployTimeoutSec=20\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("web@", "Instances=2\n")]
    [InlineData("web@", $"{Quick}Instances=1\nSurge=true\n")]
    [InlineData("web", $"{Quick}Surge=true\n")]
    [InlineData("web", $"{Quick}Global=true\n")]
    public void A_release_that_answers_500_fails_and_visitors_reach_only_the_old_one(string unit, string settings)
    {
        _fleet.Type(Deploy(unit, "v1", settings));

        var (exit, screen) = _fleet.Begin(Deploy(unit, "errs", settings));
        _fleet.Until(() =>
        {
            var reached = SimulatedRoutes.Follow(_fleet.Registry, _fleet.Machines, "a.test").Select(end => end.Unit?.Program);
            Assert.Equal(["/bin/v1"], reached.OfType<string>().Distinct());
            return exit.IsCompleted;
        }, step: 1);

        Assert.True(exit is { Result: 1 }, screen.Output);
        Assert.Matches("failed: .* fails the check of its route http://a.test/shop: status 500 .*Check=none", screen.Error);
        Assert.DoesNotContain("errs", _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void A_single_instance_is_back_long_before_the_timeout()
    {
        _fleet.Type(Deploy("web", "v1", ""));

        var (exit, _) = _fleet.Begin(Deploy("web", "errs", ""));
        _fleet.Pass(60);

        Assert.True(exit is { IsCompleted: true, Result: 1 });
        Assert.Equal("web=v1", _fleet.Programs());
    }

    [Fact]
    public void A_first_deployment_that_answers_500_fails_until_its_file_declines_the_check()
    {
        _fleet.Expect(1, Deploy("web", "errs", Quick)).Says("status 500");
        Assert.Empty(_fleet.Running);

        _fleet.Type(Deploy("web", "errs", "Check=none")).Says("http://a.test/shop is served by");
    }

    [Fact]
    public void A_container_that_stays_for_its_data_fails_its_second_deployment_too()
    {
        string line = $"deploy {_fleet.Write("web.container", ContainerText("errs", "data", Routed + Quick + "Sticky=true"))}";
        _fleet.Expect(1, line).Says("stays until you destroy it");

        _fleet.Expect(1, line).Says("status 500");
    }

    [Fact]
    public void A_stored_unit_that_answers_500_keeps_its_visitors_through_each_operation()
    {
        _fleet.SetSecret("key", "one");
        string file = _fleet.Files(("web@", Text("errs", Routed + "Credential=key")));
        _fleet.Type($"scale {file} 1");

        foreach (string line in (string[])[$"deploy {file}", "restart web@1", "scale web@ 2", $"drain {_fleet.MachineOf("web@1").Id}"])
        {
            _fleet.Type(line);
        }

        _fleet.SetSecret("key", "two");
        _fleet.Type(Deploy("web@", "v2", "Credential=key"));
        _fleet.Type("rollback");

        Assert.Equal(("web@1=errs web@2=errs", 2), (_fleet.Programs(), _fleet.Behind("a.test").Length));
    }

    [Fact]
    public void A_failed_release_restores_an_old_one_that_answers_500()
    {
        _fleet.Start(Text("errs1", Routed + "Surge=true"), "web");

        _fleet.Expect(1, Deploy("web", "errs2", Quick + "Surge=true")).Says("The old version is restored");

        Assert.Equal(("web=errs1", 1), (_fleet.Programs(), _fleet.Behind("a.test").Length));
    }

    [Fact]
    public void A_secret_that_makes_a_release_answer_500_fails()
    {
        _fleet.SetSecret("key", "one");
        _fleet.Type(Deploy("web", "v1", Quick + "Credential=key"));
        _fleet.SetSecret("key", "two");

        _fleet.SetSecret("key", SimulatedHost.WrongValue, code: 1).Says("status 500");

        Assert.Equal("two", _fleet.Find("web")!.Credentials["key"]);
    }

    [Fact]
    public void A_500_after_the_deployment_takes_no_instance_out_even_in_a_new_run()
    {
        _fleet.Type($"deploy {_fleet.Files(("web", Text("v1", Routed, "Restart=always\n")))}");
        var host = _fleet.MachineOf("web").Host;

        _fleet.Find("web")!.Credentials["key"] = SimulatedHost.WrongValue;
        _fleet.Pass(10);
        Assert.Single(_fleet.Behind("a.test"));

        _fleet.Do(() => host.Crash("web.service"));
        _fleet.Pass(20);
        Assert.Single(_fleet.Behind("a.test"));
    }

    [Fact]
    public void Beside_the_previous_release_no_route_is_requested_and_none_can_decline()
    {
        _fleet.Machines[2].Release = PreviousRelease.Version;
        _fleet.RestartFleetd(_fleet.Machines[2]);
        _fleet.Pass(40);

        _fleet.Expect(1, Deploy("web", "errs", "Check=none")).Says("leave the line out");
        _fleet.Type(Deploy("web", "errs", ""));
    }

    private string Deploy(string unit, string program, string settings) =>
        $"deploy {_fleet.Files((unit, Text(program, Routed + settings)))}";
}
