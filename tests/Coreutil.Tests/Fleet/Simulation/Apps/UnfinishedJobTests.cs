using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/job-rules.md
public sealed class UnfinishedJobTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData(0)]
    [InlineData(1)]
    public void A_scale_lets_a_running_job_end_and_holds_no_other_operation_back(int count)
    {
        _fleet.Release(("web", Text("v")), ("job@", Text("long", "Once=true\nInstances=2")));
        _fleet.Begin("restart a-job@1", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.RunsOf("a-job@1").Length == 2);
        _fleet.Pass(5);

        var (exit, _) = _fleet.Begin($"scale a-job {count}", TestContext.Current.CancellationToken);
        _fleet.Pass(5);
        _fleet.Type("restart a-web");

        Assert.Equal(RunResult.Running, _fleet.Registry.Jobs["a-job@1.service"].OnlyRun?.Result);
        _fleet.Until(() => exit.IsCompleted);
        _fleet.Type($"scale a-job {count}").Says("already scaled");
    }

    [Theory]
    [SlowTest]
    [InlineData("[X-Fleet]\nMachineOf=cache.service\n")]
    [InlineData("[Unit]\nAfter=cache.service\n")]
    public void A_failed_job_keeps_the_new_units_that_its_restart_needs(string need)
    {
        string deploy = $"deploy {_fleet.Folder(("cache", Text("c")), ("job", Text("fill", "Once=true", need)), ("web", Text("v")))}";
        _fleet.Machines.ToList().ForEach(machine => machine.Host.Poison = "fill");
        _fleet.Expect(1, deploy).Says("cache.service stays until you destroy it, because a failed job needs it");
        _fleet.Machines.ToList().ForEach(machine => machine.Host.Poison = "nothing");

        _fleet.Expect(1, deploy).Says("fleetctl restart");
        _fleet.Type("restart job");
        _fleet.Type(deploy);

        Assert.Equal("cache=c web=v", _fleet.Programs());
    }

    [Fact]
    public void A_failed_job_whose_needs_are_gone_gets_advice_that_works()
    {
        string deploy = $"deploy {_fleet.Folder(("cache", Text("c")), ("job", Text("false", "Once=true\nMachineOf=cache.service")))}";
        _fleet.Expect(1, deploy);
        _fleet.Type("destroy cache");

        _fleet.Expect(1, deploy).Says("'fleetctl destroy job.service'");
    }

    [Fact]
    [SlowTest]
    public void A_job_with_an_unknown_result_can_be_marked_as_done()
    {
        string deploy = $"deploy --app a {_fleet.Folder(("job", Text("long", "Once=true")), ("web", Text("v")))}";
        _fleet.Begin(deploy, TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.RunsOf("a-job").Length == 1);
        _fleet.Expect(1, "mark-done a-job").Says("is running");
        _fleet.Reboot(_fleet.MachineOf("a-job"));
        _fleet.Finish();
        _fleet.Expect(1, deploy).Says("fleetctl mark-done a-job.service");

        _fleet.Type("mark-done --app a job");
        _fleet.Type("mark-done a-job");
        _fleet.Pass(60);
        _fleet.Why("a-job").Says("was marked as done");
        _fleet.Type(deploy);

        Assert.Single(_fleet.RunsOf("a-job"));
        _fleet.Expect(1, "mark-done a-web").Says("is not a job");
        _fleet.Expect(1, "mark-done nothing").Says("does not exist");
    }

    [Fact]
    [SlowTest]
    public void A_mark_does_not_count_for_a_run_that_has_begun_meanwhile()
    {
        _fleet.Start(Text("false", "Once=true"), "job");
        var earlier = _fleet.Registry;
        _fleet.Expect(1, "restart job");

        var late = _fleet.OperationsOn(() => earlier);
        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Do(cancel => late.MarkDoneAsync("job.service", cancel)));

        refusal.Message.Says("has changed meanwhile");
        Assert.Equal(RunResult.Failed, _fleet.Registry.Jobs["job.service"].OnlyRun?.Result);
    }
}
