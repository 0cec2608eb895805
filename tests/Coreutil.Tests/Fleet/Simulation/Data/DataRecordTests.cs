using Coreutil.Cluster.Removal;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "The record".
public sealed class DataRecordTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void No_unit_starts_before_its_record_is_written()
    {
        _fleet.Store.FailingKey = (_fleet.Paths.Data(new(DataKind.StateDirectory, "db")), new EtcdUnavailableException(["timeout"]));
        _fleet.Start(Service("Sticky=true"), "db");
        _fleet.RestartAll();

        // An agent that gets no assignment reads the registry after a while.
        _fleet.Pass(60);
        Assert.Empty(_fleet.Runs);

        _fleet.Store.FailingKey = null;
        _fleet.Pass(15);
        Assert.Equal(("db/m1/db", "state:db/m1/current"), (_fleet.Running, _fleet.Copies()));
    }

    [Fact]
    public void An_idle_cluster_and_a_new_leader_write_no_record()
    {
        _fleet.Type($"start {_fleet.Write("db.container", ContainerText("db", "data"))}");
        int before = _fleet.Store.History.Length;
        _fleet.Pass(120);
        _fleet.RestartAll();

        Assert.Contains(_fleet.Store.History[..before], line => line.Contains("/x-data/", StringComparison.Ordinal));
        Assert.DoesNotContain(_fleet.Store.History[before..], line => line.Contains("/x-data", StringComparison.Ordinal));
    }

    [Fact]
    public void Global_units_and_finished_commands_do_not_fill_the_record()
    {
        _fleet.Start(Service("Sticky=true"), "db");
        _fleet.Start(Service("Global=true\nSticky=true", "logs"), "logs");
        _fleet.Start(Dump("Once=true"), "dump1", "dump2");
        _fleet.Type("destroy dump1 dump2");

        Assert.Equal("db.service", Assert.Single(Assert.Single(_fleet.Registry.Data.Records).Uses).Unit);
    }

    [Fact]
    public void An_upgrade_moves_nothing_and_does_not_mix_the_data_of_two_services()
    {
        _fleet.StartOn("m2", Service(""), "a");
        _fleet.StartOn("m3", Service(""), "b");
        _fleet.Do(cancel => _fleet.User.SetOwnerAsync(["a.service", "b.service"], app: null, cancel));
        _fleet.Pass(15);
        _fleet.Stops.Clear();
        _fleet.RestartAll(isUpgrade: true);

        Assert.Empty(_fleet.Stops);
        _fleet.Type("data use a m2", "unload a b", "start a b");
        Assert.Equal("a/m2/db b/m3/db", _fleet.Running);
    }

    [Theory]
    [SlowTest]
    [InlineData("data", "volume:data")]
    [InlineData("/srv/db", "unit:db.service")]
    public void An_upgrade_finds_the_latest_data_of_a_destroyed_container(string volume, string key)
    {
        string start = $"start {_fleet.Write("db.container", ContainerText("db", volume))}";
        _fleet.Type(start, "data use --empty db", "destroy db");
        _fleet.NoteOldLoads(volume.StartsWith('/') ? ["db.service"] : ["db.service", volume]);
        _fleet.RestartAll(isUpgrade: true);

        Assert.Equal($"{key}/m2/current {key}/m1/older", _fleet.Copies());
        _fleet.Type(start);
        Assert.Equal("db/m2/db", _fleet.Running);
    }

    [Fact]
    public void A_machine_that_has_missed_the_upgrade_brings_its_later_copy()
    {
        string start = $"start {_fleet.Write("db.container", ContainerText("db", "data"))}";
        _fleet.Type(start, "data use --empty db", "destroy db");
        _fleet.NoteOldLoads("db.service", "data");
        _fleet.LoseSecond();
        _fleet.RestartAll(isUpgrade: true);
        _fleet.BringSecondBack();

        Says("db.service has two copies", _fleet.Type(start));
    }

    [Theory]
    [InlineData("{")]
    [InlineData("""{"kind":"StateDirectory","name":"db","uses":[null]}""")]
    public void A_damaged_record_is_written_anew(string value)
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.Data(new(DataKind.StateDirectory, "db")), value, new(), cancel));
        _fleet.Pass(10);

        Assert.Equal("state:db/m2/current", _fleet.Copies());
        Assert.Empty(_fleet.Stops);
    }

    [Theory]
    [InlineData("strict", true)]
    [InlineData("true", false)]
    public void The_removal_of_a_machine_finds_the_data_of_a_destroyed_unit_until_the_user_gives_it_up(string sticky, bool needsForce)
    {
        _fleet.StartOn("m2", Service($"Sticky={sticky}"), "db");
        _fleet.Type("destroy db");

        var loss = new DataLoss("n2 has the current copy of state:db (db.service)", needsForce, HasBackup: false);
        Assert.Equal([loss], DataLoss.Find(_fleet.Registry, "m2", "n2"));
        Assert.Empty(DataLoss.Find(_fleet.Registry, "m1", "n1"));
        _fleet.Type("data use --empty db");
        Assert.Empty(DataLoss.Find(_fleet.Registry, "m2", "n2"));
    }

    [Fact]
    [SlowTest]
    public void Thousands_of_instances_get_one_record_each_and_none_lacks_its_data()
    {
        var file = new StoredUnit("hash", Service("Sticky=strict", "db/%i"));
        var jobs = Enumerable.Range(1, 2500).Select(number => Job.Planned($"db@{number}.service", file, TargetState.Launched));
        var state = ClusterState.Of(_fleet.Registry);
        state = state with { Jobs = state.Jobs.AddRange(jobs.ToDictionary(job => job.Name)) };

        var recording = new DataRecording(state.With(Schedule.Decide(state)), _fleet.Now);
        recording.Follow([.. state.Jobs.Keys]);

        Assert.Equal(2500, recording.Changes.Count());
        Assert.Empty(DataForecast.Of(state with { Data = recording.State.Data }));
    }

    // The machine returns at once, and the engine is held up, so the agent finds its old assignment.
    [Theory]
    [InlineData("data use --force db m2")]
    [InlineData("data use --empty db")]
    public void A_strict_unit_does_not_start_on_a_new_disk_until_a_user_says_so(string order)
    {
        _fleet.StartOn("m2", Service("Sticky=strict\nMachineID=m2"), "db");
        _fleet.Store.FailingKey = (_fleet.Paths.Data(new(DataKind.StateDirectory, "db")), new EtcdUnavailableException(["timeout"]));
        RebootSecondWith("second");
        _fleet.Store.FailingKey = null;
        _fleet.Pass(15);

        Assert.Single(_fleet.Runs);
        Says("waits for its data state:db on a former disk of m2", _fleet.Why("db"));
        Says("still has the files with 'fleetctl data use --force db.service m2'", _fleet.Type("why db"));
        _fleet.Type(order);
        Assert.Equal(("db/m2/db", "state:db/m2/current state:db/first@m2/older"), (_fleet.Running, _fleet.Copies()));
    }

    [Fact]
    public void A_deployed_unit_waits_also_if_only_its_fleetd_finds_a_new_disk()
    {
        _fleet.TypeOnSecond($"deploy {_fleet.Write("db.service", Service(""))}");

        _fleet.Do(_fleet.Machines[1].Kill);
        _fleet.Machines[1].Disk = "second";
        _fleet.Do(_fleet.Machines[1].Start);
        _fleet.Pass(60);

        Says("waits for its data state:db on a former disk of m2", _fleet.Why("db"));
    }

    [Fact]
    public void The_status_reports_a_start_on_a_new_disk_and_the_old_disk_brings_its_copy_back()
    {
        RebootSecondWith(disk: null);
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        RebootSecondWith("first");
        Assert.Equal("state:db/m2/current", _fleet.Copies());

        _fleet.Vault.Vanished.Add("state:db");
        RebootSecondWith("second");
        Says("started empty on m2, and its data state:db is on a former disk of m2", _fleet.Fleetctl("status").Text);
        RebootSecondWith("first");
        Assert.Equal("state:db/m2/current state:db/second@m2/begun-empty", _fleet.Copies());
        _fleet.Type("data forget db second");
        Assert.Equal("state:db/m2/current", _fleet.Copies());
    }

    [Theory]
    [InlineData("m1", false)]
    [InlineData("m2", true)]
    public void No_machine_learns_of_a_placement_away_from_strict_data(string machineId, bool mayLearn)
    {
        _fleet.StartOn("m2", Service("Sticky=strict"), "db");
        _fleet.Type("unload db");
        var recorder = new DataRecorder(new(_fleet.User, _ => Task.CompletedTask, new(), NullLogger.Instance), _fleet.Time);
        var snapshot = _fleet.Registry;
        Decision[] placed = [new Decision.Schedule("db.service", machineId, "")];

        _fleet.Do(async cancel =>
            Assert.Equal(mayLearn, await recorder.RecordAsync(new(snapshot), ClusterState.Of(snapshot), placed, cancel) is not null));

        Assert.Equal("state:db/m2/current", _fleet.Copies());
    }

    private void RebootSecondWith(string? disk)
    {
        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Machines[1].Disk = disk;
        _fleet.BringSecondBack();
        _fleet.Pass(60);
    }
}
