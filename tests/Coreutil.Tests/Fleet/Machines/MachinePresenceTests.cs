using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Machines;

// A machine stays registered as long as it runs, and reports when its registration fails.
public sealed class MachinePresenceTests : IAsyncDisposable
{
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly FakeMachine _machine = new();
    private readonly MachinePresence _presence;
    private int _registrations;

    public MachinePresenceTests() => _presence = new(_machine.Registry, _machine.Watch, () => Machine("one"), FakeMachine.Ttl, _machine.Time, _machine.Log);

    private string? Object => _machine.Keys[_machine.Layout.MachineObject(FakeMachine.Id)];

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task A_running_machine_never_expires()
    {
        await _machine.Keys.SetAsync(_machine.Layout.MachineGone(FakeMachine.Id), "true", new(), CancellationToken.None);
        Start();
        for (int beat = 0; beat < 10; beat++)
        {
            await _machine.Time.PassAsync(FakeMachine.Ttl / 2);
            Assert.NotNull(Object);
        }

        Assert.Equal((1, true), (_registrations, _presence.IsRegistered));
        Assert.Equal("http://10.0.0.1:49153", _machine.Keys[_machine.Layout.MachineApi(FakeMachine.Id)]);
        Assert.Null(_machine.Keys[_machine.Layout.MachineGone(FakeMachine.Id)]);
    }

    [Fact]
    public async Task A_slow_registration_does_not_delay_the_next_heartbeat()
    {
        _machine.Run(cancel => _presence.RunAsync(_ => Task.Delay(11 * _second, _machine.Time, cancel), cancel));

        await _machine.Time.PassAsync(11 * _second);
        await _machine.Time.PassAsync((FakeMachine.Ttl / 2) - (11 * _second));

        await Eventually.IsTrueAsync(() => _machine.Watch.SinceBeat == TimeSpan.Zero, "no heartbeat after half of the TTL");
    }

    // States that were published before the loss must be published again.
    [Fact]
    public async Task After_every_loss_of_the_store_the_machine_registers_again()
    {
        Start();
        for (int outage = 1; outage <= 2; outage++)
        {
            await Eventually.IsTrueAsync(() => _registrations == outage, $"not registered before outage {outage}");
            _machine.Keys.GoAway();
            await _machine.Time.PassAsync(FakeMachine.Ttl / 2);
            foreach (double pause in (double[])[1, 2, 4, 7.5, 7.5, 7.5])
            {
                await _machine.Time.UntilAwaitedAsync(pause * _second);
                Assert.False(_presence.IsRegistered);
                _machine.Time.Advance(pause * _second);
            }

            Assert.Equal(outage, _machine.Log.Count("Monitor timed out before successful heartbeat"));
            Assert.Null(Object);
            await _machine.Time.UntilAwaitedAsync(FakeMachine.Ttl / 4);
            _machine.Keys.ComeBack();
            await _machine.Time.PassAsync(FakeMachine.Ttl / 4);
            await Eventually.IsTrueAsync(() => _presence.IsRegistered, "not registered again");
            Assert.NotNull(Object);
        }
    }

    [Fact]
    public async Task The_return_of_the_watch_ends_the_pause()
    {
        _machine.Run(_machine.Watch.RunAsync);
        Start();
        await Eventually.IsTrueAsync(() => _registrations == 1, "not registered");
        for (int outage = 1; outage <= 2; outage++)
        {
            // The clock moves while the watch returns, so the time of the next regular heartbeat varies.
            await _machine.LoseStoreAsync();
            _presence.OnChanged();
            foreach (int pause in (int[])[1, 2, 4])
            {
                await _machine.Time.PassAsync(pause * _second);
            }

            await _machine.Time.UntilAwaitedAsync(FakeMachine.Ttl / 4);
            await _machine.RecoverAsync();
            await Eventually.IsTrueAsync(() => _registrations == outage + 1 && _machine.Watch.IsLive, "not live again");
        }
    }

    // The machine must pause between its requests if the store answers but refuses writes.
    [Fact]
    public async Task A_failed_heartbeat_counts_as_a_loss_of_the_store()
    {
        _machine.Run(_machine.Watch.RunAsync);
        Start();
        for (int outage = 1; outage <= 2; outage++)
        {
            await Eventually.IsTrueAsync(() => _registrations == outage && _machine.Watch.IsLive, $"not live before outage {outage}");
            _machine.Keys.WriteFailure = new Coreutil.Etcd.Client.EtcdUnavailableException(["no leader"]);
            await _machine.Time.PassAsync(FakeMachine.Ttl / 2);
            foreach (int pause in (int[])[1, 2, 4, 4, 4])
            {
                await _machine.Time.UntilAwaitedAsync(pause * _second);
                Assert.Equal((false, true), (_machine.Watch.IsLive, _machine.Watch.IsWatching));
                _machine.Time.Advance(pause * _second);
            }

            _machine.Keys.WriteFailure = null;
            await _machine.Time.PassAsync(4 * _second);
        }
    }

