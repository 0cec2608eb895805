using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Registry;

// The store answers every request, but its watches are silent or late, as behind a faulty proxy. Everything runs on one thread.
public sealed class BlindMirrorTests : IDisposable
{
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly OneThread _thread = new();
    private FakeMachine _machine = null!;

    public BlindMirrorTests() => _thread.Run(() =>
    {
        _machine = new();
        _machine.Run(_machine.Mirror.RunAsync);
        _machine.Run(_machine.Watch.RunAsync);
        _machine.Mirror.Want();
    });

    private string? Lease => _machine.Keys[_machine.Layout.Lease];

    // The parts wait for a clock that stands still, so they need no end.
    public void Dispose() => _machine.RemoveFiles();

    [Fact]
    public void A_leader_that_does_not_see_its_own_lease_gives_it_up_and_leads_again_when_it_sees()
    {
        StartEngine();
        for (int outage = 1; outage <= 2; outage++)
        {
            Pass(60 * _second);
            Assert.NotNull(Lease);
            Assert.True(IsCurrent());

            _thread.Run(() => _machine.Keys.IsWatchHeld = true);
            Pass(30 * _second);
            Assert.Null(Lease);
            Assert.False(IsCurrent());
            Assert.Equal(outage, _machine.Log.Count("it leaves the lease to another machine"));
            Assert.Equal(outage, _machine.Log.Count("does not deliver this machine's own writes"));
            _thread.Run(() => _machine.Keys.IsWatchHeld = false);
        }
    }

    [Fact]
    public void A_leader_whose_mirror_is_far_behind_gives_up_its_lease()
    {
        StartEngine();
        Pass(10 * _second);
        _machine.Keys.Delivering = () => Task.Delay(_second, _machine.Time);
        for (int write = 0; write < 60; write++)
        {
            Write(_machine.Layout.MachineGone("m9"));
        }

        Pass(30 * _second);

        Assert.Null(Lease);
        Assert.True(_machine.Mirror.IsLive);
    }

    [Fact]
    public void A_leader_keeps_its_lease_in_a_pass_that_takes_longer()
    {
        var (registry, none) = (_machine.Registry, CancellationToken.None);
        _thread.Run(() => _ = registry.RegisterMachineAsync(new() { Id = "m1" }, TimeSpan.FromDays(1), none));
        foreach (int number in Enumerable.Range(0, 600))
        {
            _thread.Run(() => _ = registry.CreateJobAsync($"a@{number}.service", FakeMachine.Unit, TargetState.Launched, none));
        }

        _machine.Keys.Writing = (key, cancel) =>
            Task.Delay(Path.GetFileName(key) == "target" ? 6 * _second : default, _machine.Time, cancel);
        StartEngine();
        Pass(25 * _second);

        Assert.Equal(600, registry.Snapshot.Jobs.Values.Count(job => job.TargetMachine == "m1"));
        Assert.Equal(0, _machine.Log.Count("the lease ended"));
    }

    [Fact]
    public void A_quiet_mirror_is_current_only_if_it_has_the_last_write_of_the_lease()
    {
        Write(_machine.Layout.Lease);
        Pass(10 * _second);
        Assert.True(IsCurrent());

        _thread.Run(() => _machine.Keys.IsWatchHeld = true);
        Write(_machine.Layout.Lease);
        Assert.False(IsCurrent());

        _thread.Run(() => _machine.Keys.IsWatchHeld = false);
        Assert.True(IsCurrent());
    }

    [Fact]
    public void A_mirror_that_lacks_a_write_of_its_own_machine_is_not_current()
    {
        _thread.Run(() => _machine.Keys.IsWatchHeld = true);
        _thread.Run(() => _ = _machine.Registry.SetTargetStateAsync("a.service", TargetState.Loaded, CancellationToken.None));
        Pass(2 * _second);
        Assert.False(IsCurrent());

        _thread.Run(() => _machine.Keys.IsWatchHeld = false);
        Assert.True(IsCurrent());
    }

    private void StartEngine() => _thread.Run(() =>
    {
        var settings = new EngineSettings();
        var (keys, layout, time, log) = (_machine.Keys, _machine.Layout, _machine.Time, _machine.Log);
        var lease = new EngineLease(keys, layout, FakeMachine.Id, EngineLoop.ProtocolVersion, settings.LeaseTtl);
        var care = new RegistryCare(keys, layout, time, log);
        _machine.Run(new EngineLoop(_machine.Registry, lease, _machine.Watch, _machine.Known, care, settings, new(), time, log).RunAsync);
    });

    private void Write(string key) => _thread.Run(() => _ = _machine.Keys.SetAsync(key, "{}", new(), CancellationToken.None));

    private bool IsCurrent()
    {
        Task<bool>? answer = null;
        _thread.Run(() => answer = _machine.Mirror.WaitUntilCurrentAsync(_second, CancellationToken.None));
        Pass(2 * _second);
        return answer is { IsCompletedSuccessfully: true, Result: true };
    }

    private void Pass(TimeSpan duration)
    {
        var end = _machine.Time.GetUtcNow() + duration;
        for (bool isRinging = true; isRinging;)
        {
            _thread.Run(() => isRinging = _machine.Time.TryRingNext(end));
        }
    }
}
