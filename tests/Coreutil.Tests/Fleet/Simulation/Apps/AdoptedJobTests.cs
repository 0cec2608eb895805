using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/application-rules.md: an adoption repeats no job, although it changes the names in the stored file.
public sealed class AdoptedJobTests : IDisposable
{
    private const string After = "[Unit]\nAfter=db.service\n";
    private static readonly (string, string) _database = ("db", Text("db", "Port=auto"));
    private static readonly (string, string) _job = ("job", Text("fill", "Once=true", After));
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(After)]
    [InlineData("[X-Fleet]\nMachineOf=db.service\n")]
    [InlineData("[X-Fleet]\nConnect=db:15432\n")]
    public void An_adopted_job_does_not_run_again_when_its_peer_gets_the_prefix(string tie)
    {
        string folder = _fleet.Folder(_database, ("job", Text("fill", "Once=true", tie)));
        _fleet.Type($"deploy {folder}");
        _fleet.Type("destroy db");

        _fleet.Type($"deploy --app a --adopt --dry-run {folder}").Says("job.service does not run again");
        Assert.Null(_fleet.Registry.Jobs["job.service"].Runs.Alias);
        _fleet.Type($"deploy --app a --adopt {folder}").Says("fleetctl restart job.service");
        _fleet.Type($"deploy --app a {folder}").Says("Nothing to do");

        Assert.Contains("=a-db", _fleet.Registry.Jobs["job.service"].Unit.Text, StringComparison.Ordinal);
        Assert.Single(_fleet.RunsOf("job"));
        _fleet.Type("restart job");
        Assert.Equal(2, _fleet.RunsOf("job").Length);
    }

    [Theory]
    [InlineData("")]
    [InlineData("--app a --adopt")]
    public void A_started_instance_does_not_run_again_when_a_deployment_drops_the_count_from_its_file(string options)
    {
        string folder = _fleet.Folder(("job@", Text("fill", "Once=true\nInstances=1")));
        _fleet.Type($"start {folder}/job@1.service");

        _fleet.Type($"deploy {options} {folder}").Says("job@1.service does not run again");

        Assert.Single(_fleet.RunsOf("job@1"));
    }

    [Fact]
    public void A_container_that_is_adopted_together_with_its_database_does_not_run_again()
    {
        string folder = _fleet.Folder(_database);
        _fleet.Write("job.container", ContainerText("fill", "cache", "Once=true\nConnect=db:15432"));
        _fleet.Type($"deploy {folder}/db.service {folder}/job.container");

        _fleet.Type($"deploy --app a --adopt {folder}");

        Assert.Single(_fleet.RunsOf("job"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_job_does_not_run_again_when_only_its_peer_is_adopted(bool wasPruned)
    {
        var web = ("web", Text("v"));
        _fleet.Release(_database, _job, web);
        _fleet.Release(wasPruned ? [_database, web] : [_database, _job, web]);
        _fleet.Type("destroy a-db");
        _fleet.Type($"deploy {_fleet.Folder(_database)}");

        _fleet.Type($"deploy --app a --adopt {_fleet.Folder(_database, _job, web)}");

        Assert.Contains("After=db", _fleet.Registry.Jobs["a-job.service"].Unit.Text, StringComparison.Ordinal);
        Assert.Single(_fleet.RunsOf("a-job"));
    }

    [Fact]
    public void Neither_a_failed_adoption_nor_its_second_attempt_nor_a_rollback_repeats_the_job()
    {
        _fleet.Type($"deploy {_fleet.Folder(_job, ("web", Text("v1")))}");

        _fleet.Expect(1, $"deploy --app a --adopt {_fleet.Folder(_database, _job, ("web", Text("false")))}");
        _fleet.Release(_database, _job, ("web", Text("v2")));
        _fleet.Type("rollback --app a");

        Assert.Single(_fleet.RunsOf("job"));
    }

    [Fact]
    public void A_failed_job_holds_the_adoption_back_until_the_user_decides()
    {
        var failing = ("job", Text("false", "Once=true", After));
        _fleet.Expect(1, $"deploy {_fleet.Folder(failing)}");
        string adopt = $"deploy --app a --adopt {_fleet.Folder(_database, failing)}";

        _fleet.Expect(1, adopt).Says("fleetctl mark-done job.service");
        _fleet.Type("mark-done job");
        _fleet.Type(adopt);

        Assert.Single(_fleet.RunsOf("job"));
    }

    [Fact]
    public void A_job_that_was_marked_as_done_is_done_with_and_without_the_prefix()
    {
        _fleet.Type($"deploy {_fleet.Folder(_job)}");
        string withoutPrefix = _fleet.Registry.Jobs["job.service"].Application.OnceHash!;
        _fleet.Type($"deploy --app a --adopt {_fleet.Folder(_database, _job)}");

        _fleet.Type("mark-done job");

        var job = _fleet.Registry.Jobs["job.service"];
        Assert.NotEqual(withoutPrefix, job.Application.OnceHash);
        Assert.NotNull(job.OnlyRun);
        Assert.Equal(job.OnlyRun, job.Runs.RunOf(withoutPrefix));
    }

    [Fact]
    public void A_prefix_in_the_command_is_a_real_change()
    {
        _fleet.Type($"deploy {_fleet.Folder(("job", Text("fill db", "Once=true", After)))}");

        _fleet.Type($"deploy --app a --adopt {_fleet.Folder(_database, ("job", Text("fill a-db", "Once=true", After)))}");

        Assert.Equal(2, _fleet.RunsOf("job").Length);
    }
}
