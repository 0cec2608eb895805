using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Vanished data".
public sealed class VanishedDataTests
{
    [Theory]
    [InlineData("stop", null)]
    [InlineData("stop", "data use --empty db")]
    [InlineData("unload", "data use --empty db")]
    [InlineData("stop", "data restore db")]
    public void A_strict_unit_waits_for_its_files_a_restore_or_an_empty_start(string stop, string? remedy)
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"{stop} db");
        fleet.Vault.Vanished.Add("state:db");

        fleet.Fails("start db", "waits for its data state:db, which has vanished");
        fleet.Pass(30);
        Assert.Single(fleet.Runs);

        fleet.Vault.Vanished.RemoveWhere(_ => remedy is null);
        fleet.Type(remedy is null ? [] : [remedy]);
        fleet.Until(() => fleet.Runs.Count == 2);
        Assert.Equal("state:db/m2/current", fleet.Copies());
    }

    [Theory]
    [InlineData("stop")]
    [InlineData("unload")]
    public void A_run_may_empty_the_directory_of_a_stopped_unit(string stop)
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"{stop} db");
        fleet.Pass(10);
        string drain = fleet.Write("drain.service", ScriptedFleet.Text("quick", settings: "Type=oneshot\nStateDirectory=db\n"));

        var (run, _) = fleet.Begin($"run {drain}");
        fleet.Until(() => fleet.Runs.Count == 2, step: 0.01);
        fleet.Vault.Emptied.Add("state:db");
        fleet.Until(() => run.IsCompleted);
        fleet.Pass(10);

        fleet.Type("start db");
        Assert.Equal("db/m2/db", fleet.Running);
    }

    [Fact]
    public void No_dependent_pulls_the_unit_up_without_its_files()
    {
        using var fleet = BackupFleet.Start();
        string web = fleet.Write("web.service", $"[Unit]\nRequires=db.service\n{ScriptedFleet.Text("web", "MachineOf=db.service")}");
        fleet.Type("stop db");
        fleet.Vault.Vanished.Add("state:db");

        fleet.Type($"start --no-block {web}");
        fleet.Pass(30);

        Assert.Single(fleet.Runs);
        Says("needs db.service, which waits for its data", fleet.Why("web"));
        fleet.Type("data use --empty db");
        fleet.Until(() => fleet.Runs.Count == 3);
    }

    [Theory]
    [InlineData("Sticky=true", "list-units")]
    [InlineData("Sticky=strict", "data forget db")]
    public void A_unit_that_is_not_strict_or_whose_data_is_forgotten_starts(string demands, string command)
    {
        using var fleet = new ScriptedFleet();
        fleet.Type($"start {fleet.Write("db.service", Service($"{demands}\nMachineID=m2"))}", "unload db", command);
        fleet.Vault.Vanished.Add("state:db");

        fleet.Type("start db");

        Assert.Equal(2, fleet.Runs.Count);
    }
}
