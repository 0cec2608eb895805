using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/application-rules.md
public sealed class PruningTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Another_count_restarts_nothing_and_a_rollback_brings_the_old_one_back()
    {
        string line = $"deploy --app a {_fleet.Folder(("web@", Text("v", "Instances=@N@")))} --set";
        _fleet.Type($"{line} N=2");

        foreach (int count in new[] { 3, 1 })
        {
            _fleet.Type($"{line} N={count}");
            Assert.Equal(count, _fleet.Programs().Split(' ').Length);
            _fleet.Type("rollback --app a");
            Assert.Equal("a-web@1=v a-web@2=v", _fleet.Programs());
        }

        Assert.Single(_fleet.RunsOf("a-web@1"));
        _fleet.Expect(1, $"{line} N=two").Says("Instances=two is not a number");
    }

    [Fact]
    public void A_surplus_instance_that_is_down_holds_no_new_version_back()
    {
        string folder = _fleet.Folder(("web@", Text("@V@", "Instances=@N@")));
        _fleet.Type($"deploy --set N=3 --set V=v1 {folder}");
        _fleet.Do(() => _fleet.MachineOf("web@2").Host.Crash("web@2.service"));
        _fleet.Pass(10);

        _fleet.Type($"deploy --set N=2 --set V=v2 {folder}");

        Assert.Equal("web@1=v2 web@3=v2", _fleet.Programs());
        Assert.Single(_fleet.RunsOf("web@2"));
    }

    [Fact]
    public void Only_a_successful_deployment_prunes_and_never_a_sticky_or_a_needed_unit()
    {
        var web = ("web", Text("@V@", "MachineOf=cache.service"));
        string folder = _fleet.Folder(
            web, ("cache", Text("c")), ("db", Text("d", "Sticky=true")), ("old@", Text("o", "Instances=1")),
            ("job", Text("j", "Once=true")));
        _fleet.Type($"deploy --app a --set V=v1 {folder}");
        _fleet.Folder(web);

        _fleet.Type($"deploy --app a --set V=v1 {folder}").Says("a-old@1.service has no file any more, but stays, because only --prune");
        _fleet.Expect(1, $"deploy --app a --prune --set V=v1 {folder}/web.service").Says("the application's directory");
        _fleet.Expect(1, $"deploy --app a --prune --set V=false {folder}");
        Assert.Equal("a-cache=c a-db=d a-old@1=o a-web=v1", _fleet.Programs());

        _fleet.Type($"deploy --app a --prune --set V=v2 {folder}").Says("Destroyed a-old@1.service");
        Assert.Equal(["a-cache.service", "a-db.service", "a-web.service"], _fleet.Registry.Jobs.Keys);

        _fleet.Pass(700);
        _fleet.Type("rollback --app a").Says("a-job.service does not come back");
        Assert.Equal("a-cache=c a-db=d a-old@1=o a-web=v1", _fleet.Programs());
        Assert.Single(_fleet.RunsOf("a-job"));
    }

    [Fact]
    public void An_instance_goes_with_its_link_but_one_of_a_scale_stays()
    {
        _fleet.Type($"deploy --app a {_fleet.Folder(("web@", Text("v")), ("web@1", Text("v")), ("web@2", Text("v")))}");
        _fleet.Type("scale a-web@ 3");

        _fleet.Type($"deploy --app a --prune {_fleet.Folder(("web@", Text("v")), ("web@1", Text("v")))}");

        Assert.Equal("a-web@1=v a-web@3=v", _fleet.Programs());
    }

    [Fact]
    public void A_running_job_ends_before_it_is_pruned()
    {
        var web = ("web", Text("v"));
        _fleet.Type($"deploy --app a {_fleet.Folder(web, ("backup", Text("batch")), ("backup.timer", "[Timer]\nOnCalendar=*:*:00\n"))}");
        _fleet.Runs.Clear();
        _fleet.Until(() => _fleet.RunsOf("a-backup").Length > 0);
        _fleet.Pass(3);

        _fleet.Expect(1, $"deploy --app a --prune --timeout 1s {_fleet.Folder(web)}").Says("has not finished its command");
        _fleet.Type($"deploy --app a --prune {_fleet.Folder(web)}");

        Assert.DoesNotContain(_fleet.Stops, stop => stop.StartsWith("a-backup.service", StringComparison.Ordinal));
        Assert.Equal(["a-web.service"], _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void A_rollback_removes_a_new_unit_only_on_request()
    {
        _fleet.Type($"deploy --app a {_fleet.Folder(("web", Text("v1")))}");
        _fleet.Type($"deploy --app a {_fleet.Folder(("web", Text("v2")), ("new", Text("n")), ("db", Text("d", "Sticky=true")))}");

        _fleet.Type("rollback 2").Says("created a-new.service. It stays");
        _fleet.Type("rollback --prune 2");

        Assert.Equal("a-db=d a-web=v1", _fleet.Programs());
    }

    [Fact]
    public void Outside_an_application_a_rollback_keeps_a_new_instance()
    {
        _fleet.Type($"deploy {_fleet.Files(("w@", Text("v1")), ("w@1", Text("v1")))}");
        _fleet.Type($"deploy {_fleet.Files(("w@", Text("v2")), ("w@2", Text("v2")))}");

        _fleet.Type("rollback").Says("created w@2.service. It stays");

        Assert.Matches("^w@1=v1 w@2=", _fleet.Programs());
    }
}
