using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/operations.md, "Order"
public sealed class OrderTests : IDisposable
{
    private const string AfterDb = "[Unit]\nAfter=db.service\n";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(AfterDb, "", "db api")]
    [InlineData("[Unit]\nRequires=db.service\n", "", "db api")]
    [InlineData("[X-Fleet]\nMachineOf=db.service\n", "", "db api")]
    [InlineData("[X-Fleet]\nConnect=db:15432\n", "", "db api")]
    [InlineData(AfterDb, "[Unit]\nAfter=api.service\n", "api db")]
    [InlineData("", "", "api db")]
    public void A_changed_unit_follows_the_units_that_it_needs(string api, string db, string order)
    {
        _fleet.Start(Text("v1"), "api", "db");

        Assert.Equal(order, Plan(("api", Text("v2", "", api)), ("db", Text("v2", "Port=5432", db))));
    }

    [Theory]
    [InlineData("Once=true")]
    [InlineData("")]
    public void A_job_or_a_new_unit_follows_the_instances_that_it_connects_to(string once) => Assert.Equal(
        "db@1 api db@", Plan(("api", Text("v", $"Connect=db:15432\n{once}")), ("db@", Text("v", "Port=5432\nInstances=1"))));

    [Theory]
    [InlineData("Once=true")]
    [InlineData("")]
    public void A_connection_back_does_not_cancel_After(string once) =>
        Assert.Equal("db api", Plan(("api", Text("v", "Port=80", AfterDb)), ("db", Text("v", $"Connect=api:8080\n{once}"))));

    [Theory]
    [SlowTest]
    [InlineData("")]
    [InlineData("Requires=db.service\n[X-Fleet]\nMachineOf=db.service\n")]
    public void A_restore_begins_with_the_unit_that_the_failed_one_needs(string tie)
    {
        string folder = _fleet.Folder(("web", Text("@WEB@", "", AfterDb + tie)), ("db", Text("@DB@")));
        _fleet.Type($"deploy --set WEB=v1 --set DB=v1 {folder}");

        var (exit, _) = _fleet.Begin($"deploy --set WEB=false --set DB=v2 {folder}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Progress.Failure is not null);
        _fleet.Until(() => _fleet.Programs().Contains("web=v1", StringComparison.Ordinal));

        Assert.Equal("db=v1 web=v1", _fleet.Programs());
        _fleet.Until(() => exit.IsCompleted);
        _fleet.Type("history").Says("restored");
    }

    [Fact]
    public void An_aborted_change_of_a_password_reaches_the_database_first_in_both_directions()
    {
        _fleet.SetSecret("pw", "old");
        string folder = _fleet.Folder(("api@", Text("v", "Credential=pw\nInstances=2", AfterDb)), ("db", Text("d", "Credential=pw")));
        _fleet.Type($"deploy {folder}");
        _fleet.Runs.Clear();

        _fleet.Begin($"secret set pw {_fleet.Write("value", "new")}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.RunsOf("api@1").Length > 0);
        _fleet.Type("rollback");

        Assert.Equal(["db.service", "api@1.service", "db.service", "api@1.service"], _fleet.Runs.Select(run => run.Unit));
    }

    [Fact]
    public void A_pruned_unit_has_stopped_before_the_unit_that_it_needs_goes()
    {
        _fleet.Type($"deploy --app a {_fleet.Folder(("web", Text("v", "", AfterDb)), ("db", Text("d")), ("x", Text("x")))}");

        _fleet.Begin($"deploy --app a --prune {_fleet.Folder(("x", Text("x")))}", TestContext.Current.CancellationToken);
        _fleet.Until(() => !_fleet.Registry.Jobs.ContainsKey("a-db.service"), step: 0.01);

        Assert.Equal("a-db=d a-x=x", _fleet.Programs());
    }

    [Fact]
    public void A_long_chain_is_ranked_and_only_its_cycle_shares_a_rank()
    {
        var next = Enumerable.Range(0, 50_000).ToDictionary(number => $"{number}", number => $"{number + 1}");
        next["50000"] = "49998";

        var ranks = GraphSearch.Rank(["0"], name => [next[name]]);

        Assert.Equal(49_999, ranks.Values.Distinct().Count());
        Assert.DoesNotContain(next, edge => ranks[edge.Key] < ranks[edge.Value]);
    }

    private string Plan(params (string Unit, string Text)[] files)
    {
        _fleet.Deploy(files);
        return string.Join(' ', _fleet.Registry.Deployments.Values.Last().Plan.Steps.Select(step => step.Unit.Split('.')[0]));
    }
}