    [Fact]
    public async Task A_machine_whose_ID_is_in_use_waits_until_the_other_machine_is_gone()
    {
        await _machine.Registry.RegisterMachineAsync(Machine("other"), FakeMachine.Ttl, CancellationToken.None);
        Start();
        foreach (int pause in (int[])[1, 2, 4, 8])
        {
            await _machine.Time.PassAsync(pause * _second);
        }

        await _machine.Time.UntilAwaitedAsync(16 * _second);
        Assert.Equal((0, false, 5), (_registrations, _presence.IsRegistered, _machine.Log.Count("is registered already")));
        Assert.Contains("other", Object, StringComparison.Ordinal);

        await _machine.Time.PassAsync(16 * _second);
        await Eventually.IsTrueAsync(() => _presence.IsRegistered, "not registered when the other one's time is over");
    }

    // The machine was copied together with its ID. The copy registered while the first machine was away.
    [Fact]
    public async Task A_machine_whose_ID_was_taken_during_its_absence_does_not_take_it_back()
    {
        _machine.Run(_machine.Watch.RunAsync);
        Start();
        for (int time = 1; time <= 2; time++)
        {
            await Eventually.IsTrueAsync(() => _presence.IsRegistered && _machine.Watch.IsLive, "not registered");
            Assert.False(_machine.Watch.IsReplaced);
            await _machine.Keys.SetAsync(_machine.Layout.MachineObject(FakeMachine.Id), RegistryJson.WriteMachine(Machine("copy")), new(Ttl: FakeMachine.Ttl), CancellationToken.None);
            await _machine.Time.PassAsync(FakeMachine.Ttl / 2);
            await Eventually.IsTrueAsync(() => _machine.Watch.IsReplaced, "the machine does not notice");
            Assert.Contains("copy", Object, StringComparison.Ordinal);
            Assert.Equal((false, false), (_presence.IsRegistered, _machine.Watch.IsLive));

            foreach (int pause in (int[])[1, 2, 4, 8])
            {
                await _machine.Time.PassAsync(pause * _second);
            }
        }
    }

    // The store was restored from a backup, or the machine was frozen, so no request failed.
    [Fact]
    public async Task A_machine_whose_registration_disappeared_registers_again()
    {
        Start();
        for (int time = 1; time <= 2; time++)
        {
            await Eventually.IsTrueAsync(() => _registrations == time, $"not registered {time} times");
            await _machine.Time.UntilAwaitedAsync(FakeMachine.Ttl / 2);
            _machine.Keys.Expire(_machine.Layout.MachineObject(FakeMachine.Id));
            _machine.Time.Advance(FakeMachine.Ttl / 2);
        }

        await Eventually.IsTrueAsync(() => _registrations == 3, "the states are not published again");
    }

    // The heartbeat arrived, but the answer to it was lost.
    [Fact]
    public async Task After_a_heartbeat_without_an_answer_a_machine_recognises_itself()
    {
        Start();
        await Eventually.IsTrueAsync(() => _registrations == 1, "not registered");
        await _machine.Time.UntilAwaitedAsync(FakeMachine.Ttl / 2);
        _machine.Keys.Written = key =>
        {
            _machine.Keys.Written = null;
            throw new Coreutil.Etcd.Client.EtcdUnavailableException(["timeout"]);
        };
        _machine.Time.Advance(FakeMachine.Ttl / 2);
        await _machine.Time.PassAsync(_second);

        await Eventually.IsTrueAsync(() => _registrations == 2, "not registered again");
        Assert.Equal(0, _machine.Log.Count("is registered already"));
    }

