using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Registry;

// The keys and values of the registry (fleet.md §2), written and read again.
public sealed class EtcdRegistryTests : IAsyncLifetime
{
    private static readonly StoredUnit _unit = new("1fa41b061074d257bdf3919173a792fc879013f5", "[Service]\nExecStart=/bin/false\n");
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);
    private readonly FakeKeys _keys = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly EtcdRegistry _registry;
    private readonly RegistryMirror _mirror;
    private Task _mirroring = Task.CompletedTask;

    public EtcdRegistryTests()
    {
        var layout = new RegistryKeys("/_coreos.com/fleet/");
        _mirror = new(_keys, layout, TimeProvider.System, NullLogger.Instance);
        _registry = new(_keys, layout, _mirror);
    }

    public async ValueTask InitializeAsync()
    {
        _mirroring = _mirror.RunAsync(_stop.Token);
        Assert.True(await _mirror.WaitUntilLiveAsync(TimeSpan.FromMinutes(1), CancellationToken.None));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _mirroring);
    }

    [Fact]
    public async Task A_record_of_runs_that_meets_the_removal_of_its_unit_does_not_stay()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        _keys.Writing = (_, cancel) =>
        {
            _keys.Writing = null;
            return _registry.DestroyJobAsync("a.service", cancel);
        };

        var record = await _registry.ChangeRunsAsync("a.service", found => found with { Withdrawn = "hash" }, CancellationToken.None);

        Assert.Null(record);
        Assert.Null(_keys["/_coreos.com/fleet/job/a.service/x-runs"]);
    }

    [Theory]
    [InlineData(false, null, null)]
    [InlineData(false, "pruned", "pruned")]
    [InlineData(true, null, "found")]
    [InlineData(true, "pruned", "found")]
    public async Task Only_a_record_of_runs_without_its_unit_gives_way(bool hasUnit, string? given, string? expected)
    {
        const string Key = "/_coreos.com/fleet/job/a.service/x-runs";
        await _registry.CreateJobAsync(hasUnit ? "a.service" : "b.service", _unit, TargetState.Launched, CancellationToken.None);
        await LeaveRunsAsync(Key);

        await _registry.BeginRunsAsync("a.service", given, CancellationToken.None);

        Assert.Equal(expected, _keys[Key]);
    }

    [Fact]
    public async Task A_new_instance_inherits_no_record_of_runs()
    {
        const string Key = "/_coreos.com/fleet/job/a@1.service/x-runs";
        await LeaveRunsAsync(Key);

        await _registry.ChangeFileAsync("a@1.service", present: null, _unit, CancellationToken.None);

        Assert.Null(_keys[Key]);
    }

    private async Task LeaveRunsAsync(string key)
    {
        var written = await _keys.SetAsync(key, "found", new(), CancellationToken.None);
        Assert.True(await _mirror.WaitForIndexAsync(written.Node.ModifiedIndex, _ttl, CancellationToken.None));
    }

    [Fact]
    public async Task A_job_has_the_upstream_format()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Loaded, CancellationToken.None);

        Assert.Equal("""{"Raw":"[Service]\nExecStart=/bin/false\n"}""", _keys["/_coreos.com/fleet/unit/1fa41b061074d257bdf3919173a792fc879013f5"]);
        Assert.Equal(
            """{"Name":"a.service","UnitHash":[31,164,27,6,16,116,210,87,189,243,145,145,115,167,146,252,135,144,19,245]}""",
            _keys["/_coreos.com/fleet/job/a.service/object"]);
        Assert.Equal("loaded", _keys["/_coreos.com/fleet/job/a.service/target-state"]);
    }

    [Theory]
    [InlineData("""{"ID":"m1","Capabilities":{"DISABLE_ENGINE":true}}""", true)]
    [InlineData("""{"ID":"m1","Capabilities":{"DISABLE_ENGINE":false}}""", false)]
    [InlineData("""{"ID":"m1","Capabilities":null,"Metadata":null}""", false)]
    [InlineData("""{"ID":"m1"}""", false)]
    public void A_machine_says_whether_it_has_an_engine(string json, bool isDisabled) => Assert.Equal(isDisabled, RegistryJson.ReadMachine("m1", json)!.IsEngineDisabled);

    // An agent may read the job at any time.
    [Fact]
    public async Task A_unit_file_is_written_before_the_job_that_names_it()
    {
        var isThere = new List<bool>();
        _keys.Written = key =>
        {
            isThere.AddRange(key.EndsWith("/object", StringComparison.Ordinal) ? [_keys[$"/_coreos.com/fleet/unit/{_unit.Hash}"] is not null] : []);
            return Task.CompletedTask;
        };

        await _registry.CreateJobAsync("a.service", _unit, TargetState.Loaded, CancellationToken.None);

        Assert.Equal([true], isThere);
    }

    [Fact]
    public async Task A_launched_job_whose_file_is_stored_takes_two_writes()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        List<string> written = [];
        _keys.Writing = (key, _) =>
        {
            written.Add(Path.GetFileName(key));
            return Task.CompletedTask;
        };

        await _registry.CreateJobAsync("b.service", _unit, TargetState.Launched, CancellationToken.None);

        Assert.Equal(["object", "target-state"], written);
    }

    [Fact]
    public async Task A_unit_file_that_an_engine_removes_during_the_write_is_written_again()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Inactive, CancellationToken.None);
        _keys.Written = key => key.EndsWith("/job/b.service/object", StringComparison.Ordinal)
            ? _keys.DeleteAsync($"/_coreos.com/fleet/unit/{_unit.Hash}", new(), CancellationToken.None)
            : Task.CompletedTask;
        await _registry.CreateJobAsync("b.service", _unit, TargetState.Loaded, CancellationToken.None);

        Assert.NotNull(_keys[$"/_coreos.com/fleet/unit/{_unit.Hash}"]);
    }

    [Fact]
    public async Task A_unit_that_shall_not_run_any_more_gets_its_new_file_after_that_is_said()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        string? wanted = null;
        _keys.Writing = (key, _) =>
        {
            wanted = key.EndsWith("/object", StringComparison.Ordinal) ? _keys["/_coreos.com/fleet/job/a.service/target-state"] : wanted;
            return Task.CompletedTask;
        };

        await _registry.CreateJobAsync("a.service", _unit, TargetState.Inactive, CancellationToken.None);

        Assert.Equal("inactive", wanted);
    }

    // The keys of upstream fleet are written and removed only while the cluster contains a machine with upstream fleet.
    [Theory]
    [InlineData(RegistryLayout.Original)]
    [InlineData(RegistryLayout.Native)]
    public async Task A_state_is_written_and_removed(RegistryLayout layout)
    {
        var state = new PublishedState("a.service", "m1", new("loaded", "active", "running"), _unit.Hash);
        await _registry.PublishStateAsync(state, _ttl, layout, CancellationToken.None);
        Assert.Equal(layout == RegistryLayout.Original, _keys["/_coreos.com/fleet/state/a.service"] is not null);
        await _registry.RemoveStateAsync("a.service", "m1", layout, CancellationToken.None);

        Assert.Equal((null, null), (_keys["/_coreos.com/fleet/state/a.service"], _keys["/_coreos.com/fleet/states/a.service/m1"]));
    }

    [Fact]
    public async Task A_machine_publishes_when_its_API_is_no_longer_reachable()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
        foreach (string? address in (string?[])["http://10.0.0.1:49153", null, "http://10.0.0.1:80"])
        {
            await _registry.WriteNotesAsync("m1", address, CancellationToken.None);
            await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None); // its event arrives after that of the notes
            Assert.Equal(address, _registry.Snapshot.Machines["m1"].ApiAddress);
        }
    }

    [Fact]
    public async Task A_machine_and_a_state_have_the_upstream_format()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1", "disk=ssd") with { PublicIp = "10.0.0.1", Version = "1.0.0" }, _ttl, CancellationToken.None);
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Original, CancellationToken.None);

        Assert.Equal(
            """{"ID":"m1","PublicIP":"10.0.0.1","Metadata":{"disk":"ssd"},"Capabilities":{"DISABLE_ENGINE":false,"GRPC":false},"Version":"1.0.0"}""",
            _keys["/_coreos.com/fleet/machines/m1/object"]);
        const string State = """{"loadState":"loaded","activeState":"active","subState":"running","machineState":{"ID":"m1","PublicIP":"","Metadata":null,"Capabilities":null,"Version":""},"unitHash":"1fa41b061074d257bdf3919173a792fc879013f5"}""";
        Assert.Equal(State, _keys["/_coreos.com/fleet/states/a.service/m1"]);
        Assert.Equal(State, _keys["/_coreos.com/fleet/state/a.service"]);
    }

    [Fact]
    public async Task Written_values_can_be_read_at_once_and_determine_the_current_state()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        Assert.Equal(TargetState.Inactive, CurrentState());

        await _registry.ScheduleAsync("a.service", "m1", CancellationToken.None);
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "inactive", "dead"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
        await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);
        Assert.Equal(TargetState.Loaded, CurrentState());

        await _registry.BeatLaunchedAsync("a.service", "m1", _ttl, CancellationToken.None);
        await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);
        Assert.Equal(TargetState.Launched, CurrentState());

        Assert.True(await _registry.DestroyJobAsync("a.service", CancellationToken.None));
        Assert.Empty(_registry.Snapshot.Jobs);
        Assert.False(await _registry.DestroyJobAsync("a.service", CancellationToken.None));
    }

    // After a move the old machine may be late. It must not remove the launched key of the new machine.
    [Fact]
    public async Task A_machine_removes_only_its_own_launched_key()
    {
        await _registry.BeatLaunchedAsync("a.service", "m2", _ttl, CancellationToken.None);
        await _registry.ClearLaunchedAsync("a.service", "m1", CancellationToken.None);
        Assert.Equal("m2", _keys["/_coreos.com/fleet/job/a.service/job-state"]);

        await _registry.ClearLaunchedAsync("a.service", "m2", CancellationToken.None);
        Assert.Null(_keys["/_coreos.com/fleet/job/a.service/job-state"]);
        await _registry.ClearLaunchedAsync("a.service", "m2", CancellationToken.None);
    }

    [Fact]
    public async Task A_write_without_a_change_notifies_no_waiting_caller()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);
        long version = _registry.Version;
        await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);

        Assert.Equal(version, _registry.Version);
    }

    [Fact]
    public async Task A_machine_ID_is_registered_once_and_taken_over_only_by_its_own_instance()
    {
        var machine = Fleets.Machine("m1") with { IsNative = true, Instance = "one" };

        Assert.NotNull(await _registry.RegisterMachineAsync(machine, _ttl, CancellationToken.None));
        Assert.Null(await _registry.RegisterMachineAsync(machine, _ttl, CancellationToken.None));
        Assert.NotNull(await _registry.RetakeMachineAsync(machine, _ttl, CancellationToken.None));
        Assert.Null(await _registry.RetakeMachineAsync(machine with { Instance = "two" }, _ttl, CancellationToken.None));
    }

    // Upstream fleet writes no instance, so its registration cannot be taken over.
    [Fact]
    public async Task The_registration_of_an_upstream_machine_cannot_be_taken_over()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);

        Assert.Null(await _registry.RetakeMachineAsync(Fleets.Machine("m1") with { IsNative = true }, _ttl, CancellationToken.None));
    }

    [Fact]
    public async Task The_cluster_is_native_while_it_contains_no_upstream_machine()
    {
        Assert.Equal(RegistryLayout.Original, _registry.Snapshot.Layout);
        await _registry.RegisterMachineAsync(Fleets.Machine("m1") with { IsNative = true, Instance = "one" }, _ttl, CancellationToken.None);
        Assert.Equal(RegistryLayout.Native, _registry.Snapshot.Layout);
        await _registry.RegisterMachineAsync(Fleets.Machine("m2"), _ttl, CancellationToken.None);
        Assert.Equal(RegistryLayout.Original, _registry.Snapshot.Layout);
    }

    [Fact]
    public async Task A_machine_that_has_left_counts_as_gone_until_it_returns()
    {
        var machine = Fleets.Machine("m1") with { IsNative = true, Instance = "one" };
        await _registry.RegisterMachineAsync(machine, _ttl, CancellationToken.None);
        await _registry.RemoveMachineAsync("m1", CancellationToken.None);
        Assert.True(_registry.Snapshot.Absent["m1"].IsGone);

        await _registry.WriteNotesAsync("m1", "http://10.0.0.1:49153", CancellationToken.None);
        await _registry.RegisterMachineAsync(machine, _ttl, CancellationToken.None);
        Assert.Empty(_registry.Snapshot.Absent);
        Assert.Equal("http://10.0.0.1:49153", _registry.Snapshot.Machines["m1"].ApiAddress);
    }

    [Fact]
    public async Task A_job_with_a_missing_unit_file_is_broken_until_the_file_exists()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Loaded, CancellationToken.None);
        await _keys.DeleteAsync($"/_coreos.com/fleet/unit/{_unit.Hash}", new(), CancellationToken.None);
        await _registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);
        Assert.Equal(_unit.Hash, _registry.Snapshot.BrokenJobs["a.service"].UnitHash);

        await _registry.CreateJobAsync("b.service", _unit, TargetState.Loaded, CancellationToken.None);
        Assert.Empty(_registry.Snapshot.BrokenJobs);
        Assert.Equal(["a.service", "b.service"], _registry.Snapshot.Jobs.Keys);
    }

    [Fact]
    public async Task Dynamic_metadata_overrides_that_of_the_machine_and_an_empty_value_removes_a_key()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1", "disk=ssd", "region=eu"), _ttl, CancellationToken.None);
        await _registry.SetMachineMetadataAsync("m1", "disk", "", CancellationToken.None);
        await _registry.SetMachineMetadataAsync("m1", "region", "us", CancellationToken.None);
        await _registry.SetMachineMetadataAsync("ghost", "region", "us", CancellationToken.None);

        Assert.Equal(["m1"], _registry.Snapshot.Machines.Keys);
        Assert.Equal([new("region", "us")], _registry.Snapshot.Machines["m1"].Metadata);
    }

    // fleet's engines agree on one protocol version. A newer engine raises the version of the cluster.
    [Theory]
    [InlineData(null, null, true, "2")]
    [InlineData("1", null, true, "2")]
    [InlineData("2", null, true, "2")]
    [InlineData("3", null, false, "3")]
    [InlineData("x", null, false, "x")]
    [InlineData(null, "3", false, "3")] // a newer engine writes at the same time
    [InlineData("1", "3", false, "3")]
    public async Task An_engine_works_unless_the_cluster_has_a_newer_protocol(string? stored, string? meanwhile, bool isAgreed, string after)
    {
        const string Key = "/_coreos.com/fleet/engine/version";
        if (stored is not null)
        {
            await _keys.SetAsync(Key, stored, new(), CancellationToken.None);
        }

        _keys.Writing = (_, _) =>
        {
            _keys.Writing = null;
            return meanwhile is null ? Task.CompletedTask : _keys.SetAsync(Key, meanwhile, new(), CancellationToken.None);
        };
        Assert.Equal(isAgreed, await _registry.AgreeOnEngineVersionAsync(2, CancellationToken.None));
        Assert.Equal(after, _keys[Key]);
    }

    [Fact]
    public async Task Only_one_engine_holds_the_lease_and_it_depends_on_the_protocol_version()
    {
        var layout = new RegistryKeys("/_coreos.com/fleet/");
        var first = new EngineLease(_keys, layout, "m1", 1, TimeSpan.FromSeconds(10));
        var second = new EngineLease(_keys, layout, "m2", 1, TimeSpan.FromSeconds(10));

        Assert.True((await first.TryHoldAsync(RegistryLayout.Original, CancellationToken.None)).IsLeader);
        Assert.Equal("""{"MachineID":"m1","Version":1,"x-revision":7}""", _keys["/_coreos.com/fleet/lease/engine-leader"]);
        Assert.False((await second.TryHoldAsync(RegistryLayout.Original, CancellationToken.None)).IsLeader);

        var newer = new EngineLease(_keys, layout, "m3", 2, TimeSpan.FromSeconds(10));
        Assert.Equal(new LeaseOutcome(true, TimeSpan.FromSeconds(10)), await newer.TryHoldAsync(RegistryLayout.Original, CancellationToken.None));
        Assert.False((await first.TryHoldAsync(RegistryLayout.Original, CancellationToken.None)).IsLeader);

        await newer.ReleaseAsync(CancellationToken.None);
        Assert.True((await second.TryHoldAsync(RegistryLayout.Original, CancellationToken.None)).IsLeader);
    }

    private TargetState CurrentState() => _registry.Snapshot.CurrentStateOf(_registry.Snapshot.Jobs["a.service"]);
}
