using System.Collections.Concurrent;
using Coreutil.Units.Systemd;
using Tmds.DBus.Protocol;

namespace Coreutil.Tests.Units.Systemd;

// systemd and its bus may stop and return, for example during an upgrade.
[SystemTest]
public sealed class SystemdBusTests : IAsyncLifetime
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);
    private readonly SteppedTime _time = new();
    private readonly ConcurrentQueue<string> _signals = new();
    private ScriptedSystemd _systemd = null!;
    private SystemdBus _bus = null!;

    public async ValueTask InitializeAsync()
    {
        _systemd = await ScriptedSystemd.StartAsync();
        _bus = Connect("unix:path=/none", _systemd.Address);
    }

    public async ValueTask DisposeAsync()
    {
        _bus.Dispose();
        await _systemd.DisposeAsync();
    }

    // fleetd may repeat all its calls, because a second call has the same effect as one.
    [Theory]
    [InlineData("org.freedesktop.DBus.Error.NoReply")]
    [InlineData("org.freedesktop.DBus.Error.Disconnected")]
    [InlineData("org.freedesktop.DBus.Error.NameHasNoOwner")]
    [InlineData("org.freedesktop.DBus.Error.ServiceUnknown")]
    public async Task A_call_interrupted_by_an_outage_is_sent_again(string error)
    {
        int outages = 0;
        _systemd.Answer = member => member == "StartUnit" && outages++ < 3 ? error : "";

        await CallAsync("StartUnit");

        Assert.Equal((4, 3 * _pause), (outages, _time.Now));
        Assert.Equal("Subscribe StartUnit StartUnit StartUnit StartUnit", _systemd.TakeLog());
    }

    [Fact]
    public async Task An_outage_that_lasts_is_told_and_the_next_call_works()
    {
        for (int outage = 0; outage < 2; outage++)
        {
            var begin = _time.Now;
            _systemd.Answer = member => member == "StartUnit" ? "org.freedesktop.DBus.Error.NoReply" : "";
            var failure = await Assert.ThrowsAsync<SystemdException>(() => CallAsync("StartUnit"));
            Assert.Contains("systemd does not answer StartUnit: ", failure.Message, StringComparison.Ordinal);
            Assert.Equal(TimeSpan.FromSeconds(5) + _pause, _time.Now - begin);

            _systemd.Answer = _ => "";
            await CallAsync("StartUnit");
        }
    }

    [Fact]
    public async Task A_refusal_is_reported_at_once()
    {
        _systemd.Answer = member => member == "StartUnit" ? "org.freedesktop.systemd1.NoSuchUnit" : "";

        Assert.Equal("org.freedesktop.systemd1.NoSuchUnit", (await Assert.ThrowsAsync<DBusErrorReplyException>(() => CallAsync("StartUnit"))).ErrorName);

        Assert.Equal("Subscribe StartUnit", _systemd.TakeLog());
        Assert.Equal(TimeSpan.Zero, _time.Now);
    }

    // A restarted systemd on the same bus has lost the subscriptions to its signals.
    [Fact]
    public async Task After_a_restart_of_systemd_the_client_subscribes_again()
    {
        await CallAsync("Reload");
        Assert.Equal("Subscribe Reload", _systemd.TakeLog());
        for (int life = 0; life < 2; life++)
        {
            await _systemd.RestartAsync();
            await Eventually.IsTrueAsync(() => _systemd.TakeLog().Contains("Subscribe", StringComparison.Ordinal), "the client does not subscribe to signals");

            _signals.Clear();
            _systemd.Signal("Reloading");
            await Eventually.IsTrueAsync(() => _signals.Contains("Reloading"), "a signal is not passed on");
        }
    }

    [Fact]
    public async Task A_bus_that_refuses_the_login_is_skipped_for_the_next_socket()
    {
        await using var other = await ScriptedSystemd.StartAsync();
        using var bus = Connect(_systemd.Address, other.Address);
        _systemd.Answer = _ => "org.freedesktop.DBus.Error.AccessDenied";

        await bus.CallManagerAsync("Reload", [], TestContext.Current.CancellationToken).Soon();

        Assert.Equal(("Subscribe", "Subscribe Reload"), (_systemd.TakeLog(), other.TakeLog()));
        Assert.Equal((0, 1), (await _systemd.CountClientsAsync(), await other.CountClientsAsync()));
    }

    // The package continues after a call on the task that reads the answers.
    [Fact]
    public async Task A_caller_that_blocks_holds_up_no_answer() => await Task.Run(async () =>
    {
        for (int call = 0; call < 10; call++)
        {
            await CallAsync("Reload");
            Block(_bus.CallManagerAsync("Reload", [], TestContext.Current.CancellationToken));
        }
    });

    private static void Block(Task call) => Assert.True(call.Wait(TimeSpan.FromSeconds(60)), "the call has no answer");

    private SystemdBus Connect(params string[] addresses) =>
        new([.. addresses.Select(address => new SystemdSocket(address, IsBus: true))], signal => _signals.Enqueue(signal.MemberAsString!), _time);

    /// <summary>Time passes only while the call waits for it.</summary>
    private async Task CallAsync(string member)
    {
        var call = _bus.CallManagerAsync(member, [], TestContext.Current.CancellationToken);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(1));
        while (await Task.WhenAny(call, timer.WaitForNextTickAsync().AsTask()) != call)
        {
            if (_time.Awaited.Length > 0)
            {
                _time.Advance(_pause);
            }
        }

        await call;
    }
}
