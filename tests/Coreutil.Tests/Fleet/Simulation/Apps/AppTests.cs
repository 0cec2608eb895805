using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/application-rules.md
public sealed class AppTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    [SlowTest]
    public void One_directory_runs_as_two_applications_with_their_own_histories()
    {
        string folder = _fleet.Folder(("web@", Text("@V@", "Instances=2")), ("side", Text("s", "MachineOf=web@1.service")));
        _fleet.Type($"deploy --app shop --set V=v1 {folder}");
        _fleet.Type($"deploy --app shop --set V=v2 {folder}");
        for (int version = 1; version <= 22; version++)
        {
            _fleet.Type($"deploy --wait 0s --batch 2 --app test --set V=t{version} {folder}");
        }

        _fleet.Expect(1, "rollback").Says("Add --app test");
        _fleet.Type("rollback --app shop");

        Assert.Equal("shop-side=s shop-web@1=v1 shop-web@2=v1 test-side=s test-web@1=t22 test-web@2=t22", _fleet.Programs());
        Assert.Same(_fleet.MachineOf("test-web@1"), _fleet.MachineOf("test-side"));
        Assert.Equal(3 + 20, _fleet.Registry.Deployments.Count);
        foreach (string command in new[] { "history", "list-units", "status" })
        {
            string output = _fleet.Type($"{command} --app shop");
            output.Says("shop-web@");
            Assert.DoesNotContain("test-", output, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Restart_and_destroy_keep_to_the_application_and_run_no_job_again()
    {
        string folder = _fleet.Folder(("web@", Text("v", "Instances=1")), ("job", Text("j", "Once=true")), ("idle", Text("i")));
        _fleet.Type($"deploy --app shop {folder}");
        _fleet.Start(Text("other"), "shop-other");
        _fleet.Type("scale shop-web@ 2");
        _fleet.Type("stop shop-idle");
        _fleet.Runs.Clear();

        _fleet.Type("restart --app shop");
        Assert.Equal(["shop-web@1.service", "shop-web@2.service"], _fleet.Runs.Select(run => run.Unit).Order());

        _fleet.Expect(1, "destroy --app shop other").Says("has no unit 'other'");
        _fleet.Expect(1, "destroy --app shp").Says("The cluster has: shop");
        _fleet.Type("destroy --app shop");
        Assert.Equal(["shop-other.service"], _fleet.Registry.Jobs.Keys);
    }

    [Theory]
    [InlineData("StateDirectory=db", "StateDirectory=db")]
    [InlineData("StateDirectory=db", "StateDirectory=other \"./db//main/\"")]
    [InlineData("StateDirectory=db/main", "StateDirectory=db")]
    [InlineData("StateDirectory=%p", "StateDirectory=x:shop-db")]
    [InlineData("[X-Fleet]\nAnnounce=/db\nAnnouncePort=1", "[X-Fleet]\nAnnounce=/db")]
    public void Two_applications_share_no_data(string first, string second)
    {
        _fleet.Type($"deploy --app shop {_fleet.Folder(("db", Text("db", settings: first)))}");

        _fleet.Expect(1, $"deploy --app test {_fleet.Folder(("db", Text("db", settings: second)))}").Says("application shop: write @APP@");
        _fleet.Type($"deploy --app test {_fleet.Folder(("db", Text("db", settings: "StateDirectory=db-@APP@")))}");
    }

    [Fact]
    public void No_deployment_takes_the_unit_of_another_application()
    {
        _fleet.Type($"deploy --app shop {_fleet.Folder(("eu-web", Text("v1")))}");

        _fleet.Expect(1, $"deploy --app shop-eu {_fleet.Folder(("web", Text("v2")))}").Says("belongs to the application shop");
        _fleet.Expect(1, $"deploy {_fleet.Folder(("shop-eu-web", Text("v2")))}").Says("add --app shop");
    }

    [Fact]
    public void A_running_unit_is_adopted_with_its_data_and_never_gets_a_twin()
    {
        string folder = _fleet.Folder(("db", Text("db", "Sticky=true", "StateDirectory=@DATA@\n")), ("shop-web", Text("v")));
        _fleet.Type($"deploy --set DATA=db {folder}");

        _fleet.Expect(1, $"deploy --app shop --set DATA=db {folder}").Says("Add --adopt");
        _fleet.Expect(1, $"deploy --app shop --adopt --set DATA=new {folder}").Says("has its data in StateDirectory=db");
        _fleet.Type($"deploy --app shop --adopt --dry-run --set DATA=db {folder}");
        Assert.All(_fleet.Registry.Jobs.Values, job => Assert.Null(job.App));
        _fleet.Type($"deploy --app shop --adopt --set DATA=db {folder}").Says("Adopted db.service\nAdopted shop-web.service");
        _fleet.Type($"deploy --app shop --prune --set DATA=db {folder}").Says("Nothing to do");
        _fleet.Type($"deploy --app test --set DATA=test {folder}");

        Assert.Empty(_fleet.Stops);
        Assert.Equal("db=db shop-web=v test-db=db test-shop-web=v", _fleet.Programs());
    }

    [Fact]
    public async Task A_deployment_waits_its_turn_also_behind_one_that_fails()
    {
        string folder = _fleet.Folder(("web", Text("@V@")));
        var runs = new[] { "a --set V=false", "b --set V=v", "c --set V=v" }.Select(app => _fleet.Begin($"deploy --app {app} {folder}"));
        var exits = Task.WhenAll(runs.Select(run => run.Exit));

        _fleet.Until(() => exits.IsCompleted);

        Assert.Equal("1 0 0", string.Join(' ', await exits));
        Assert.Equal("b-web=v c-web=v", _fleet.Programs());
    }

    [Fact]
    public void A_diff_shows_the_changed_lines_once_for_all_instances()
    {
        const string Lines = "\n [Service]\n-ExecStart=/bin/v1\n+ExecStart=/bin/v2\n";
        string folder = _fleet.Folder(("web@", Text("@V@", "Instances=2")));
        _fleet.Type($"deploy --set V=v1 {folder}");

        Assert.Equal(2, _fleet.Type($"deploy --diff --dry-run --set V=v2 {folder}").Split(Lines).Length);
        _fleet.Type($"deploy --set V=v2 {folder}");
        Assert.EndsWith(Lines, _fleet.Type("history --diff 2"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db.container", "[Container]\nImage=db\n", true)]
    [InlineData("db.service.txt", "\uFEFF# ours\r\n\r\n[Unit]\r\n", true)]
    [InlineData("db.Service", "[Service]\n", true)]
    [InlineData(".db.service", "[Service]\n", true)]
    [InlineData("README.md", "# Shop\nIt has\n[Service]\n", false)]
    [InlineData("user.service.ts", "export {};\n", false)]
    public void A_skipped_file_that_looks_like_a_unit_is_named(string name, string text, bool isNamed)
    {
        string folder = _fleet.Folder(("web", Text("v")));
        _fleet.Write(name, text);

        Assert.Equal(isNamed, _fleet.Fleetctl($"deploy --dry-run {folder}").Text.Contains($"{name} is skipped", StringComparison.Ordinal));
    }

    [Fact]
    public void Without_the_options_a_file_stays_as_it_is()
    {
        _fleet.Expect(1, $"deploy {_fleet.Folder(("web", Text("@APP@")))}").Says("only --app replaces");

        _fleet.Type($"deploy {_fleet.Folder(("web", Text("@A@@@V@@")))}");

        Assert.Equal("web=@A@@@V@@", _fleet.Programs());
    }

    [Fact]
    public void A_value_that_cannot_be_a_variable_stops_nothing()
    {
        _fleet.SetSecret("shop-url", "one");
        _fleet.Type($"deploy --app shop {_fleet.Folder(("web", Text("v", "CredentialEnvironment=URL=@APP@-url")))}");

        _fleet.SetSecret("shop-url", "t\0wo", code: 1).Says("shop-url is not UTF-8 text");

        Assert.Empty(_fleet.Stops);
        Assert.Single(_fleet.Registry.Deployments);
    }
}
