using Coreutil.Etcd.Client;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Agent;

// The registry contains the states of a machine's units as long as the units exist, whatever happens to the store.
public sealed class UnitStatePublisherTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly FakeMachine _machine = new();

    private string? State => _machine.Keys[_machine.Layout.State(Unit, FakeMachine.Id)];

    private string? LegacyState => _machine.Keys[_machine.Layout.LegacyState(Unit)];

    private string? Launched => _machine.Keys[_machine.Layout.Heartbeat(Unit)];

    public async ValueTask InitializeAsync()
    {
        await _machine.Manager.LoadAsync(Unit, FakeMachine.Text, CancellationToken.None);
        await _machine.Manager.StartAsync(Unit, CancellationToken.None);
        await _machine.Units.ReadAsync(CancellationToken.None);
        _machine.Run(_machine.Watch.RunAsync);
    }

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    // Machines with upstream fleet read these keys. The keys expire after agent_ttl.
    [Fact]
    public async Task An_unchanged_state_does_not_expire_and_is_written_only_when_needed()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Run(_machine.Publisher.RunAsync);
        await PassAsync(_second);
        for (int second = 0; second < 60; second++)
        {
            await PassAsync(_second);
            Assert.NotNull(State);
            Assert.NotNull(LegacyState);
            Assert.Equal(FakeMachine.Id, Launched);
        }

        Assert.InRange(CountWrites(_machine.Layout.State(Unit, FakeMachine.Id)), 3, 4);
        Assert.InRange(CountWrites(_machine.Layout.Heartbeat(Unit)), 3, 4);
    }

    [Theory]
    [InlineData(true, 3)]
    [InlineData(false, 0)]
    public async Task A_publication_that_keeps_failing_is_no_progress_unless_the_store_is_the_cause(bool isLocal, int looks)
    {
        _machine.Manager.OnReadingStates = () => throw (isLocal ? new IOException("read-only") : new EtcdProtocolException("no answer"));
        _machine.Run(_machine.Publisher.RunAsync);
        await Eventually.IsTrueAsync(() => _machine.Watch.IsLive, "the watch does not begin");

        await LookAfterPassAsync();
        await LookAfterPassAsync();
        Assert.Equal(looks, await LookAfterPassAsync());

        _machine.Manager.OnReadingStates = null;
        Assert.Equal(0, await LookAfterPassAsync());

        async Task<int> LookAfterPassAsync()
        {
            await PassAsync(_second);
            await _machine.Time.UntilAwaitedAsync(_second);
            return _machine.Publisher.Progress.Look();
        }
    }

    [Fact]
    public async Task A_plain_unit_is_read_when_its_manager_reports_a_change_and_otherwise_rarely()
    {
        int reads = 0;
        _machine.Manager.OnReadingStates = () => Interlocked.Increment(ref reads);
        _machine.FollowEngine(RegistryLayout.Native);
        await _machine.Registry.WriteAssignmentAsync(FakeMachine.Id, new(IsStandby: false, []), CancellationToken.None);
        await UntilOrdersAsync<Orders.Assigned>();
        _machine.Run(_machine.Publisher.RunAsync);
        for (int second = 0; second < 30; second++)
        {
            await PassAsync(_second);
        }

        Assert.InRange(reads, 2, 6);
        await _machine.Time.UntilAwaitedAsync(_second);
        _machine.Manager.Become(Unit, "failed", "failed");
        await Eventually.IsTrueAsync(() => State!.Contains("failed", StringComparison.Ordinal), "the change is not published");
    }

    [Fact]
    public async Task Frequent_changes_of_the_state_do_not_let_the_launched_key_expire()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Run(_machine.Publisher.RunAsync);
        await PassAsync(_second);
        for (int second = 0; second < 33; second++)
        {
            await _machine.Time.UntilAwaitedAsync(_second);
            _machine.Manager.Become(Unit, "activating", $"{second}");
            await Eventually.IsTrueAsync(() => State!.Contains($"\"subState\":\"{second}\"", StringComparison.Ordinal), "the change is not published");
            await PassAsync(_second);
            Assert.Equal(FakeMachine.Id, Launched);
        }

        Assert.InRange(CountWrites(_machine.Layout.Heartbeat(Unit)), 3, 5);
    }

    // The engine removes the states together with the machine, so they need to be renewed only once in half a day.
    [Fact]
    public async Task In_a_native_cluster_a_state_is_written_twice_a_day()
    {
        _machine.FollowEngine(RegistryLayout.Native);
        await _machine.AssignAsync();
        await UntilOrdersAsync<Orders.Assigned>();
        for (int hour = 0; hour < 7 * 24; hour++)
        {
            await _machine.Publisher.PublishAsync(CancellationToken.None);
            Assert.NotNull(State);
            Assert.NotNull(Launched);
            _machine.Time.Advance(TimeSpan.FromHours(1));
        }

        Assert.Null(LegacyState);
        Assert.Equal(14, CountWrites(_machine.Layout.State(Unit, FakeMachine.Id)));
        Assert.Equal(14, CountWrites(_machine.Layout.Heartbeat(Unit)));
    }

    // The last machine with upstream fleet left just after the launched key was written with the short TTL.
    [Fact]
    public async Task A_launched_key_with_a_short_TTL_is_written_again_with_a_long_one()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        await _machine.Publisher.BeatAsync(Unit, RegistryLayout.Original, CancellationToken.None);
        _machine.FollowEngine(RegistryLayout.Native);
        await _machine.AssignAsync();
        await UntilOrdersAsync<Orders.Assigned>();
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        _machine.Time.Advance(TimeSpan.FromHours(1));

        Assert.Equal(FakeMachine.Id, Launched);
    }

    [Fact]
    public async Task A_unit_that_is_only_loaded_has_no_launched_key()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Units.Set(Unit, _machine.Units.Current[Unit] with { IsLaunched = false });

        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Equal((true, null), (State is not null, Launched));
    }

    [Fact]
    public async Task Failed_writes_are_repeated_when_the_store_returns_and_each_loss_is_logged_once()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        for (int outage = 1; outage <= 2; outage++)
        {
            _machine.Keys.GoAway();
            _machine.Manager.Become(Unit, "failed", $"{outage}");
            for (int attempt = 0; attempt < 3; attempt++)
            {
                await _machine.Publisher.PublishAsync(CancellationToken.None);
            }

            Assert.Equal(outage, _machine.Log.Count("Unit states not published"));
            _machine.Keys.ComeBack();
            await _machine.Publisher.PublishAsync(CancellationToken.None);
            Assert.Contains($"\"subState\":\"{outage}\"", State, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(true)] // published by this process
    [InlineData(false)] // published by the previous process
    public async Task The_state_of_a_removed_unit_is_deleted_even_after_a_loss_of_the_store(bool isPublishedHere)
    {
        _machine.FollowEngine(RegistryLayout.Original);
        if (isPublishedHere)
        {
            await _machine.Publisher.PublishAsync(CancellationToken.None);
        }
        else
        {
            await _machine.Registry.PublishStateAsync(new(Unit, FakeMachine.Id, new("loaded", "active", "running"), "00"), FakeMachine.Ttl, RegistryLayout.Original, CancellationToken.None);
        }

        _machine.Keys.GoAway();
        _machine.Units.Set(Unit, null);
        await _machine.Publisher.WithdrawAsync(Unit, CancellationToken.None);
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.NotNull(State);
        _machine.Keys.ComeBack();
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.Equal((null, null), (State, LegacyState));

        // The publisher has nothing left to do. Another machine may have written the key of upstream fleet by now.
        int before = _machine.Keys.History.Length;
        await _machine.Registry.PublishStateAsync(new(Unit, "m2", new("loaded", "active", "running"), "00"), FakeMachine.Ttl, RegistryLayout.Original, CancellationToken.None);
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.Equal(before + 2, _machine.Keys.History.Length);
    }

    // The registration expired, so the keys of this machine may be gone.
    [Fact]
    public async Task After_a_new_registration_everything_is_published_again()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        _machine.Keys.Expire(_machine.Layout.State(Unit, FakeMachine.Id));
        _machine.Keys.Expire(_machine.Layout.Heartbeat(Unit));

        await _machine.Publisher.ForgetAsync(CancellationToken.None);
        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Equal((true, FakeMachine.Id), (State is not null, Launched));
    }

    [Fact]
    public async Task A_unit_manager_that_does_not_answer_is_asked_again()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Manager.Failures["WaitForChange"] = "no bus";
        _machine.Manager.Failures["ReadStates"] = "no bus";
        _machine.Run(_machine.Publisher.RunAsync);
        await PassAsync(_second);
        await PassAsync(_second);
        Assert.Null(State);

        _machine.Manager.Failures.Clear();
        await PassAsync(_second);
        await Eventually.IsTrueAsync(() => State is not null, "the state is not published");
        Assert.Equal(1, _machine.Log.Count("Unit states not published: no bus"));
    }

    [Theory]
    [InlineData(StartResult.Done)]
    [InlineData(StartResult.Failed)]
    public async Task The_result_of_a_start_is_published_only_while_the_unit_is_down_and_not_stopped_by_the_agent(StartResult result)
    {
        Assert.Null(await PublishStartAsync());
        _machine.Manager.IsStartingSlowly = true;
        await _machine.Manager.StopAsync(Unit, CancellationToken.None);
        await _machine.Units.LaunchAsync(Unit, CancellationToken.None);
        Assert.Equal(StartResult.Pending, await PublishStartAsync());
        _machine.Manager.EndStart(Unit, result);
        Assert.Equal(result, await PublishStartAsync());

        _machine.Units.Interrupt([Unit]);
        Assert.Null(await PublishStartAsync());
    }

    // "Inactive and done" would tell the engine that the service has ended by itself.
    [Fact]
    public async Task A_stop_between_the_reading_of_a_unit_and_of_its_state_is_no_result_of_its_start()
    {
        _machine.Manager.OnReadingStates = () =>
        {
            _machine.Manager.OnReadingStates = null;
            _machine.Units.Interrupt([Unit]);
            _machine.Manager.Become(Unit, "inactive", "dead");
        };

        await _machine.Publisher.PublishAsync(CancellationToken.None);
        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Equal(1, CountWrites(_machine.Layout.State(Unit, FakeMachine.Id)));
        Assert.Null(RegistryJson.ReadState(Unit, FakeMachine.Id, State!)!.Start);
    }

    [Fact]
    public async Task The_end_of_the_start_job_of_an_active_unit_costs_no_write()
    {
        _machine.Manager.EndStart(Unit, StartResult.Pending);
        await PublishStartAsync();
        _machine.Manager.EndStart(Unit, StartResult.Done);
        await PublishStartAsync();

        Assert.Equal(1, CountWrites(_machine.Layout.State(Unit, FakeMachine.Id)));
    }

    // The machine shuts down, and its unit stops slowly. The user destroys the unit and creates it again, so the engine removes the
    // machine's assignment. Then the machine is cut off. Only the state keeps the new unit from starting elsewhere.
    [Fact]
    public async Task A_state_does_not_expire_early_because_its_machine_has_lost_its_assignment()
    {
        _machine.FollowEngine(RegistryLayout.Native);
        await _machine.AssignAsync();
        await UntilOrdersAsync<Orders.Assigned>();
        await _machine.Registry.RemoveAssignmentAsync(FakeMachine.Id, CancellationToken.None);
        await UntilOrdersAsync<Orders.Awaited>();
        _machine.Time.Advance(FakeMachine.Ttl);
        await UntilOrdersAsync<Orders.FromRegistry>();

        await _machine.Publisher.PublishAsync(CancellationToken.None);
        _machine.Time.Advance(TimeSpan.FromHours(1));

        Assert.NotNull(State);
    }

    [Fact]
    public async Task With_a_fence_a_state_in_the_layout_of_upstream_outlasts_the_hold_of_its_machine()
    {
        var m = _machine;
        var wait = TimeSpan.FromSeconds(15);
        var publisher = new UnitStatePublisher(
            m.Registry, m.Watch, m.Manager, m.Units, m.Containers, m.Health, m.Runs, m.Repairs, m.Retries, FakeMachine.Id,
            FakeMachine.Ttl, m.Time, m.Log)
        {
            FenceWaitOf = _ => wait,
        };
        m.FollowEngine(RegistryLayout.Original);
        await publisher.PublishAsync(CancellationToken.None);

        // The machine is cut off just before the state is due again.
        m.Time.Advance(RegistryLayout.Original.StatePeriod(FakeMachine.Ttl) + FakeMachine.Ttl + wait);

        Assert.NotNull(State);
    }

    [Theory]
    [InlineData("active", false)]
    [InlineData("failed", true)]
    public async Task A_unit_that_leaves_is_noted_with_its_health_before_the_stop(string state, bool hadTrouble)
    {
        _machine.Manager.Become(Unit, state, "");
        await PublishStartAsync();
        _machine.Units.SetLaunched(Unit, isLaunched: false);
        _machine.Manager.Become(Unit, "inactive", "dead");
        await PublishStartAsync();
        _machine.Units.Set(Unit, null);
        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Equal(new(FakeMachine.Id, hadTrouble), await _machine.Registry.FindDepartureAsync(Unit, CancellationToken.None));
    }

    [Fact]
    public async Task A_unit_that_was_stopped_with_another_one_stays_launched_until_its_own_stop()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Units.Interrupt([Unit], waitFor: "b.service");
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.Equal(FakeMachine.Id, Launched);

        await _machine.Publisher.ClearLaunchedAsync(Unit, CancellationToken.None);
        _machine.Time.Advance(FakeMachine.Ttl);
        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Null(Launched);
    }

    [Fact]
    public async Task A_container_is_not_missing_until_its_engine_has_had_time_to_answer()
    {
        await _machine.Manager.LoadAsync(Unit, "[Service]\nExecStart=/usr/bin/docker run --name db image\n", CancellationToken.None);
        await _machine.Manager.StartAsync(Unit, CancellationToken.None);
        await _machine.Units.ReadAsync(CancellationToken.None);

        // The time before the first question, such as a wait for etcd, does not count.
        _machine.Time.Advance(TimeSpan.FromSeconds(30));
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.Null(State);

        _machine.Time.Advance(TimeSpan.FromSeconds(30));
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        Assert.Contains("has no running container", State, StringComparison.Ordinal);
    }

    // The state in the registry is that of the old file, and would go on calling the unit healthy.
    [Fact]
    public async Task A_state_that_this_fleetd_has_published_is_replaced_without_waiting_for_the_engine()
    {
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        await _machine.Manager.LoadAsync(Unit, "[Service]\nExecStart=/usr/bin/docker run --name db image\n", CancellationToken.None);
        await _machine.Manager.StartAsync(Unit, CancellationToken.None);
        await _machine.Units.ReadAsync(CancellationToken.None);

        await _machine.Publisher.PublishAsync(CancellationToken.None);

        Assert.Contains("has no running container", State, StringComparison.Ordinal);
    }

    private async Task<StartResult?> PublishStartAsync()
    {
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        return RegistryJson.ReadState(Unit, FakeMachine.Id, State!)!.Start;
    }

    private Task PassAsync(TimeSpan pause) => _machine.Time.PassAsync(pause);

    private Task UntilOrdersAsync<T>() => Eventually.IsTrueAsync(() => _machine.Watch.Orders is T, "the source of the assignment does not change");

    private int CountWrites(string key) => _machine.Keys.History.Count(happened => happened == $"set {key}");
}
