using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

// docs/reference/operations.md: order survives a retry, and data keeps its unit.
public sealed class SecondDeploymentTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_second_deployment_waits_for_the_job_of_the_first()
    {
        _fleet.Start(Text("v1"), "app");
        string files = _fleet.Files(("app", Text("v2")), ("job", Text("long", "Once=true")));

        _fleet.Expect(1, $"deploy --timeout 8s {files}");
        _fleet.Expect(1, $"deploy --timeout 8s {files}").Says("job.service is running");
        Assert.Empty(_fleet.Stops);

        _fleet.Type($"deploy {files}").Says("Checked job.service");
        Assert.Equal(("app/m1/v2", 1), (_fleet.Running, _fleet.RunsOf("job").Length));
    }

    [Theory]
    [InlineData("stop job")]
    [InlineData("destroy job")]
    public void A_job_that_a_user_ends_lets_no_service_go_on(string line)
    {
        _fleet.Start(Text("v1"), "app");
        (string, string)[] files = [("app", Text("v2")), ("job", Text("long", "Once=true"))];
        _fleet.Deploy(files);
        _fleet.Pass(10);

        _fleet.Type(line);
        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        _fleet.Expect(1, $"deploy --timeout 20s {_fleet.Files(files)}");

        Assert.Single(_fleet.RunsOf("app"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_job_that_has_not_begun_ends_with_its_deployment(int earlierRuns)
    {
        _fleet.Start(Text("v1", "Once=true\nMachineID=m3"), earlierRuns == 0 ? [] : ["job"]);
        string second = Text("v2", "Once=true\nMachineID=m3");
        _fleet.Do(_fleet.Machines[2].Kill);
        _fleet.Deploy("job", second);
        _fleet.Until(() => _fleet.Registry.Jobs.GetValueOrDefault("job.service")?.Unit.Text == second);

        _fleet.Type("rollback");
        _fleet.Do(_fleet.Machines[2].Start);
        _fleet.Pass(60);
        Assert.Equal(earlierRuns, _fleet.RunsOf("job").Length);

        _fleet.Type($"deploy {_fleet.Files(("job", second))}");
        Assert.Equal(earlierRuns + 1, _fleet.RunsOf("job").Length);
    }

    [Fact]
    public void After_orders_new_units_without_a_job()
    {
        _fleet.Type($"deploy {_fleet.Files(("a", After("b")), ("b", After("c")), ("c", Text("slow")))}");

        Assert.Equal(["c.service", "b.service", "a.service"], _fleet.Runs.Select(run => run.Unit));
        Assert.True(_fleet.Runs[1].Time - _fleet.Runs[0].Time > TimeSpan.FromSeconds(5));
    }

    [Fact]
    public void New_units_that_need_each_other_begin_together()
    {
        string app = Text("v", "", "\n[Unit]\nRequires=side.service\n");

        _fleet.Type($"deploy {_fleet.Files(("app", app), ("side", After("app", "MachineOf=app.service")))}");

        Assert.Equal("app/m1/v side/m1/v", _fleet.Running);
    }

    [Fact]
    public void A_failed_first_deployment_keeps_its_sticky_unit()
    {
        string others = _fleet.Files(("store", Text("v", "Sticky=true")), ("schema", After("store", "Once=true")));

        _fleet.Expect(1, $"deploy {others} {_fleet.Files(("api", Text("false")))}").Says("store.service stays until you destroy it");
        _fleet.Type($"deploy {others} {_fleet.Files(("api", Text("v")))}");

        Assert.Equal((1, 1), (_fleet.RunsOf("store").Length, _fleet.RunsOf("schema").Length));
    }

    [Fact]
    public void The_retry_starts_a_failed_sticky_unit_again_on_its_machine()
    {
        string line = $"deploy {_fleet.Files(("store", Text("db", "Sticky=true")), ("api", After("store")))}";
        _fleet.Machines[0].Host.Poison = "/bin/db";
        _fleet.Expect(1, line);
        _fleet.Machines[0].Host.Poison = "nothing";

        _fleet.Type(line);

        Assert.Equal(["store.service/m1", "store.service/m1", "api.service/m2"], _fleet.Runs.Select(run => $"{run.Unit}/{run.Machine}"));
    }

    [Fact]
    public void A_halted_deployment_releases_no_sticky_unit()
    {
        _fleet.Start(Text("v1", "Sticky=true"), "db@1", "db@2");
        string line = $"deploy --timeout 20s {_fleet.Files(("db@", Text("v2")))}";
        _fleet.Type("drain m1");
        _fleet.Machines[1].Host.Poison = "/bin/v";

        _fleet.Expect(1, line).Says("is halted");
        _fleet.Pass(30);
        _fleet.Type("drain --max-unavailable 2 m1").Says("db@1.service has Sticky=true");

        _fleet.Machines[1].Host.Poison = "nothing";
        _fleet.Type(line);
        _fleet.Pass(30);
        Assert.Equal("db@1/m3/v2 db@2/m2/v2", _fleet.Running);
    }

    private static string After(string unit, string demands = "") => Text("v", demands, $"\n[Unit]\nAfter={unit}.service\n");
}
