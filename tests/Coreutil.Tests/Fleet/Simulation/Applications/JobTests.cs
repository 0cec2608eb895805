using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/job-rules.md, the command run and the setting Once= of a service.
public sealed class JobTests : IDisposable
{
    private const string NeedsJob = "[Unit]\nRequires=job.service\nAfter=job.service\n";

    private readonly ScriptedFleet _fleet = new();

    private int Runs => _fleet.RunsOf("job").Length;

    private RunResult? Result => _fleet.Registry.Jobs["job.service"].OnlyRun?.Result;

    private string RecordKey => _fleet.Paths.Runs("job.service");

    private SimulatedMachine First => _fleet.Machines[0];

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("reboot")]
    [InlineData("failover")]
    [InlineData("drain m1")]
    [InlineData("stop job,start job")]
    [InlineData("unload job,start job")]
    public void A_job_does_not_run_again_after(string happening)
    {
        _fleet.Type($"start {Job("v1")}").Says("has succeeded");

        Cause(happening);
        _fleet.Pass(100);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
        Assert.NotNull(_fleet.Find("job"));
    }

    [Theory]
    [InlineData("v1", 0)]
    [InlineData("false", 1)]
    public void A_job_does_not_run_again_for_a_new_value_of_its_secret(string program, int code)
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Expect(code, $"start {Job(program, "Credential=pw")}");

        _fleet.SetSecret("pw", "two");

        Assert.Equal((1, TargetState.Launched), (Runs, _fleet.Registry.Jobs["job.service"].TargetState));
    }

    [Fact]
    public void A_unit_that_requires_a_job_starts_after_it_and_does_not_run_it_again()
    {
        _fleet.Type($"start {Job("v1")} {_fleet.Files(("app", Text("v1", "MachineOf=job.service", NeedsJob)))}");
        _fleet.Type("restart app");
        _fleet.Reboot(First);
        _fleet.Pass(60);

        Assert.Equal(["job.service", "app.service", "app.service", "app.service"], _fleet.Runs.Select(run => run.Unit));
    }

    [Fact]
    public void Nothing_runs_a_job_again_while_its_end_cannot_be_recorded()
    {
        _fleet.Type($"start --no-block {Job("v1")}");
        _fleet.Until(() => Runs == 1);
        _fleet.Do(First.Link.Cut);
        _fleet.Pass(8);

        _fleet.Do(cancel => First.Host.StartAsync("job.service", cancel));
        _fleet.Do(First.Link.Mend);
        _fleet.Pass(15);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Theory]
    [InlineData("restart job")]
    [InlineData("stop job,restart job")]
    [InlineData("reboot,restart job")]
    [InlineData("destroy job,start FILE")]
    public void A_job_runs_again_after(string happening)
    {
        _fleet.Type($"start {Job("v1")}");

        Cause(happening.Replace("FILE", Job("v1"), StringComparison.Ordinal));

        Assert.Equal((2, RunResult.Succeeded), (Runs, Result));
    }

    [Fact]
    public void A_deployment_runs_each_file_of_a_job_once()
    {
        _fleet.Type($"deploy {Job("v1")}");
        _fleet.Type($"deploy {Job("v1")}").Says("Nothing to do");
        _fleet.Type($"deploy {Job("v2")}");

        Assert.Equal((2, RunResult.Succeeded), (Runs, Result));
    }

    [Theory]
    [InlineData("reboot")]
    [InlineData("failover")]
    [InlineData("stop job,start --no-block job")]
    public void A_job_that_is_interrupted_has_an_unknown_result_and_is_not_repeated(string happening)
    {
        StartLongJob();

        Cause(happening);
        _fleet.Pass(150);

        Assert.Equal((1, RunResult.Unknown), (Runs, Result));
        _fleet.Why("job").Says("unknown result");
    }

    [Fact]
    public void A_job_that_is_stopped_while_its_machine_reboots_holds_up_no_drain()
    {
        StartLongJob();
        _fleet.Do(First.LosePower);
        _fleet.Type("stop --no-block job");
        _fleet.Do(First.Start);
        _fleet.Pass(40);

        _fleet.Why("job").Says("unknown result");
        _fleet.Type("drain m1");
    }

    [Fact]
    public void A_drain_waits_for_the_end_of_a_job()
    {
        StartLongJob();

        _fleet.Type("drain m1").Says("Drained");

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Fact]
    public void A_drain_names_the_job_that_outlasts_its_timeout()
    {
        StartLongJob();

        _fleet.Expect(1, "drain --timeout 5s m1").Says("job.service has not finished its command");

        Assert.Equal(RunResult.Running, Result);
    }

    [Fact]
    public void A_new_fleetd_records_the_end_of_a_job()
    {
        StartLongJob();

        _fleet.RestartFleetd(First);
        _fleet.Pass(130);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Fact]
    public void A_job_runs_once_if_fleetd_ends_between_its_claim_and_its_start()
    {
        _fleet.Type($"start --no-block {Job("v1")}");
        _fleet.Until(() => First.Host.Find("job.service")?.Values("ConditionPathExists").Any(File.Exists) == true, step: 0.001);
        Assert.Equal(0, Runs);

        _fleet.RestartFleetd(First);
        _fleet.Pass(30);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Fact]
    public void A_machine_that_was_cut_off_replaces_the_unknown_result()
    {
        StartLongJob();
        _fleet.Do(First.Link.Cut);
        _fleet.Pass(130);
        Assert.Equal(RunResult.Unknown, Result);

        _fleet.Do(First.Link.Mend);
        _fleet.Pass(45);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_backup_that_lacks_the_end_of_a_job_gives_it_an_unknown_result(bool hasClaim)
    {
        StartLongJob();
        string? backup = hasClaim ? _fleet.Store[RecordKey] : null;
        _fleet.Until(() => Result == RunResult.Succeeded, step: 5);

        _fleet.Restore(RecordKey, backup);
        _fleet.Pass(40);

        Assert.Equal((1, RunResult.Unknown), (Runs, Result));
    }

    [Fact]
    public void A_job_runs_once_if_the_answer_to_its_claim_is_lost()
    {
        _fleet.LoseAnswer(RecordKey, First);
        _fleet.Type($"start --no-block {Job("v1")}");
        _fleet.Until(() => First.Link.IsCut);
        _fleet.Pass(5);
        Assert.Equal(0, Runs);

        _fleet.Do(First.Link.Mend);
        _fleet.Pass(30);

        Assert.Equal((1, RunResult.Succeeded), (Runs, Result));
    }

    [Fact]
    public void A_deployment_runs_a_job_after_the_units_that_it_names_and_before_the_others()
    {
        foreach (string version in (string[])["v1", "v2"])
        {
            _fleet.Runs.Clear();
            string job = Text(version, "Once=true", "[Unit]\nAfter=store.service\n");

            _fleet.Type($"deploy {_fleet.Files(("app", Text(version)), ("job", job), ("store", Text(version)))}");

            Assert.Equal(["store.service", "job.service", "app.service"], _fleet.Runs.Select(run => run.Unit));
        }
    }

    [Fact]
    public void A_rollback_does_not_run_the_old_file_of_a_job_that_was_stopped_during_the_deployment()
    {
        _fleet.Type($"start {Job("v1")}");
        Cause($"stop job,deploy {Job("v2")},start job");

        _fleet.Expect(1, "rollback").Says("job.service keeps its file");

        Assert.Equal(2, Runs);
    }

    [Fact]
    public void A_job_that_fails_ends_the_deployment_before_a_service_is_touched()
    {
        _fleet.Start(Text("v1"), "app");
        string line = $"deploy {Job("false")} {_fleet.Files(("app", Text("v2")))}";

        _fleet.Expect(1, line).Says("job.service has failed with exit code 1");
        _fleet.Expect(1, line).Says("fleetctl restart");

        Assert.Equal((OperationPhase.Restored, "app/m1/v1", 0, 1), (_fleet.Progress.Phase, _fleet.Running, _fleet.Stops.Count, Runs));
    }

    [Theory]
    [InlineData("quick", 0)]
    [InlineData("false", 1)]
    public void Run_exits_with_the_code_of_the_command_and_removes_its_unit(string program, int code)
    {
        _fleet.Expect(code, $"run {_fleet.Files(("job", Text(program)))}");

        Assert.Single(_fleet.Runs);
        Assert.Empty(_fleet.Registry.Jobs);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Restart=on-failure\n")]
    public void A_job_that_a_condition_skips_is_reported_as_skipped_and_its_deployment_goes_on(string settings)
    {
        string job = _fleet.Files(("job", $"[Unit]\nConditionPathExists=/none\n\n{Text("quick", "Once=true", settings)}"));

        _fleet.Type($"deploy {job} {_fleet.Files(("web", Text("v1")))}");

        Assert.Equal((0, 1), (Runs, _fleet.RunsOf("web").Length));
        _fleet.Why("job").Says("it was skipped");
        _fleet.Type("status").Says("1 skipped");
        _fleet.Store[_fleet.Paths.Runs("job.service")]!.Says("\"result\":\"Succeeded\"");
        _fleet.Type($"run {job}").Says("was skipped");
    }

    [Fact]
    public void Run_gives_the_container_of_a_server_another_command_and_no_clients()
    {
        const string Server = "Port=80\nCheck=/\nCheckRestartSec=9\nRoute=http://a.test\nSurge=true\nImageVolumes=keep\n"
            + "[Service]\nRestart=always";
        _fleet.Type($"deploy {_fleet.Write("web.container", ContainerText("v1", "data", Server))}");
        _fleet.Expect(1, "run --command /bin/quick web").Says("a second copy");
        _fleet.Type("stop web");

        _fleet.Type("run --command /bin/quick web").Says("gets none of the volumes");
        _fleet.Expect(1, "run --command /bin/false web");

        Assert.Equal(3, _fleet.Runs.Count);
        _fleet.Expect(1, "run --command 'a web").Says("not closed");
        _fleet.Expect(1, $"run --command true {_fleet.Files(("job", Text("quick")))}").Says("only a container");
    }

    [Fact]
    public void Run_stops_its_command_when_it_is_interrupted()
    {
        using var interrupt = new CancellationTokenSource();
        var (exit, _) = _fleet.Begin($"run {_fleet.Files(("job", Text("long")))}", interrupt.Token);
        _fleet.Pass(10);
        Assert.Single(_fleet.Runs);

        _fleet.Do(interrupt.Cancel);
        _fleet.Until(() => exit.IsCompleted);

        Assert.Equal(("", 0), (_fleet.Running, _fleet.Registry.Jobs.Count));
    }

    [Fact]
    public void Run_reports_an_unknown_result_if_the_machine_is_lost()
    {
        var (exit, screen) = _fleet.Begin($"run {_fleet.Files(("job", Text("long")))}", TestContext.Current.CancellationToken);
        _fleet.Pass(10);

        _fleet.Do(First.LosePower);
        _fleet.Until(() => exit.IsCompleted);
        _fleet.Pass(60);

        screen.Error.Says("unknown result");
        Assert.Single(_fleet.Runs);
    }

    private string Job(string program, string demand = "") => _fleet.Files(("job", Text(program, $"Once=true\n{demand}")));

    private void StartLongJob()
    {
        _fleet.Type($"start --no-block {Job("long")}");
        _fleet.Until(() => Runs == 1);
        _fleet.Pass(2);
    }

    /// <param name="happenings">Faults of the job's machine and command lines, with commas between them.</param>
    private void Cause(string happenings)
    {
        foreach (string happening in happenings.Split(','))
        {
            switch (happening)
            {
                case "reboot":
                    _fleet.Reboot(First);
                    _fleet.Pass(20);
                    break;
                case "failover":
                    _fleet.Do(First.LosePower);
                    break;
                default:
                    _fleet.Type(happening);
                    break;
            }
        }
    }
}
