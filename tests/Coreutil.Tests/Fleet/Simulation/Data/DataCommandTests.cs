using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// fleetctl(1): the arguments and the waits of the commands for data.
public sealed class DataCommandTests : IDisposable
{
    private readonly ScriptedFleet _fleet = BackupFleet.Start();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_surplus_or_ambiguous_word_is_refused()
    {
        _fleet.Start(Service("Backup=vault", "shard-%i"), "shard@1", "shard@2");

        _fleet.Fails("data restore db m3", "Usage:");
        _fleet.Fails("data forget db m1 m2", "at most one machine");
        _fleet.Fails("data restore shard@*", "means several units");
        _fleet.Fails("data list unknown", "no data of 'unknown'");
        Says("db.service", _fleet.Type("data list state:db"));
    }

    [Fact]
    public void A_second_backup_waits_for_the_first_and_makes_its_own_snapshot()
    {
        _fleet.Begin("data backup db");
        _fleet.UntilStep(DataAction.Backup);

        Assert.Matches("(?s)snapshot 00000003.*Waiting:", _fleet.Type("data backup db"));
    }

    [Fact]
    public void A_deployment_does_not_wait_for_the_slow_first_backup_of_an_instance()
    {
        _fleet.Vault.Pause = TimeSpan.FromHours(1);

        string told = _fleet.Type($"deploy {_fleet.Write("shard@.service", Service("Backup=vault\nInstances=1", "shard-%i"))}");

        Says("The first backup of shard@1.service is not done yet", told);
    }

    [Fact]
    public void A_drain_moves_a_group_once()
    {
        _fleet.Start(Service("Sticky=true\nMachineOf=db.service"), "agent");

        string[] lines = _fleet.Type("drain --with-data --dry-run m2").Split('\n');

        Assert.Single(lines, line => line.Contains("with the data", StringComparison.Ordinal));
    }

    [Fact]
    public void A_choice_fails_if_the_unit_does_not_start_on_that_copy()
    {
        _fleet.Machines[2].Host.Poison = "/bin/db";

        _fleet.Fails("data use --force db m3", "No file was deleted");
    }
}
