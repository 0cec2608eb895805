using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Registry;

// The engine removes unused keys after a while, and no others.
public sealed class RegistryCareTests
{
    private const string Root = "/_coreos.com/fleet";
    private static readonly StoredUnit _unit = new("1fa41b061074d257bdf3919173a792fc879013f5", "[Service]\nExecStart=/bin/false\n");
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);
    private readonly FakeKeys _keys = new();
    private readonly SteppedTime _time = new();
    private readonly RegistryKeys _layout = new(Root);
    private readonly EtcdRegistry _registry;
    private readonly RegistryCare _care;
    private int _reading = 1;

    public RegistryCareTests()
    {
        _registry = new(_keys, _layout, new(_keys, _layout, _time, NullLogger.Instance));
        _care = new(_keys, _layout, _time, NullLogger.Instance);
    }

    [Fact]
    public async Task A_state_is_removed_when_its_machine_has_been_away_for_the_TTL()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);

        await TidyAfterAsync(0);
        await TidyAfterAsync(29);
        Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
        await TidyAfterAsync(1);
        Assert.Null(_keys[$"{Root}/states/a.service/m1"]);
    }

    [Fact]
    public async Task Empty_directories_go_and_one_that_has_just_got_a_state_stays()
    {
        var none = CancellationToken.None;
        await using var member = await ClientPort.OpenAsync(new());
        await using var server = await LoopbackServer.StartAsync(member.HandleAsync);
        using var http = new EtcdHttpClient(new() { Endpoints = [server.Url], EndpointTimeout = TimeSpan.Zero });
        var keys = new KeysApi(http);
        var care = new RegistryCare(keys, _layout, _time, NullLogger.Instance);
        await keys.SetAsync(_layout.State("new.service", "m1"), "{}", new(), none);
        await keys.SetAsync($"{_layout.States}/old.service", null, new(IsDirectory: true), none);
        await keys.SetAsync($"{_layout.SupplyNotes}/old.service", null, new(IsDirectory: true), none);

        _time.Advance(TimeSpan.FromSeconds(30));
        await care.TidyAsync(RegistrySnapshot.Empty, _reading, [], _ttl, none);

        Assert.Null(await keys.FindAsync($"{_layout.States}/old.service", none));
        Assert.Null(await keys.FindAsync($"{_layout.SupplyNotes}/old.service", none));
        Assert.NotNull(await keys.FindAsync(_layout.State("new.service", "m1"), none));
    }

    [Fact]
    public async Task A_key_that_was_removed_and_written_again_gets_the_same_time_again()
    {
        for (int time = 1; time <= 2; time++)
        {
            await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
            await TidyAfterAsync(0);
            await TidyAfterAsync(29);
            Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
            await TidyAfterAsync(1);
            Assert.Null(_keys[$"{Root}/states/a.service/m1"]);
        }
    }

    // After the return of a machine, or a new read of the registry, the engine cannot know that the key was unused all the time.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_key_that_was_used_in_the_meantime_gets_the_whole_time_again(bool isReadAnew)
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Launched, CancellationToken.None);
        await _registry.ScheduleAsync("a.service", "m1", CancellationToken.None);
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
        await TidyAfterAsync(0);
        if (isReadAnew)
        {
            _reading++;
        }
        else
        {
            await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
            await TidyAfterAsync(10);
            await _keys.DeleteAsync(_layout.MachineObject("m1"), new(), CancellationToken.None);
        }

        await TidyAfterAsync(20);
        await TidyAfterAsync(29);
        Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
        await TidyAfterAsync(1);
        Assert.Null(_keys[$"{Root}/states/a.service/m1"]);
    }

    // A unit that was destroyed or has moved may still be stopping on this machine. The machine removes the state after the unit has stopped.
    [Theory]
    [InlineData(true, TargetState.Launched, "m1")]
    [InlineData(true, TargetState.Launched, "m2")]
    [InlineData(true, TargetState.Inactive, null)]
    [InlineData(false, TargetState.Inactive, null)]
    public async Task A_running_machine_keeps_all_its_states(bool isThere, TargetState target, string? on)
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
        if (isThere)
        {
            await _registry.CreateJobAsync("a.service", _unit, target, CancellationToken.None);
            await (on is null ? Task.CompletedTask : _registry.ScheduleAsync("a.service", on, CancellationToken.None));
        }

        await TidyAfterAsync(0);
        await TidyAfterAsync(3600);
        Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
    }

    // The state was written again during its removal.
    [Fact]
    public async Task A_new_state_is_not_removed_with_the_old_one()
    {
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
        await TidyAfterAsync(0);
        _keys.Read = key =>
        {
            if (key == _layout.MachineObject("m1"))
            {
                _keys.Read = null;
                _ = _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "exited"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
            }
        };
        await TidyAfterAsync(30);
        Assert.Contains("exited", _keys[$"{Root}/states/a.service/m1"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_late_machine_keeps_its_states()
    {
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);

        await TidyAfterAsync(0, late: "m1");
        await TidyAfterAsync(100, late: "m1");
        Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
    }

    // The machine has returned, but the engine still considers it absent.
    [Fact]
    public async Task A_machine_that_has_returned_keeps_its_states_despite_an_old_snapshot()
    {
        await _registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), _unit.Hash), _ttl, RegistryLayout.Native, CancellationToken.None);
        var old = await ReadAsync();
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);

        await _care.TidyAsync(old, 1, [], _ttl, CancellationToken.None);
        _time.Advance(TimeSpan.FromMinutes(1));
        await _care.TidyAsync(old, 1, [], _ttl, CancellationToken.None);
        Assert.NotNull(_keys[$"{Root}/states/a.service/m1"]);
    }

    [Fact]
    public async Task A_unit_file_is_removed_when_no_job_has_named_it_for_ten_minutes()
    {
        await _registry.CreateJobAsync("a.service", _unit, TargetState.Inactive, CancellationToken.None);
        await TidyAfterAsync(0);
        await TidyAfterAsync(3600);
        Assert.NotNull(_keys[$"{Root}/unit/{_unit.Hash}"]);

        await _registry.DestroyJobAsync("a.service", CancellationToken.None);
        await TidyAfterAsync(0);
        await TidyAfterAsync(599);
        Assert.NotNull(_keys[$"{Root}/unit/{_unit.Hash}"]);
        await TidyAfterAsync(1);
        Assert.Null(_keys[$"{Root}/unit/{_unit.Hash}"]);
    }

    // A submit of upstream fleet found the unit file, and wrote its job after the file was removed.
    [Fact]
    public async Task A_unit_file_that_was_removed_too_early_is_restored()
    {
        await _keys.SetAsync($"{Root}/unit/{_unit.Hash}", """{"Raw":"[Service]\nExecStart=/bin/false\n"}""", new(), CancellationToken.None);
        await TidyAfterAsync(0);
        await TidyAfterAsync(600);
        Assert.Null(_keys[$"{Root}/unit/{_unit.Hash}"]);
        await _keys.SetAsync($"{Root}/job/a.service/object", RegistryJson.WriteJobObject("a.service", JobVersion.Of(_unit.Hash)), new(), CancellationToken.None);

        await TidyAfterAsync(2);
        Assert.NotNull(_keys[$"{Root}/unit/{_unit.Hash}"]);
    }

    [Fact]
    public async Task A_unit_file_that_was_removed_long_ago_is_not_restored()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
        await _keys.SetAsync($"{Root}/unit/{_unit.Hash}", """{"Raw":"[Service]\nExecStart=/bin/false\n"}""", new(), CancellationToken.None);
        await TidyAfterAsync(0);
        await TidyAfterAsync(600);
        await TidyAfterAsync(601);
        await _keys.SetAsync($"{Root}/job/a.service/object", RegistryJson.WriteJobObject("a.service", JobVersion.Of(_unit.Hash)), new(), CancellationToken.None);

        await TidyAfterAsync(2);
        Assert.Null(_keys[$"{Root}/unit/{_unit.Hash}"]);
    }

    [Fact]
    public async Task The_notes_of_a_machine_are_removed_ten_minutes_after_it_unless_it_may_return()
    {
        await _registry.WriteNotesAsync("m1", "http://10.0.0.1:49153", CancellationToken.None);
        await _registry.MarkGoneAsync("m1", CancellationToken.None);
        await TidyAfterAsync(0, late: "m1");
        await TidyAfterAsync(600, late: "m1");
        await TidyAfterAsync(0);
        await TidyAfterAsync(599);
        Assert.Equal(("http://10.0.0.1:49153", "true"), (_keys[_layout.MachineApi("m1")], _keys[_layout.MachineGone("m1")]));

        await TidyAfterAsync(1);
        Assert.Equal((null, null), (_keys[_layout.MachineApi("m1")], _keys[_layout.MachineGone("m1")]));
    }

    [Fact]
    public async Task A_lost_machine_is_recorded_for_a_week_or_until_it_returns()
    {
        Assert.True(await _registry.AgreeOnEngineVersionAsync(1, CancellationToken.None));
        await _registry.RegisterMachineAsync(Fleets.Machine("m1") with { PublicIp = "10.0.0.1" }, _ttl, CancellationToken.None);
        await TidyAfterAsync(0);
        var seen = _time.GetUtcNow();
        _keys.Expire(_layout.MachineObject("m1"));
        await TidyAfterAsync(_ttl.TotalSeconds);
        Assert.Equal(new(seen, "10.0.0.1"), (await ReadAsync()).Absent["m1"].LastSight);

        await TidyAfterAsync(TimeSpan.FromDays(7).TotalSeconds - _ttl.TotalSeconds);
        Assert.Equal(["m1"], (await ReadAsync()).Absent.Keys);
        await TidyAfterAsync(1);
        Assert.Empty((await ReadAsync()).Absent);

        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
        await TidyAfterAsync(0);
        _keys.Expire(_layout.MachineObject("m1"));
        await TidyAfterAsync(0);
        Assert.Equal(["m1"], (await ReadAsync()).Absent.Keys);
        await _registry.WriteNotesAsync("m1", null, CancellationToken.None);
        Assert.Empty((await ReadAsync()).Absent);
    }

    [Fact]
    public async Task A_machine_that_has_left_is_not_recorded_as_lost()
    {
        await _registry.RegisterMachineAsync(Fleets.Machine("m1"), _ttl, CancellationToken.None);
        await TidyAfterAsync(0);
        await _registry.RemoveMachineAsync("m1", CancellationToken.None);
        await TidyAfterAsync(0);

        Assert.Null(_keys[_layout.MachineLost("m1")]);
    }

    private async Task TidyAfterAsync(double seconds, params string[] late)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        await _care.TidyAsync(await ReadAsync(), _reading, late, _ttl, CancellationToken.None);
    }

    private async Task<RegistrySnapshot> ReadAsync()
    {
        var view = new RegistryView();
        view.Replace(RegistryTree.Flatten((await _keys.GetAsync(Root, new(IsRecursive: true), CancellationToken.None)).Node, Root));
        return view.Snapshot();
    }
}