    // After an outage, etcd applies the heartbeats that had timed out, and expires their object, between any two further requests.
    [Theory]
    [InlineData("heartbeat", "nothing", "expiry")]
    [InlineData("expiry", "heartbeat", "expiry")]
    [InlineData("heartbeat", "nothing", "nothing", "heartbeat")]
    [InlineData("heartbeat", "nothing", "nothing", "expiry")]
    [InlineData("heartbeat", "nothing", "expiry", "heartbeat", "heartbeat", "nothing", "expiry")]
    public async Task A_machine_does_not_take_its_own_late_heartbeats_for_another_machine(params string[] beforeEachRequest)
    {
        Start();
        await _machine.Time.UntilAwaitedAsync(FakeMachine.Ttl / 2);
        string key = _machine.Layout.MachineObject(FakeMachine.Id);
        var events = new Queue<string>(beforeEachRequest);
        _machine.Keys.Read = Interfere;
        _machine.Keys.Writing = InterfereAsync;

        _machine.Time.Advance(FakeMachine.Ttl / 2);

        await Eventually.IsTrueAsync(() => _machine.Watch.SinceBeat == TimeSpan.Zero || _machine.Watch.IsReplaced, "no heartbeat");
        Assert.Equal((false, 0), (_machine.Watch.IsReplaced, events.Count));
        Assert.NotNull(Object);

        void Interfere(string requested)
        {
            string? next = requested == key && events.TryDequeue(out string? first) ? first : null;
            if (next == "expiry")
            {
                _machine.Keys.Expire(key);
            }
            else if (next == "heartbeat")
            {
                _machine.Keys.Writing = null;
                _ = _machine.Keys.SetAsync(key, RegistryJson.WriteMachine(Machine("one")), new(), CancellationToken.None);
                _machine.Keys.Writing = InterfereAsync;
            }
        }

        async Task InterfereAsync(string written, CancellationToken cancel) => Interfere(written);
    }

    [Fact]
    public async Task After_a_kill_the_next_fleetd_takes_over_the_registration()
    {
        await _machine.Registry.RegisterMachineAsync(Machine("one"), FakeMachine.Ttl, CancellationToken.None);
        Start();

        await Eventually.IsTrueAsync(() => _registrations == 1, "not registered");
        Assert.Equal(0, _machine.Log.Count("is registered already"));
    }

    [Fact]
    public async Task An_unreachable_store_at_the_start_is_logged_once()
    {
        _machine.Keys.GoAway();
        Start();
        await _machine.Time.PassAsync(_second);
        await _machine.Time.PassAsync(2 * _second);
        await _machine.Time.UntilAwaitedAsync(4 * _second);

        Assert.Equal(1, _machine.Log.Count("Machine not registered"));
    }

    [Theory]
    [InlineData("other", true, false, true)]
    [InlineData("other", true, true, false)]
    [InlineData("other", false, false, false)]
    [InlineData(FakeMachine.Id, true, false, false)]
    public async Task Only_our_old_release_running_elsewhere_is_an_obstacle(string id, bool isNative, bool hasEnded, bool isObstacle)
    {
        var old = Fleets.Machine(id) with { IsNative = isNative, Instance = "old", CoreutilVersion = isNative ? "0.4.0" : "" };
        old = old with { LeavesWith = hasEnded ? [] : null };
        await _machine.Registry.RegisterMachineAsync(old, FakeMachine.Ttl, CancellationToken.None);
        var releases = new RegisteredReleases(_machine.Keys, _machine.Layout);

        Assert.Equal(isObstacle, await releases.FindObstacleAsync(FakeMachine.Id, "0.8.0", CancellationToken.None) is not null);
    }

    [Fact]
    public async Task An_obstacle_is_logged_once_and_holds_the_registration_back_until_it_is_gone()
    {
        string? obstacle = "too old";
        var presence = new MachinePresence(
            _machine.Registry, _machine.Watch, () => Machine("one"), FakeMachine.Ttl, _machine.Time, _machine.Log)
        {
            FindObstacleAsync = _ => Task.FromResult<string?>(obstacle),
        };
        _machine.Run(cancel => presence.RunAsync(_ => Task.CompletedTask, cancel));
        await _machine.Time.PassAsync(_second);
        await _machine.Time.UntilAwaitedAsync(_second);
        Assert.Equal((null, 1), (Object, _machine.Log.Count("does not register: too old")));

        obstacle = null;
        await _machine.Time.PassAsync(_second);

        await Eventually.IsTrueAsync(() => presence.IsRegistered, "not registered");
    }

    private static MachineState Machine(string instance) =>
        Fleets.Machine(FakeMachine.Id) with { IsNative = true, Instance = instance, ApiAddress = "http://10.0.0.1:49153" };

    private void Start() => _machine.Run(cancel => _presence.RunAsync(
        _ =>
        {
            Interlocked.Increment(ref _registrations);
            return Task.CompletedTask;
        },
        cancel));
}
