using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Engine;

// An engine must know all earlier engine writes before it decides. With a stale snapshot it would place running units again, and remove them from their
// machines.
public sealed class EngineLoopTests : IAsyncLifetime
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _day = TimeSpan.FromDays(1);
    private readonly FakeMachine _machine = new();
    private readonly EngineMetrics _metrics = new();
    private readonly EngineLease _other;

    public EngineLoopTests() => _other = new(_machine.Keys, _machine.Layout, "m9", EngineLoop.ProtocolVersion, 5 * _interval);

    private EtcdRegistry Registry => _machine.Registry;

    private string? Lease => _machine.Keys[_machine.Layout.Lease];

    public async ValueTask InitializeAsync()
    {
        _machine.Run(_machine.Mirror.RunAsync);
        _machine.Run(_machine.Watch.RunAsync);
        Assert.True(await Registry.WaitUntilLiveAsync(_day, CancellationToken.None));
        await RegisterAsync("m1");
        await RegisterAsync("m2");
    }

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task A_new_leader_first_reads_the_decisions_of_the_last_one()
    {
        await CreateAsync("a.service");
        await Registry.NameRegistryAsync("one", TimeSpan.Zero, CancellationToken.None);
        _machine.Keys.IsWatchHeld = true;
        await Registry.ScheduleAsync("a.service", "m2", CancellationToken.None);
        var orders = new Assignment(true, [new("a.service", FakeMachine.Unit.Hash, TargetState.Launched)]) { Epoch = _machine.Keys[_machine.Layout.Epoch] };
        await Registry.WriteAssignmentAsync("m2", orders, CancellationToken.None);
        string? before = Assignment("m2");

        Start();
        await UntilAsync(() => Lease is not null);
        await PassAsync(3);
        Assert.Equal((null, before), (Assignment("m1"), Assignment("m2")));

        _machine.Keys.IsWatchHeld = false;
        await UntilAsync(() => Assignment("m1") is not null);
        Assert.Equal(before, Assignment("m2"));
    }

    [Fact]
    public async Task A_leader_that_has_lost_a_link_offers_the_lease_once_and_only_to_a_machine_with_all_its_links()
    {
        const string Offer = "leaves the engine to another one";
        await SetLinksAsync("m1", "eth1");
        await SetLinksAsync("m2", "eth1");
        Start();
        await UntilAsync(() => Assignment("m1") is not null);
        Assert.Equal(0, _machine.Log.Count(Offer));

        await SetLinksAsync("m2");
        await UntilAsync(() => Lease is null);

        await UntilAsync(() => Lease is not null);
        await PassAsync(3);
        Assert.Equal(1, _machine.Log.Count(Offer));

        Task SetLinksAsync(string id, params string[] down)
        {
            var machine = Fleets.Machine(id) with { IsNative = true, Instance = id, Vitals = MachineVitals.None with { DownLinks = down } };
            return Registry.RetakeMachineAsync(machine, _day, CancellationToken.None);
        }
    }

    // The machine of the second unit publishes its state late.
    [Fact]
    public async Task After_a_loss_of_all_data_each_machine_has_time_to_publish_its_units()
    {
        _machine.Known.Follow("the registry before");
        await CreateAsync("a.service");
        await CreateAsync("b.service");
        await PublishAsync("a.service", "m2");
        Start();
        await UntilAsync(() => TargetOf("a.service") == "m2");
        await PassAsync(3);
        Assert.Null(TargetOf("b.service"));

        await PublishAsync("b.service", "m2");
        await UntilAsync(() => TargetOf("b.service") is not null);
        await CreateAsync("c.service");
        await UntilAsync(() => TargetOf("c.service") is not null);

        Assert.Equal(("m2", "m1"), (TargetOf("b.service"), TargetOf("c.service")));
        Assert.Equal(1, _machine.Log.Count("No machine for Unit(c.service): the registry lost its data"));

        Task PublishAsync(string unit, string machine) =>
            Registry.PublishStateAsync(new(unit, machine, new("loaded", "active", "running"), "00"), _day, RegistryLayout.Native, CancellationToken.None);
    }

    [Fact]
    public async Task A_unit_that_the_store_shows_on_another_machine_is_not_placed_and_delays_no_other()
    {
        _machine.Keys.HiddenKey = _machine.Layout.Target("a.service");
        await Registry.ScheduleAsync("a.service", "m2", CancellationToken.None);
        await CreateAsync("a.service");
        Start();
        await CreateAsync("b.service");

        await UntilAsync(() => Given().Contains("b.service", StringComparison.Ordinal));
        Assert.DoesNotContain("a.service", Given(), StringComparison.Ordinal);
        Assert.Equal(("m2", 1), (TargetOf("a.service"), _metrics.Current.Scheduled));

        string Given() => Assignment("m1") + Assignment("m2");
    }

    [Fact]
    public async Task A_change_causes_a_decision_at_once()
    {
        Start();
        await UntilAsync(() => Assignment("m2") is not null);
        var before = _machine.Time.Now;
        await CreateAsync("a.service");
        await Eventually.IsTrueAsync(() => Assignment("m1")!.Contains("a.service", StringComparison.Ordinal), "the engine waits for the next interval");

        await Registry.DestroyJobAsync("a.service", CancellationToken.None);
        await Eventually.IsTrueAsync(() => !Assignment("m1")!.Contains("a.service", StringComparison.Ordinal), "the engine waits for the next interval");
        Assert.Equal(before, _machine.Time.Now);
    }

    // A decision always causes another pass of the engine. The first pass here makes no decision and only writes an assignment.
    [Fact]
    public async Task A_change_during_a_pass_causes_another_pass()
    {
        Start();
        await CreateAsync("a.service", target: TargetState.Loaded);
        await UntilAsync(() => Assignment("m1")?.Contains("a.service", StringComparison.Ordinal) == true && Assignment("m2") is not null);
        await PassAsync(1);
        await _machine.Time.UntilAwaitedAsync(_interval);
        _machine.Keys.Written = async key =>
        {
            if (key == _machine.Layout.Assignment("m1"))
            {
                _machine.Keys.Written = null;
                await CreateAsync("b.service");
            }
        };
        await Registry.SetTargetStateAsync("a.service", TargetState.Launched, CancellationToken.None);

        await Eventually.IsTrueAsync(() => TargetOf("b.service") is not null, "the change is forgotten");
    }

    // In this test the engine never sees the target of the unit in the registry. Only the pass that decides can therefore write the assignment.
    [Fact]
    public async Task The_assignment_is_written_in_the_pass_that_decides()
    {
        bool isOrdered = false;
        _machine.Keys.HiddenKey = _machine.Layout.Target("a.service");
        _machine.Keys.Written = _ =>
        {
            if (Assignment("m1")?.Contains("a.service", StringComparison.Ordinal) == true)
            {
                isOrdered = true;
            }

            return Task.CompletedTask;
        };
        Start();
        await CreateAsync("a.service");

        await UntilAsync(() => isOrdered);
    }

    [Fact]
    public async Task After_many_assignments_the_next_ones_wait_for_a_short_pause()
    {
        const int Machines = 40;
        for (int number = 10; number < 10 + Machines; number++)
        {
            await RegisterAsync($"m{number}");
        }

        _machine.Keys.Written = key =>
        {
            _machine.Time.Advance(TimeSpan.FromMilliseconds(key == _machine.Layout.Assignment("m20") ? 25 : 0));
            return Task.CompletedTask;
        };
        Start();
        await Eventually.IsTrueAsync(() => Registry.Snapshot.Assignments.Count > Machines, "the machines get no assignments");
        await UntilPausingAsync();
        await CreateAsync("a.service", "MachineID=m10");
        await CreateAsync("b.service", "MachineID=m10");
        await Eventually.IsTrueAsync(() => TargetOf("b.service") is not null, "the units are not placed");
        await UntilPausingAsync();

        Assert.DoesNotContain("a.service", Assignment("m10"), StringComparison.Ordinal);
        _machine.Time.Advance(_interval / 4);
        await Eventually.IsTrueAsync(() => Assignment("m10")!.Contains("b.service", StringComparison.Ordinal), "the orders stay held");

        Task UntilPausingAsync() =>
            Eventually.IsTrueAsync(() => _machine.Time.Awaited.Any(wait => wait < _interval / 4), "the engine does not pause");
    }

    [Fact]
    public async Task A_refused_removal_is_not_counted()
    {
        Start();
        await CreateAsync("a.service");
        await UntilAsync(() => Registry.Snapshot.Jobs["a.service"].TargetMachine is not null);
        _machine.Keys.HiddenKey = _machine.Layout.Target("a.service");
        await _machine.Keys.DeleteAsync(_machine.Layout.Target("a.service"), new(), CancellationToken.None);
        await Registry.SetTargetStateAsync("a.service", TargetState.Inactive, CancellationToken.None);

        // The engine removes units before it places others. Once b.service is placed, the refused removal is over.
        await CreateAsync("b.service");
        await UntilAsync(() => _metrics.Current.Scheduled == 2);
        Assert.Equal(0, _metrics.Current.Unscheduled);
    }

    [Fact]
    public async Task Standbys_are_the_first_six_machines_whose_engine_is_enabled()
    {
        await Registry.RegisterMachineAsync(Fleets.Machine("m3") with { IsNative = true, IsEngineDisabled = true }, _day, CancellationToken.None);
        for (int number = 4; number <= 9; number++)
        {
            await RegisterAsync($"m{number}");
        }

        var snapshot = Registry.Snapshot;
        var orders = FullPass.Assign(snapshot, new(snapshot.Machines, snapshot.Jobs)).Written;
        Assert.Equal(["m1", "m2", "m4", "m5", "m6", "m7"], orders.Where(machine => machine.Value.IsStandby).Select(machine => machine.Key));
    }

    [Fact]
    public async Task A_leader_keeps_the_lease_and_repeats_no_decision()
    {
        Start();
        await CreateAsync("a.service");
        await UntilAsync(() => TargetOf("a.service") is not null && Assignment("m2") is not null);
        await PassAsync(2);
        int written = _machine.Keys.History.Count(happened => !happened.EndsWith("/engine-leader", StringComparison.Ordinal));
        long passes = _metrics.Current.Passes;
        for (int turn = 0; turn < 30; turn++)
        {
            await PassAsync(1);
            Assert.NotNull(Lease);
        }

        Assert.Equal(written, _machine.Keys.History.Count(happened => !happened.EndsWith("/engine-leader", StringComparison.Ordinal)));
        Assert.Equal((1, 0, passes), (_metrics.Current.Scheduled, _metrics.Current.Unscheduled, _metrics.Current.Passes));
        Assert.Equal(1, _machine.Log.Count("Engine leadership acquired"));
        Assert.InRange(_machine.Keys.History.Count(happened => happened == $"set {_machine.Layout.Lease}"), 25, 40);
    }

    [Fact]
    public async Task The_engine_survives_an_answer_that_comes_after_the_end_of_its_lease()
    {
        _machine.Keys.Written = key => key == _machine.Layout.Lease ? Task.Delay(_interval * (EngineLoop.LeaseIntervals + 1), _machine.Time) : Task.CompletedTask;
        Start();
        await StepUntilAsync(() => _machine.Log.Count("etcd answered after the end of the lease") > 0);

        _machine.Keys.Written = null;
        await CreateAsync("a.service");
        await StepUntilAsync(() => TargetOf("a.service") is not null);
    }

    // The watch survives this outage. The other machine is back before the engine.
    [Fact]
    public async Task After_a_frozen_store_each_machine_has_time_to_register()
    {
        Start();
        await CreateAsync("a.service");
        await UntilAsync(() => TargetOf("a.service") == "m1");
        await PassAsync(20);
        _machine.Keys.WriteFailure = new EtcdUnavailableException(["timeout"]);
        await PassAsync(20);
        await _machine.Time.UntilAwaitedAsync(_interval);
        _machine.Keys.Expire(_machine.Layout.MachineObject("m1"));
        _machine.Keys.WriteFailure = null;

        await CreateAsync("b.service");
        await _machine.Time.PassAsync(_interval);
        await Eventually.IsTrueAsync(() => TargetOf("b.service") is not null, "the engine does not decide");

        Assert.Equal("m1", TargetOf("a.service"));
        await StepUntilAsync(() => TargetOf("a.service") == "m2");
    }

    [Fact]
    public async Task After_every_loss_of_the_store_the_engine_leads_again_and_places_new_units()
    {
        Start();
        await UntilAsync(() => Lease is not null);
        for (int outage = 1; outage <= 2; outage++)
        {
            await _machine.LoseStoreAsync();
            _machine.Time.Advance(TimeSpan.FromMinutes(1));
            Assert.Null(Lease);
            await _machine.RecoverAsync();
            await CreateAsync($"{outage}.service");
            await UntilAsync(() => TargetOf($"{outage}.service") is not null && Lease is not null);
        }
    }

    [Fact]
    public async Task An_engine_follows_the_leader_and_leads_when_that_one_is_gone()
    {
        for (int turn = 1; turn <= 2; turn++)
        {
            if (turn == 1)
            {
                await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
                Start();
            }
            else
            {
                // This engine was cut off for a while, and the other one took the lease.
                await _machine.Keys.DeleteAsync(_machine.Layout.Lease, new(), CancellationToken.None);
                await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
                await UntilAsync(() => _machine.Log.Count("Engine leadership lost") == 1);
                Assert.Equal(0, _metrics.Current.LeaderSince);
            }

            await CreateAsync($"{turn}.service");
            for (int renewal = 0; renewal < 6; renewal++)
            {
                await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
                await PassAsync(1);
            }

            Assert.Null(TargetOf($"{turn}.service"));
            await _other.ReleaseAsync(CancellationToken.None);
            await UntilAsync(() => TargetOf($"{turn}.service") is not null);
            Assert.Equal(turn, _machine.Log.Count("Engine leadership acquired"));
            Assert.True(_metrics.Current.LeaderSince > 0);
        }
    }

    // The other engine may still decide until its lease has expired.
    [Fact]
    public async Task An_engine_that_displaces_an_older_protocol_waits_until_the_old_lease_has_expired()
    {
        await new EngineLease(_machine.Keys, _machine.Layout, "m9", EngineLoop.ProtocolVersion - 1, 5 * _interval).TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
        await CreateAsync("a.service");
        Start();
        await _machine.Time.UntilAwaitedAsync(5 * _interval);
        Assert.Contains("m1", Lease, StringComparison.Ordinal);
        _machine.Time.Advance((5 * _interval) - TimeSpan.FromMilliseconds(1));
        Assert.Null(TargetOf("a.service"));
        _machine.Time.Advance(TimeSpan.FromMilliseconds(1));
        await UntilAsync(() => TargetOf("a.service") is not null);
    }

    // A thousand machines that read the lease every two seconds would be a heavy load.
    [Fact]
    public async Task A_machine_that_is_no_standby_reads_the_lease_rarely()
    {
        await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
        await Registry.WriteAssignmentAsync("m1", new(IsStandby: false, []), CancellationToken.None);
        await Eventually.IsTrueAsync(() => _machine.Watch.Assignment is not null, "the assignment is not seen");
        Start();
        await _other.ReleaseAsync(CancellationToken.None);
        for (int second = 0; second < 29; second++)
        {
            _machine.Time.Advance(TimeSpan.FromSeconds(1));
            await Task.Yield();
        }

        Assert.Null(Lease);
        _machine.Time.Advance(TimeSpan.FromSeconds(61));
        await Eventually.IsTrueAsync(() => _machine.Log.Count("Engine leadership acquired") == 1, "the engine never reads the lease");
    }

    // The agent does not follow its old assignment until it knows who leads.
    [Fact]
    public async Task After_an_outage_a_machine_soon_reads_who_leads()
    {
        var other = new EngineLease(_machine.Keys, _machine.Layout, "m9", EngineLoop.ProtocolVersion, _day);
        await other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
        await Registry.WriteAssignmentAsync("m1", new(IsStandby: false, []), CancellationToken.None);
        await Eventually.IsTrueAsync(() => _machine.Watch.Orders is Orders.Assigned, "the assignment is not seen");
        Start();
        await Eventually.IsTrueAsync(IsPatrolling, "the engine reads the lease as often as a standby");
        await other.TryHoldAsync(RegistryLayout.Original, CancellationToken.None);

        await _machine.LoseStoreAsync();
        await _machine.RecoverAsync();
        var back = _machine.Time.Now;
        await UntilAsync(() => _machine.Watch.Orders is Orders.FromRegistry);
        Assert.True(_machine.Time.Now - back < TimeSpan.FromSeconds(10), $"it looks after {_machine.Time.Now - back}");
    }

    // Upstream fleet led the cluster for a while. Assignments that a coreutil engine wrote before that still exist.
    [Fact]
    public async Task A_new_leader_declares_assignments_valid_after_it_has_written_its_own()
    {
        await Registry.WriteAssignmentAsync("m2", new(IsStandby: true, [new("old.service", FakeMachine.Unit.Hash, TargetState.Launched)]), CancellationToken.None);
        string? old = Assignment("m2");
        bool isEarly = false;
        _machine.Keys.Written = _ =>
        {
            isEarly |= Says() && Assignment("m2") == old;
            return Task.CompletedTask;
        };

        Start();
        await UntilAsync(Says);
        Assert.False(isEarly);

        bool Says() => Lease?.Contains("\"x-native\":true", StringComparison.Ordinal) == true;
    }

    [Fact]
    public async Task A_disabled_engine_only_reads_who_leads()
    {
        await Eventually.IsTrueAsync(() => _machine.Watch.IsWatching, "the store is not watched");
        _machine.Run(NewEngine(new() { Interval = _interval, CanLead = false }).RunAsync);
        await StepUntilAsync(IsPatrolling);
        Assert.Null(Lease);
        await _other.TryHoldAsync(RegistryLayout.Original, CancellationToken.None);
        _machine.Time.Advance(TimeSpan.FromSeconds(90));

        await Eventually.IsTrueAsync(() => _machine.Watch.Orders is Orders.FromRegistry, "the agent does not learn that an upstream engine leads");
        Assert.DoesNotContain("m1", Lease ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Units_of_a_lost_machine_move_each_time_the_grace_period_has_ended()
    {
        var grace = TimeSpan.FromSeconds(10);
        var engine = NewEngine(new() { Interval = _interval, RescheduleGrace = grace, AgentTtl = TimeSpan.FromSeconds(1) });
        _machine.Run(engine.RunAsync);
        await RegisterAsync("m3");
        await CreateAsync("a.service", "MachineMetadata=role=web");
        for (int time = 1; time <= 2; time++)
        {
            // At first only m2 has the role, so the place of the unit is known.
            await RegisterAsync("m2", "role=web");
            await UntilAsync(() => TargetOf("a.service") == "m2");
            await RegisterAsync("m3", "role=web");
            await UntilAsync(() => Registry.Snapshot.Machines["m3"].Metadata.Count == 1);
            _machine.Keys.Expire(_machine.Layout.MachineObject("m2"));
            var vanished = _machine.Time.Now;
            await Eventually.IsTrueAsync(() => engine.WhyHeld("m2") == "engine_reschedule_grace is not over", "the machine is not held");
            while (_machine.Time.Now < vanished + grace)
            {
                await _machine.Time.UntilAwaitedAsync(_interval / 4);
                Assert.Equal("m2", TargetOf("a.service"));
                _machine.Time.Advance(_interval / 4);
            }

            await Eventually.IsTrueAsync(() => TargetOf("a.service") == "m3", "the unit does not move");
            Assert.Null(engine.WhyHeld("m2"));
            await RegisterAsync("m2", "role=web");
            await RegisterAsync("m3");
        }
    }

    // Nothing in the registry changes at this time. Only the engine's own timer can cause the next decision.
    [Fact]
    public async Task A_move_refused_at_the_end_of_the_grace_period_is_retried()
    {
        _machine.Run(NewEngine(new() { Interval = _interval, RescheduleGrace = _interval * 3 / 4, AgentTtl = TimeSpan.FromSeconds(1) }).RunAsync);
        await RegisterAsync("m3", "role=web");
        await CreateAsync("a.service", "MachineMetadata=role=web");
        await UntilAsync(() => TargetOf("a.service") == "m3");
        await RegisterAsync("m2", "role=web");
        await PassAsync(1);
        await _machine.Time.UntilAwaitedAsync(_interval);
        _machine.Keys.Expire(_machine.Layout.MachineObject("m3"));
        await _machine.Time.PassAsync(_interval / 4);
        await _machine.Time.PassAsync(_interval / 4);
        await _machine.Time.UntilAwaitedAsync(_interval / 4);
        _machine.Keys.WriteFailure = new EtcdUnavailableException(["timeout"]);
        _machine.Time.Advance(_interval / 4);

        await Eventually.IsTrueAsync(() => _machine.Log.Count("Engine pass not finished") == 1, "the engine does not try it");
        Assert.Equal("m3", TargetOf("a.service"));
        _machine.Keys.WriteFailure = null;
        await UntilAsync(() => TargetOf("a.service") == "m2");
    }

    // The store refuses a new machine for a unit that still has one.
    [Fact]
    public async Task A_moving_unit_is_removed_from_its_old_machine_first()
    {
        await RegisterAsync("m1", "role=web");
        Start();
        await CreateAsync("a.service", "MachineMetadata=role=web");
        await UntilAsync(() => TargetOf("a.service") == "m1" && Assignment("m2") is not null);
        _machine.Keys.FailingKey = (_machine.Layout.Target("a.service"), new EtcdUnavailableException(["timeout"]));
        await RegisterAsync("m2", "role=web");
        await RegisterAsync("m1");
        await UntilAsync(() => _machine.Log.Count("Engine pass not finished") > 0);
        Assert.Null(TargetOf("a.service"));

        _machine.Keys.FailingKey = null;
        await UntilAsync(() => TargetOf("a.service") == "m2");
    }

    // Another engine may decide after the end of the lease.
    [Fact]
    public async Task Decisions_not_written_before_the_end_of_the_lease_are_made_again()
    {
        Start();
        await UntilAsync(() => Assignment("m2") is not null);
        for (int time = 1; time <= 2; time++)
        {
            string stalled = _machine.Layout.Target($"{time}.service");
            _machine.Keys.Writing = (key, stop) => key == stalled ? Task.Delay(Timeout.InfiniteTimeSpan, stop) : Task.CompletedTask;
            await CreateAsync($"{time}.service");
            await StepUntilAsync(() => _machine.Log.Count("the lease ended before all decisions were written") == time);
            Assert.Null(TargetOf($"{time}.service"));
            _machine.Keys.Writing = null;
            await UntilAsync(() => TargetOf($"{time}.service") is not null);
        }
    }

    // After each event the engine must reach the same result as an engine that reads the whole registry again.
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task After_each_event_the_engine_continues_until_nothing_is_left_to_decide(ulong seed)
    {
        var random = new SeededRandom(seed);
        _machine.Run(NewEngine(new() { Interval = _interval, AgentTtl = TimeSpan.FromSeconds(1) }).RunAsync);
        for (int turn = 0; turn < 40; turn++)
        {
            string unit = $"{random.Next(6)}.service";
            string machine = $"m{1 + random.Next(5)}";
            string happened = random.Of("create", "create", "create", "destroy", "target", "register", "register", "leave", "refuse", "lose", "displace");
            switch (happened)
            {
                case "create":
                    await CreateAsync(unit, random.Of<string?>(null, null, "MachineMetadata=disk=ssd", $"MachineOf={random.Next(6)}.service", "Conflicts=*", "Global=true"), random.Of(TargetState.Loaded, TargetState.Launched));
                    break;
                case "destroy":
                    await Registry.DestroyJobAsync(unit, CancellationToken.None);
                    break;
                case "target" when Registry.Snapshot.Jobs.ContainsKey(unit):
                    await Registry.SetTargetStateAsync(unit, random.Of(TargetState.Inactive, TargetState.Loaded, TargetState.Launched), CancellationToken.None);
                    break;
                case "register":
                    await RegisterAsync(machine, random.Of("disk=ssd", "disk=hdd"));
                    break;
                case "leave" when Registry.Snapshot.Machines.Count > 1:
                    await Registry.RemoveMachineAsync(machine, CancellationToken.None);
                    break;
                case "refuse":
                    _machine.Keys.WriteFailure = new EtcdUnavailableException(["no leader"]);
                    await _machine.Time.PassRestAsync(_interval);
                    _machine.Keys.WriteFailure = null;
                    break;
                case "lose":
                    await _machine.LoseStoreAsync();
                    await _machine.RecoverAsync();
                    break;
                case "displace" when Lease is not null:
                    await _machine.Keys.DeleteAsync(_machine.Layout.Lease, new(), CancellationToken.None);
                    await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
                    break;
                default:
                    break;
            }

            string what = "";
            await UntilAsync(() => IsAtRest(out what), () => $"turn {turn}, after {happened} {unit} {machine}: {what}");
        }
    }

    [Fact]
    public async Task A_new_leader_reports_every_waiting_unit()
    {
        Start();
        await CreateAsync("a.service", "MachineMetadata=disk=tape");
        for (int time = 1; time <= 2; time++)
        {
            await UntilAsync(() => _machine.Log.Count("No machine for Unit(a.service)") == time);
            await _machine.Keys.DeleteAsync(_machine.Layout.Lease, new(), CancellationToken.None);
            await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
            await UntilAsync(() => _machine.Log.Count("Engine leadership lost") == time);
            await _other.ReleaseAsync(CancellationToken.None);
        }
    }

    // The store returned empty, and its indexes begin at one. No engine may wait for the old indexes.
    [Theory]
    [InlineData(true)] // the engine was refused its lease before
    [InlineData(false)]
    public async Task After_a_loss_of_all_data_units_are_placed_again(bool isRefusedFirst)
    {
        Start();
        await CreateAsync("a.service");
        await UntilAsync(() => TargetOf("a.service") is not null && Assignment("m2") is not null);
        for (int time = 0; time < 50; time++)
        {
            await CreateAsync("b.service");
        }

        if (isRefusedFirst)
        {
            _machine.Keys.WriteFailure = new EtcdUnavailableException(["no leader"]);
            await UntilAsync(() => _machine.Log.Count("Engine pass not finished") > 0);
        }

        await _machine.LoseStoreAsync();
        _machine.Keys.WriteFailure = null;
        _machine.Keys.LoseEverything();
        await _machine.RecoverAsync();
        await RegisterAsync("m1");
        await CreateAsync("a.service");
        await UntilAsync(() => TargetOf("a.service") == "m1" && Assignment("m1") is not null);
    }

    [Fact]
    public async Task A_loss_of_all_data_is_noticed_without_an_outage()
    {
        Start();
        for (int time = 0; time < 100; time++)
        {
            await CreateAsync("b.service");
        }

        await UntilAsync(() => TargetOf("b.service") is not null && Assignment("m2") is not null);

        _machine.Keys.LoseEverything();
        await RegisterAsync("m1");
        await CreateAsync("a.service");

        await UntilAsync(() => TargetOf("a.service") == "m1" && Assignment("m1") is not null);
    }

    [Fact]
    public async Task A_unit_without_a_machine_is_logged_once_for_each_reason()
    {
        Start();
        await CreateAsync("a.service", "MachineMetadata=disk=tape");
        await UntilAsync(() => _machine.Log.Count("No machine for Unit(a.service)") == 1);
        await CreateAsync("b.service");
        await UntilAsync(() => TargetOf("b.service") is not null);
        await PassAsync(2);
        Assert.Equal(1, _machine.Log.Count("No machine for Unit(a.service)"));

        await RegisterAsync("m4");
        await UntilAsync(() => _machine.Log.Count("No machine for Unit(a.service)") == 2);
        await RegisterAsync("m4", "disk=tape");
        await UntilAsync(() => TargetOf("a.service") == "m4");
        await RegisterAsync("m4");
        await UntilAsync(() => _machine.Log.Count("No machine for Unit(a.service)") == 3);
    }

    // Agents of upstream fleet read the whole registry. The lease tells coreutil's agents whether they must do the same.
    [Fact]
    public async Task Machines_get_assignments_while_the_cluster_contains_no_upstream_fleet()
    {
        Start();
        for (int time = 1; time <= 2; time++)
        {
            await UntilAsync(() => Assignment("m1") is not null && _machine.Watch.Orders is Orders.Assigned);
            await Registry.RegisterMachineAsync(Fleets.Machine("m7"), _day, CancellationToken.None);
            await UntilAsync(() => Assignment("m1") is null && Assignment("m2") is null && _machine.Watch.Orders is Orders.FromRegistry);
            await _machine.Keys.DeleteAsync(_machine.Layout.MachineObject("m7"), new(), CancellationToken.None);
        }
    }

    [Theory]
    [InlineData(EtcdErrorCode.RaftInternal)]
    [InlineData(null)]
    public async Task A_decision_that_could_not_be_written_is_made_again(EtcdErrorCode? code)
    {
        Start();
        await UntilAsync(() => Assignment("m2") is not null);
        await PassAsync(1);
        for (int time = 1; time <= 2; time++)
        {
            await CreateAsync($"{time}.service", target: TargetState.Inactive);
            await _machine.Time.UntilAwaitedAsync(_interval);
            _machine.Keys.FailingKey = (_machine.Layout.Target($"{time}.service"), code is { } known ? new EtcdException(new(known, "", 1)) : new EtcdUnavailableException(["timeout"]));
            await Registry.SetTargetStateAsync($"{time}.service", TargetState.Launched, CancellationToken.None);
            await UntilAsync(() => _machine.Log.Count("Engine pass not finished") >= time);
            _machine.Keys.FailingKey = null;
            await UntilAsync(() => TargetOf($"{time}.service") is not null);
        }
    }

    [Fact]
    public async Task The_keys_of_a_lost_machine_are_removed()
    {
        Start();
        await UntilAsync(() => Lease is not null);
        for (int time = 1; time <= 2; time++)
        {
            await Registry.PublishStateAsync(new("gone.service", "m8", new("loaded", "active", "running"), "00"), _day, RegistryLayout.Native, CancellationToken.None);
            var before = _machine.Time.Now;
            await StepUntilAsync(() => _machine.Keys[_machine.Layout.State("gone.service", "m8")] is null);

            // An engine that has just read the registry first gives the machine time to register.
            Assert.True(_machine.Time.Now - before >= TimeSpan.FromSeconds(time == 1 ? 60 : 30), "the state is removed too early");
        }
    }

    // The user of this engine may lack the permission to read the registry, or its network is too slow. Another machine may succeed.
    [Fact]
    public async Task An_engine_that_cannot_read_the_registry_leaves_the_lease_to_others_for_a_while()
    {
        Start();
        await UntilAsync(() => Assignment("m2") is not null);
        for (int time = 1; time <= 2; time++)
        {
            _machine.Keys.Read = key =>
            {
                if (key == _machine.Layout.Root)
                {
                    throw new EtcdUnavailableException(["timeout"]);
                }
            };
            await _machine.LoseStoreAsync();

            // A mirror that is busy can miss a short outage, and would then need no new listing.
            await Eventually.IsTrueAsync(() => !_machine.Mirror.IsLive, "the mirror does not notice the loss");
            await _machine.RecoverAsync();
            await StepUntilAsync(() => _machine.Log.Count("it leaves the lease to another machine") == time);
            Assert.Null(Lease);
            await _other.TryHoldAsync(RegistryLayout.Native, CancellationToken.None);
            Assert.True(_other.IsHeld);
            await _other.ReleaseAsync(CancellationToken.None);
            _machine.Keys.Read = null;
            await StepUntilAsync(() => Lease?.Contains("m1", StringComparison.Ordinal) == true);
        }
    }

    // The lease ends by itself then, unless the engine takes it again.
    [Fact]
    public async Task An_engine_that_cannot_read_the_registry_rests_although_it_cannot_give_the_lease_back()
    {
        Start();
        await UntilAsync(() => Assignment("m2") is not null);
        _machine.Keys.Read = key =>
        {
            if (key == _machine.Layout.Root)
            {
                throw new EtcdUnavailableException(["timeout"]);
            }
        };
        _machine.Keys.RemovalFailure = new EtcdUnavailableException(["timeout"]);
        await _machine.LoseStoreAsync();
        await _machine.RecoverAsync();

        await StepUntilAsync(() => _machine.Log.Count("it leaves the lease to another machine") == 1);

        Assert.NotNull(Lease);
        await UntilAsync(() => Lease is null);
    }

    // Otherwise each stop would cause a second write of the machine's assignment.
    [Fact]
    public async Task An_assignment_lists_the_units_that_must_leave_and_is_not_rewritten_when_they_have_left()
    {
        await Registry.PublishStateAsync(new("a.service", "m2", new("loaded", "active", "running"), "00"), _day, RegistryLayout.Native, CancellationToken.None);
        Start();
        await UntilAsync(() => Assignment("m2")?.Contains("\"leaving\":[\"a.service\"]", StringComparison.Ordinal) == true);
        string? told = Assignment("m2");
        await Registry.RemoveStateAsync("a.service", "m2", RegistryLayout.Native, CancellationToken.None);
        await PassAsync(2);
        Assert.Equal(told, Assignment("m2"));

        await CreateAsync("b.service", "MachineID=m2");
        await UntilAsync(() => Assignment("m2")!.Contains("b.service", StringComparison.Ordinal));
        Assert.DoesNotContain("leaving", Assignment("m2"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_unit_wanted_on_another_machine_moves_after_its_machine_has_stopped_it()
    {
        await RegisterAsync("m2", "role=web");
        Start();
        await CreateAsync("a.service", "MachineMetadata=role=web");
        await UntilAsync(() => TargetOf("a.service") == "m2");
        await Registry.PublishStateAsync(new("a.service", "m2", new("loaded", "active", "running"), "00"), _day, RegistryLayout.Native, CancellationToken.None);
        await RegisterAsync("m1", "role=web");
        await RegisterAsync("m2");
        await UntilAsync(() => _machine.Log.Count("No machine for Unit(a.service): still stopping on Machine(m2)") == 1);
        await PassAsync(3);
        Assert.Null(TargetOf("a.service"));

        var before = _machine.Time.Now;
        await Registry.RemoveStateAsync("a.service", "m2", RegistryLayout.Native, CancellationToken.None);
        await Eventually.IsTrueAsync(() => TargetOf("a.service") == "m1", "the engine waits for the next interval");
        Assert.Equal(before, _machine.Time.Now);
    }

    private EngineLoop NewEngine(EngineSettings settings)
    {
        var lease = new EngineLease(_machine.Keys, _machine.Layout, FakeMachine.Id, EngineLoop.ProtocolVersion, settings.LeaseTtl);
        var care = new RegistryCare(_machine.Keys, _machine.Layout, _machine.Time, _machine.Log);
        var witnessed = settings with { Witness = new FullPass() };
        return new(Registry, lease, _machine.Watch, _machine.Known, care, witnessed, _metrics, _machine.Time, _machine.Log);
    }

    private void Start() => _machine.Run(NewEngine(new() { Interval = _interval }).RunAsync);

    private Task CreateAsync(string name, string? demand = null, TargetState target = TargetState.Launched)
    {
        string text = demand is null ? FakeMachine.Text : $"{FakeMachine.Text}\n[X-Fleet]\n{demand}\n";
        return Registry.CreateJobAsync(name, new(UnitText.HashOf(text), text), target, CancellationToken.None);
    }

    /// <summary>Registers a machine with coreutil for a day. A second call may change its metadata.</summary>
    private async Task RegisterAsync(string id, params string[] metadata)
    {
        var machine = Fleets.Machine(id, metadata) with { IsNative = true, Instance = id };
        Assert.NotNull(await Registry.RegisterMachineAsync(machine, _day, CancellationToken.None) ?? await Registry.RetakeMachineAsync(machine, _day, CancellationToken.None));
    }

    /// <summary>True if the engine reads the lease at the long interval.</summary>
    private bool IsPatrolling() => _machine.Time.Awaited.Any(pause => pause >= TimeSpan.FromSeconds(30) && pause <= TimeSpan.FromSeconds(90));

    private string? TargetOf(string unit) => _machine.Keys[_machine.Layout.Target(unit)];

    private string? Assignment(string machineId) => _machine.Keys[_machine.Layout.Assignment(machineId)];

    private async Task PassAsync(int intervals)
    {
        for (int interval = 0; interval < intervals; interval++)
        {
            await _machine.Time.PassAsync(_interval);
        }
    }

    /// <summary>Reads the whole store again, and checks that nothing is left to decide.</summary>
    private bool IsAtRest(out string otherwise)
    {
        var view = new RegistryView();
        view.Replace(RegistryTree.Flatten(_machine.Keys.GetAsync(_machine.Layout.Root, new(IsRecursive: true), CancellationToken.None).Result.Node, _machine.Layout.Root));
        var snapshot = view.Snapshot();
        var cluster = ClusterState.Of(snapshot, []);
        var orders = FullPass.Assign(snapshot, cluster);
        string[] left =
        [
            .. Schedule.Decide(cluster).Where(decision => decision is not Decision.Wait).Select(decision => decision.ToString()),
            .. orders.Written.Select(machine => $"orders for {machine.Key}"), .. orders.Removed.Select(machine => $"no orders for {machine}"),
        ];
        otherwise = string.Join("; ", left);
        return left.Length == 0;
    }

    private Task StepUntilAsync(Func<bool> isReached) => Eventually.IsTrueAsync(
        () =>
        {
            _machine.Time.Advance(TimeSpan.FromSeconds(1));
            return isReached();
        },
        () => $"it does not come to that; log:\n{string.Join('\n', _machine.Log.Lines)}");

    /// <summary>
    /// Lets the engine work, interval by interval, until the condition holds. The real pause grows to seconds, because the mirror has its
    /// own thread, which a busy machine can hold up while the engine uses up its intervals.
    /// </summary>
    private async Task UntilAsync(Func<bool> isReached, Func<string>? otherwise = null)
    {
        for (int turn = 0; !isReached(); turn++)
        {
            Assert.True(turn < 60, $"the condition does not become true: {otherwise?.Invoke()}; log:\n{string.Join('\n', _machine.Log.Lines)}");
            await _machine.Time.PassRestAsync(_interval);
            await Task.Delay(5 << (turn / 6), TestContext.Current.CancellationToken);
        }
    }
}
