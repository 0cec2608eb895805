using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data-backups.md, "After a move or restore". DataWorkTests has the real files.
public sealed class NewerFilesTests : IDisposable
{
    private const string Found = "has files that changed after then: cat.jpg";
    private readonly ScriptedFleet _fleet = BackupFleet.Start();

    public NewerFilesTests() => _fleet.Vault.Failures[DataAction.Supersede] = new() { Warnings = [Found] };

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_status_names_the_files_of_a_returned_machine_until_its_copy_is_forgotten()
    {
        var saved = _fleet.Vault.Saved[0].Snapshot.Time;
        _fleet.LoseSecond();
        _fleet.Type("data restore --lost --force m2");

        _fleet.BringSecondBack();
        _fleet.Until(() => _fleet.Record().Chores is []);

        Assert.Equal(saved, _fleet.Vault.Tasks.Single(task => task.Action == DataAction.Supersede).Since);
        Says($"db.service was restored from a snapshot, and m2 {Found}", _fleet.Type("status"));
        Says("'fleetctl data forget db.service m2'", _fleet.Type("why db"));
        _fleet.Type("data forget db.service m2");
        Assert.DoesNotContain(Found, _fleet.Type("status"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("data move db m1")]
    [InlineData("data restore --to m1 db")]
    public void A_move_loses_nothing_and_a_restore_beside_a_living_machine_is_meant_to(string command)
    {
        _fleet.Type(command);
        _fleet.Until(() => _fleet.Record().Chores is []);

        Assert.DoesNotContain(Found, _fleet.Type("status"), StringComparison.Ordinal);
    }
}
