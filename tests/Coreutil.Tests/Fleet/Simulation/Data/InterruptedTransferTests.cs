namespace Coreutil.Tests.Fleet.Simulation.Data;

/// <summary>Kills the engine, the source and the target at each step, while the database acknowledges writes.</summary>
public sealed class InterruptedTransferTests : IDisposable
{
    private readonly ScriptedFleet _fleet = BackupFleet.Start();
    private int _acknowledged = 1;

    public void Dispose() => _fleet.Dispose();

    /// <param name="downSeconds">The machine is back before its registration expires, or after that.</param>
    [Theory]
    [SlowTest]
    [InlineData("move", "engine", 15)]
    [InlineData("move", "source", 3)]
    [InlineData("move", "source", 50)]
    [InlineData("move", "target", 50)]
    [InlineData("restore", "engine", 3)]
    [InlineData("restore", "source", 50)]
    [InlineData("restore", "target", 3)]
    public void One_copy_is_current_and_the_same_command_continues(string verb, string victim, int downSeconds)
    {
        bool writes = verb == "move";
        for (int step = 0, steps = 1; step < steps; step++)
        {
            string source = _fleet.PlaceOf("db")!;
            string target = source == "m2" ? "m3" : "m2";
            string line = writes ? $"data move db {target}" : $"data restore db --to {target}";
            _fleet.Vault.Disks[(target, BackupFleet.Directory)] = -1;
            var command = _fleet.Begin(line).Exit;
            Until(() => _fleet.Record().Run is { StopsUnits: true } run && run.Done >= step, writes, pause: 0.05);
            steps = _fleet.Record().Run!.Steps.Length;

            var machine = victim == "engine"
                ? _fleet.Machines.First(one => one.Fleetd!.Metrics.Current.LeaderSince > 0)
                : _fleet.Machines.Single(one => one.Id == (victim == "source" ? source : target));
            _fleet.Do(victim == "engine" ? machine.Kill : new Action(machine.LosePower));
            var back = _fleet.Now.AddSeconds(downSeconds);
            Until(() => _fleet.Now >= back, writes);
            _fleet.Do(machine.Start);
            Until(() => command.IsCompleted && machine.Fleetd!.Registered.IsCompleted && _fleet.Running.Length > 0, writes);
            Assert.Single(_fleet.Copies().Split(' '), copy => !copy.EndsWith("/older", StringComparison.Ordinal));

            _fleet.Type(line);
            Assert.Equal(($"db/{target}/db", _acknowledged), (_fleet.Running, _fleet.Content()));
        }
    }

    [Fact]
    public void A_restore_that_a_snapshot_of_the_store_brings_back_is_not_repeated()
    {
        var command = _fleet.Begin("data restore db").Exit;
        _fleet.Until(() => _fleet.Record().Run is { StopsUnits: true }, step: 0.05);
        string key = _fleet.Paths.Backup("db.service");
        string earlier = _fleet.Store[key]!;
        _fleet.Until(() => command.IsCompleted);
        _fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 7;

        _fleet.Do(_fleet.Store.AnnounceRestore);
        _fleet.Do(cancel => _fleet.Store.SetAsync(key, earlier, new(), cancel));
        _fleet.Pass(30);

        Assert.Equal(7, _fleet.Content());
        Assert.Contains(_fleet.Record().Ended, run => run.Error == "the store has gone back");
        _fleet.Type("data restore db");
    }

    /// <summary>Wherever the database runs meanwhile, it must have the last write.</summary>
    private void Until(Func<bool> isReached, bool writes, double pause = 0.5) => _fleet.Until(
        () =>
        {
            foreach (var machine in _fleet.Machines.Where(one => one.Host.IsRunning("db.service")))
            {
                Assert.Equal(_acknowledged, _fleet.Vault.Disks[(machine.Id, BackupFleet.Directory)]);
                _fleet.Vault.Disks[(machine.Id, BackupFleet.Directory)] = writes ? ++_acknowledged : _acknowledged;
            }

            return isReached();
        },
        pause);
}
