using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/operations.md, "Rollbacks"
public sealed class RollbackTests : IDisposable
{
    private const string Oneshot = "Type=oneshot\n";
    private const string NeedsJob = "[Unit]\nRequires=job.service\nAfter=job.service\n";
    private const string Note = "Note: This rollback undoes the last good release";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(Oneshot)]
    [InlineData("")]
    public void The_service_of_a_stopped_timer_comes_back_without_a_run(string type)
    {
        _fleet.Release(("web", Text("v")), ("purge", Text("p", "", type)), ("purge.timer", "[Timer]\nOnCalendar=2040-01-01\n"));
        _fleet.Type("stop a-purge.timer");
        _fleet.Release(("web", Text("v")));

        _fleet.Type("rollback --app a").Says("a-purge.timer does not come back");

        Assert.Contains("a-purge.service", _fleet.Registry.Jobs.Keys);
        Assert.Empty(_fleet.RunsOf("a-purge"));
    }

    [Fact]
    [SlowTest]
    public void An_instance_of_a_job_with_its_own_secret_does_not_run_its_old_file()
    {
        const string Job = "Once=true\nInstances=1\nCredential=db-%i";
        _fleet.SetSecret("db-1", "x");
        _fleet.Release(("migrate@", Text("v1", Job)));
        _fleet.Release(("migrate@", Text("v2", Job)));

        _fleet.Type("rollback --app a").Says("a-migrate@1.service keeps its file");
        _fleet.Release(("migrate@", Text("v2", Job)));

        Assert.Equal(2, _fleet.RunsOf("a-migrate@1").Length);
    }

    [Fact]
    public void A_command_that_was_started_after_its_deployment_keeps_its_file()
    {
        _fleet.Release(("once", Text("v1", "Once=false", Oneshot)));
        _fleet.Type("stop a-once");
        _fleet.Release(("once", Text("v2", "Once=false", Oneshot)));
        _fleet.Type("start a-once");

        _fleet.Expect(1, "rollback --app a").Says("a-once.service keeps its file");

        Assert.Equal(2, _fleet.RunsOf("a-once").Length);
    }

    [Fact]
    public void A_oneshot_that_remains_goes_back_like_a_service()
    {
        _fleet.Release(("login", Text("remains1", "", "Type=oneshot\nRemainAfterExit=yes\n")));
        _fleet.Release(("login", Text("remains2", "", "Type=oneshot\nRemainAfterExit=yes\n")));

        _fleet.Type("rollback --app a");

        Assert.Equal(3, _fleet.RunsOf("a-login").Length);
    }

    [Fact]
    public void The_run_of_a_job_outlives_a_prune_and_a_failed_deployment_but_not_destroy()
    {
        var job = ("job", Text("j", "Once=true"));
        _fleet.Release(("web", Text("v1")));
        _fleet.Release(("web", Text("v2")), job);
        _fleet.Type("rollback --app a --prune");

        _fleet.Expect(1, $"deploy --app a {_fleet.Folder(("web", Text("false")), job)}");
        _fleet.Release(("web", Text("v2")), job).Says("it has run, and does not run again");
        Assert.Single(_fleet.RunsOf("a-job"));

        _fleet.Type("destroy a-job");
        _fleet.Pass(10);
        _fleet.Release(("web", Text("v2")), job);
        Assert.Equal(2, _fleet.RunsOf("a-job").Length);
    }

    [Theory]
    [InlineData("rollback --prune 1", 1)]
    [InlineData("destroy a-web", 2)]
    public void Only_a_destroyed_application_forgets_its_pruned_jobs(string removal, int runs)
    {
        var (web, job) = (("web", Text("v")), ("job", Text("j", "Once=true")));
        _fleet.Release(web, job);
        _fleet.Release(web);
        _fleet.Type(removal);

        _fleet.Release(web);
        _fleet.Release(web, job);

        Assert.Equal(runs, _fleet.RunsOf("a-job").Length);
    }

    [Fact]
    public void A_pruned_timer_does_not_repeat_its_only_firing()
    {
        var timer = ("seed.timer", "[Timer]\nOnActiveSec=5\n[X-Fleet]\nOnce=true\n");
        _fleet.Release(("web", Text("v")), ("seed", Text("s", "", Oneshot)), timer);
        _fleet.Pass(60);
        _fleet.Release(("web", Text("v")));

        _fleet.Type("rollback --app a").Says("Created a-seed.timer");
        _fleet.Pass(60);

        Assert.Single(_fleet.RunsOf("a-seed"));
    }

    [Fact]
    public void A_pruned_job_that_the_old_file_needs_returns_without_a_run()
    {
        _fleet.Release(("web", Text("v1", "MachineOf=job.service", NeedsJob)), ("job", Text("j", "Once=true")));
        _fleet.Release(("web", Text("v2")));

        Assert.DoesNotContain("does not come back", _fleet.Type("rollback --app a"), StringComparison.Ordinal);

        Assert.Equal("a-web=v1", _fleet.Programs());
        Assert.Single(_fleet.RunsOf("a-job"));
    }

    [Fact]
    public void An_old_file_that_needs_a_destroyed_unit_is_refused_before_any_stop()
    {
        _fleet.Release(("web", Text("v1", "MachineID=m1", NeedsJob)), ("job", Text("j", "Once=true\nMachineID=m1")));
        _fleet.Type($"deploy --app a {_fleet.Folder(("web", Text("v2")))}");
        _fleet.Type("destroy a-job");

        _fleet.Expect(1, "rollback --app a").Says("a-web.service needs a-job.service, which is gone");

        Assert.Equal(2, _fleet.Registry.Deployments.Count);
    }

    [Fact]
    public void An_old_secret_never_reaches_another_application()
    {
        _fleet.SetSecret("pw", "leaked");
        _fleet.Release(("web", Text("v", "Credential=pw")));
        _fleet.SetSecret("pw", "new");
        _fleet.Type($"deploy --app blog {_fleet.Folder(("web", Text("v", "Credential=pw")))}");

        _fleet.Expect(1, "rollback --app a").Says("blog-web.service, which is not in the application a");
        _ = _fleet.Begin($"deploy --app blog --wait 1h --timeout 1h {_fleet.Folder(("web", Text("v2", "Credential=pw")))}");
        _fleet.Pass(10);
        Assert.DoesNotContain("Waiting", _fleet.Expect(1, "rollback --app a"), StringComparison.Ordinal);

        _fleet.Type("rollback --abort --app blog");
        _fleet.Type("destroy blog-web");
        _fleet.Type("rollback --app a");
        Assert.Equal("leaked", _fleet.Find("a-web")!.Credentials["pw"]);
    }

    [Theory]
    [InlineData("Global=true")]
    [InlineData("MachineID=@UNSET@")]
    public void After_files_that_fleetd_or_fleetctl_has_refused_a_rollback_says_what_it_undoes(string mistake)
    {
        _fleet.Release(("web", Text("v1")));
        _fleet.Release(("web", Text("v2")));
        _fleet.Expect(1, $"deploy --app a {_fleet.Folder(("web", Text("v3", mistake)))}");

        Assert.DoesNotContain(Note, _fleet.Type("rollback --dry-run 2"), StringComparison.Ordinal);
        _fleet.Type("rollback --app a").Says($"{Note}, deployment 2");
    }

    [Fact]
    public void A_pruned_command_that_a_client_asks_for_comes_back_without_a_run()
    {
        _fleet.Release(("web", Text("v")), ("purge", Text("p", "Once=false", Oneshot)));
        _fleet.Release(("web", Text("v")));
        var undone = _fleet.Registry.Deployments.Values.Last();
        var purge = Assert.Single(undone.Plan.Removals);
        var request = new DeployRequest([new(purge.Unit, Hash: purge.From)], undone.Plan.Pace, Undoes: undone.Number) { App = "a" };

        _fleet.Do(cancel => _fleet.Operations.DeployAsync(request, cancel));

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        Assert.Contains(purge.Unit, _fleet.Registry.Jobs.Keys);
        Assert.Single(_fleet.RunsOf("a-purge"));
    }

    [Fact]
    public void The_rollback_of_one_unit_brings_back_what_it_needs_and_nothing_else()
    {
        _fleet.Release(("web", Text("v1", "MachineOf=cache.service")), ("cache", Text("c")), ("mail", Text("v1")), ("old", Text("o")));
        _fleet.Release(("web", Text("v2")), ("mail", Text("v2")));

        _fleet.Type("rollback --app a web");

        Assert.Equal("a-cache=c a-mail=v2 a-web=v1", _fleet.Programs());
    }

    [Fact]
    public void A_rollback_brings_the_old_secret_back()
    {
        _fleet.SetSecret("pw", "old");
        _fleet.Release(("web", Text("v", "Credential=pw")));
        _fleet.SetSecret("pw", "new");

        _fleet.Type("rollback --app a");

        Assert.Equal("old", _fleet.Find("a-web")!.Credentials["pw"]);
    }
}
