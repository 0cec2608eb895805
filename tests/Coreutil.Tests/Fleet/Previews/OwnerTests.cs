using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "What its end deletes". No unit falls out of its application.
public sealed class OwnerTests : IDisposable
{
    private const string Data = "StateDirectory=pr\n";

    private readonly ScriptedFleet _fleet = new();

    public OwnerTests() => _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop()));

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("scale --app pr web 3", "")]
    [InlineData("scale --app pr web 3", "--expire 1h")]
    [InlineData("start pr-web@7", "")]
    public void An_instance_stays_in_its_application_without_its_template(string command, string options)
    {
        _fleet.Type($"{_fleet.Deploy("pr", ("web@", Text("v1", "Instances=1")))} {options}");
        _fleet.Type(command);
        _fleet.Type("destroy pr-web@.service");
        Assert.True(_fleet.Registry.Jobs.Count > 1);

        _fleet.Type("destroy --app pr");

        Assert.Empty(_fleet.Registry.Jobs);
    }

    [Fact]
    public void An_instance_stays_deployed_without_its_template()
    {
        _fleet.Type($"deploy {_fleet.Folder(("web@", Text("v1", "Instances=1")))}");
        _fleet.Type("scale web 2");

        _fleet.Type("destroy web@.service");

        Assert.Equal([true, true], _fleet.Registry.Jobs.Values.Select(job => job.IsDeployed));
    }

    [Theory]
    [InlineData("run --app pr FILE")]
    [InlineData("run pr-report")]
    public void A_run_belongs_to_its_preview_and_ends_with_it(string command)
    {
        string job = Text("seed", "", $"Type=oneshot\n{Data}");
        var timer = ("report.timer", "[Timer]\nOnCalendar=yearly\n");
        _fleet.Type($"{_fleet.Deploy("pr", ("db", Text("db", "Sticky=strict", Data)), ("report", job), timer)} --expire 1h");

        _ = _fleet.Begin(command.Replace("FILE", _fleet.Write("seed.service", job), StringComparison.Ordinal), Cancel);
        _fleet.Until(() => _fleet.Registry.Data.Records.Any(record => record.Uses.Any(use => IsRun(use.Unit))));
        _fleet.Until(() => Owners().Any(IsRun));

        Assert.All(_fleet.Registry.Data.Records.SelectMany(record => record.Uses), use => Assert.Equal("pr", use.App));
        _fleet.Type("destroy --app pr");
        Assert.Equal((true, true), (_fleet.Registry.Jobs.IsEmpty, _fleet.Registry.Data.IsEmpty));

        IEnumerable<string> Owners() => _fleet.Registry.Assignments.Values.SelectMany(told => told.Orders!.Previews.Keys);

        static bool IsRun(string unit) => unit.Contains("-run-", StringComparison.Ordinal);
    }

    [Fact]
    public void A_run_for_a_preview_gets_no_data_of_production()
    {
        _fleet.Type(_fleet.Deploy("shop", ("db", Text("db", "Sticky=strict", "StateDirectory=notes\n"))));
        _fleet.Type($"{_fleet.Deploy("pr", ("web", Text("v1")))} --expire 1h");
        string seed = _fleet.Write("seed.service", Text("seed", "", "Type=oneshot\nStateDirectory=notes\n"));

        _fleet.Expect(1, $"run --app pr {seed}").Says("with the permanent application shop");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_rollback_brings_no_preview_back_that_has_ended(bool hasEnded)
    {
        (string, string) web = ("web", Text("v1"));
        _fleet.Type($"{_fleet.Deploy("pr", web, ("worker", Text("v1")))} --expire 1h");
        _fleet.Type(_fleet.Deploy("pr", web));
        _fleet.Type(hasEnded ? "destroy --app pr" : $"{_fleet.Deploy("pr", web)} --expire never");

        var (exit, text) = _fleet.Fleetctl("rollback --app pr");
        _fleet.Pass(5);

        Assert.Equal(hasEnded ? (1, "") : (0, "pr-web=v1 pr-worker=v1"), (exit, _fleet.Programs()));
        Assert.Equal(hasEnded, text.Contains("the preview pr has ended", StringComparison.Ordinal));
    }
}
