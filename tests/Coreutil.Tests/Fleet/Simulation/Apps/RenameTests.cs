using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/application-rules.md, "Rename a unit".
public sealed class RenameTests : IDisposable
{
    private const string Deploy = "deploy --timeout 40s --app shop --prune";
    private const string Routed = "Port=auto\nCheck=/\nRoute=http://a.test\n";

    private readonly ScriptedFleet _fleet = new();

    public RenameTests()
    {
        // Each start of a database looks whether its machine still has another one.
        foreach (var host in _fleet.Machines.Select(machine => machine.Host))
        {
            host.OnRun += _ => MostWriters = Math.Max(
                MostWriters, host.Units.Count(unit => unit.Text.Contains("Route=", StringComparison.Ordinal)));
        }
    }

    private int MostWriters { get; set; }

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("db", "postgres", "Memory=600M")]
    [InlineData("db", "db@1", "Conflicts=db*")]
    [InlineData("db@1", "db", "")]
    [InlineData("db@1", "postgres@1", "Sticky=strict")]
    public void A_renamed_service_takes_over_data_route_and_followers_and_a_rollback_gives_them_back(string old, string next, string more)
    {
        _fleet.Type($"{Deploy} {Application(old, more: more)}");
        string before = _fleet.Programs();
        string[] units = [.. _fleet.Registry.Jobs.Keys];
        string folder = Application(next, more: more);

        _fleet.Expect(1, $"deploy --app shop {folder}").Says("add --prune");
        Assert.Empty(_fleet.Stops);
        Assert.DoesNotContain("Note: shop-", _fleet.Type($"{Deploy} {folder}"), StringComparison.Ordinal);
        AssertHasData(next);
        Assert.DoesNotContain($"shop-{old}.service", _fleet.Registry.Jobs.Keys);
        _fleet.Type($"{Deploy} {folder}").Says("Nothing to do");

        _fleet.Type("rollback --app shop");
        AssertHasData(old);
        Assert.Equal(before, _fleet.Programs());
        Assert.Equal(units, _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void A_container_becomes_a_template_also_on_a_drained_machine()
    {
        string folder = _fleet.Folder();
        string file = _fleet.Write("web.container", ContainerText("v", "data", Routed));
        _fleet.Type($"{Deploy} {folder}");
        _fleet.Drain(_fleet.MachineOf("shop-web").Id);
        File.Delete(file);
        _fleet.Write("web@.container", ContainerText("v", "data", $"{Routed}Instances=1"));

        _fleet.Type($"{Deploy} {folder}");

        AssertHasData("web@1");
    }

    [Fact]
    public void The_instances_of_a_template_keep_their_machines_and_stop_one_at_a_time()
    {
        const string OwnPath = "[Service]\nEnvironment=DATA=/var/lib/db/%i\n";
        _fleet.Type($"{Deploy} {_fleet.Folder(("db@", OwnPath + Database("db", "Instances=3\nConflicts=db@*")))}");
        string before = _fleet.Running;
        _fleet.FewestServing = int.MaxValue;

        _fleet.Type($"{Deploy} {_fleet.Folder(("pg@", OwnPath + Database("db", "Instances=3\nConflicts=pg@*")))}");

        Assert.Equal(before.Replace("db@", "pg@", StringComparison.Ordinal), _fleet.Running);
        Assert.Equal((2, 1), (_fleet.FewestServing, MostWriters));
    }

    [Theory]
    [InlineData("false", "side")]
    [InlineData("db", "false")]
    public void A_failed_rename_restores_the_old_unit_and_can_be_repeated(string program, string follower)
    {
        _fleet.Type($"{Deploy} {Application("db")}");
        string before = _fleet.Programs();

        _fleet.Expect(1, $"{Deploy} {Application("postgres", program, follower)}").Says("The old version is restored");
        AssertHasData("db");
        Assert.Equal(before, _fleet.Programs());

        _fleet.Type($"{Deploy} {Application("postgres")}");
        AssertHasData("postgres");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(9)]
    public void An_aborted_rename_restores_the_old_unit(int seconds)
    {
        BeginRename();
        _fleet.Pass(seconds);

        var start = _fleet.Begin("start shop-db", TestContext.Current.CancellationToken);
        _fleet.Pass(0.1);
        Assert.Matches("Waiting for the end of deployment 2|has taken that data over", start.Screen.Error);
        _fleet.Type("rollback --app shop");

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        _fleet.Until(() => start.Exit.IsCompleted);
        AssertHasData("db");
        Assert.Equal("shop-client=c shop-db=db shop-side=side", _fleet.Programs());
    }

    [Fact]
    public void A_rename_that_loses_its_machine_starts_nothing_elsewhere_and_can_be_finished()
    {
        BeginRename();
        _fleet.Until(() => _fleet.Running.Contains("postgres", StringComparison.Ordinal));
        var home = _fleet.MachineOf("shop-postgres");
        _fleet.Do(() => home.Kill());
        Assert.Equal(OperationPhase.Halted, _fleet.Finish());
        _fleet.Do(() => home.Start());
        _fleet.Pass(60);

        _fleet.Type($"{Deploy} {Application("postgres")}");

        AssertHasData("postgres");
        Assert.DoesNotContain("shop-db.service", _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void A_sticky_unit_that_requires_the_renamed_one_runs_again_after_a_failure_and_after_success()
    {
        _fleet.Type($"{Deploy} {Files("db", "db")}");

        _fleet.Expect(1, $"{Deploy} {Files("pg", "false")}").Says("The old version is restored");
        Assert.Equal("shop-db=db shop-side=s", _fleet.Programs());
        _fleet.Type($"{Deploy} {Files("pg", "db")}");
        Assert.Equal("shop-pg=db shop-side=s", _fleet.Programs());
        AssertHasData("pg");

        string Files(string unit, string program) => _fleet.Folder(
            (unit, Database(program)),
            ("side", Text("s", $"Sticky=true\nMachineOf={unit}.service\n[Unit]\nRequires={unit}.service\nAfter={unit}.service")));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Deployment.Kept)]
    public void The_old_file_does_not_start_beside_its_successor(int laterReleases)
    {
        string text = Text("db", "Sticky=true", "StateDirectory=db\n");
        _fleet.Type($"{Deploy} {_fleet.Folder(("db", text))}");
        _fleet.Type($"{Deploy} {_fleet.Folder(("pg", text))}");
        for (int release = 0; release < laterReleases; release++)
        {
            _fleet.Type($"deploy --wait 0s --app shop {_fleet.Write("web.service", Text($"v{release}"))}");
        }

        _fleet.Expect(1, $"deploy --app shop {_fleet.Write("db.service", text)}").Says("shares StateDirectory=db with shop-pg");
    }

    [Fact]
    public void A_stopped_unit_stays_stopped()
    {
        _fleet.Type($"{Deploy} {_fleet.Folder(("db", Database()))}");
        _fleet.Type("stop shop-db");

        _fleet.Type($"{Deploy} {_fleet.Folder(("pg", Database()))}");
        Assert.True(Assert.Single(_fleet.Registry.Jobs.Values).IsStopped);
        _fleet.Type("start shop-pg");
        _fleet.Type("rollback --app shop");

        AssertHasData("db");
    }

    [Fact]
    public void A_doubtful_or_impossible_rename_stops_nothing()
    {
        string both = $"{Database()}[Service]\nStateDirectory=logs\n";
        _fleet.Type($"{Deploy} {_fleet.Folder(("db", both))}");

        Refuse("lacks state:logs", ("pg", Database()));
        Refuse("one service at a time", ("pg", both), ("other", both));
        Refuse("shop-side.service needs it", ("pg", both), ("side", Text("s", "MachineOf=db.service")));
        Refuse("would not fit", ("pg", $"{both}[X-Fleet]\nMachineID=m3\n"));
        var job = ("dump", Text("j", "Once=true", "StateDirectory=db logs\n"));
        _fleet.Type($"{Deploy} --dry-run {_fleet.Folder(job)}").Says("only 'fleetctl destroy' removes it");
        Assert.Empty(_fleet.Stops);

        void Refuse(string reason, params (string, string)[] files) => _fleet.Expect(1, $"{Deploy} {_fleet.Folder(files)}").Says(reason);
    }

    [Fact]
    public void A_later_unit_with_the_old_name_is_no_leftover_of_the_rename()
    {
        var renamed = ("postgres", Database());
        _fleet.Release(("db", Database()));
        _fleet.Release(renamed);
        _fleet.Release(renamed, ("db", Text("other", "Sticky=true", "StateDirectory=other\n")));
        _fleet.Type("unload a-db");

        _fleet.Release(renamed);

        Assert.Contains("a-db.service", _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void An_unloaded_unit_stays_unloaded_and_later_starts_with_its_data()
    {
        _fleet.Drain("m1");
        _fleet.Type($"{Deploy} {_fleet.Folder(("db", Database()))}");
        _fleet.Drain("m1", isDrained: false);
        _fleet.Type("unload shop-db");

        _fleet.Type($"{Deploy} {_fleet.Folder(("pg", Database()))}");
        Assert.Equal(TargetState.Inactive, Assert.Single(_fleet.Registry.Jobs.Values).TargetState);

        _fleet.Type("start shop-pg");
        _fleet.Pass(5);
        AssertHasData("pg");
    }

    private static string Database(string program = "db", string more = "") =>
        Text(program, $"{(more.Contains("Sticky=", StringComparison.Ordinal) ? "" : "Sticky=true\n")}{Routed}{more}",
            "StateDirectory=db\n");

    private string Application(string unit, string program = "db", string follower = "side", string more = "") => _fleet.Folder(
        (unit.TrimEnd('1'), Database(program, unit.EndsWith('1') ? $"Instances=1\n{more}" : more)),
        ("side", Text(follower, $"MachineOf={unit}.service")),
        ("client", Text("c", $"Connect={unit.Split('@')[0]}:5432")));

    private void BeginRename()
    {
        _fleet.Type($"{Deploy} {Application("db")}");
        _fleet.Begin($"{Deploy} {Application("postgres")}");
        _fleet.Until(() => _fleet.Registry.Jobs["shop-db.service"].TargetState == TargetState.Inactive, step: 0.01);
    }

    private void AssertHasData(string unit)
    {
        string home = Assert.Single(_fleet.Data.Uses.Select(use => use.Machine).Distinct());
        Assert.Equal($"shop-{unit}.service", _fleet.Data.Uses[^1].Unit);
        Assert.Equal([$"shop-{unit}.service/{home}"], _fleet.Behind("a.test"));
        Assert.Equal(1, MostWriters);
    }
}
