using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Units;
using Coreutil.Units.Systemd;

namespace Coreutil.Tests.Units.Systemd;

/// <summary>Sends the calls of the agent (fleet.md §5, §8) to a real systemd, over its bus and over its private socket.</summary>
[SystemTest]
public sealed class SystemdUnitManagerTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_read_of_an_inactive_unit_is_no_change_of_the_unit_that_it_needs()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, true);
        await manager.LoadAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n", Cancel);
        await manager.LoadAsync("app.service", "[Unit]\nRequires=db.service\n[Service]\nExecStart=/bin/sleep 1000\n", Cancel);
        await manager.ReloadAsync(Cancel);
        await manager.StartAsync("db.service", Cancel);
        await UntilAsync(manager, "db.service", new("loaded", "active", "running"));

        // The last signals of the start may still arrive.
        int changes = 0;
        var changed = manager.WaitForChangeAsync(TimeSpan.FromMinutes(2), Cancel);
        for (int read = 0; read < 50; read++)
        {
            await StateOfAsync(manager, "app.service");
            if (changed.IsCompleted)
            {
                changes++;
                changed = manager.WaitForChangeAsync(TimeSpan.FromMinutes(2), Cancel);
            }
        }

        Assert.InRange(changes, 0, 5);
        await manager.StopAsync("db.service", Cancel);
        await changed;
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_unit_passes_through_its_life_cycle_on_a_real_systemd(bool hasBus)
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus);

        // A fleetd that was killed has left the file of another text.
        foreach (int seconds in (int[])[1, 1000])
        {
            await manager.LoadAsync("hello.service", $"[Service]\nExecStart=/bin/sleep {seconds}\n", Cancel);
        }

        Assert.Equal(["hello.service"], (await manager.ReadLoadedUnitsAsync(Cancel)).Keys);
        await manager.ReloadAsync(Cancel);
        Assert.Equal(new("loaded", "inactive", "dead"), await StateOfAsync(manager, "hello.service"));

        await manager.StartAsync("hello.service", Cancel);
        await UntilAsync(manager, "hello.service", new("loaded", "active", "running"));

        await manager.StopAsync("hello.service", Cancel);
        await UntilAsync(manager, "hello.service", new("loaded", "inactive", "dead"));

        await manager.StartAsync("hello.service", Cancel);
        await UntilAsync(manager, "hello.service", new("loaded", "active", "running"));
        await manager.UnloadAsync("hello.service", Cancel);
        await manager.ReloadAsync(Cancel);
        Assert.Equal(UnitState.NotFound, await StateOfAsync(manager, "hello.service"));
        Assert.Empty(await manager.ReadLoadedUnitsAsync(Cancel));
    }

    [Fact]
    public async Task An_unload_resets_a_failed_unit()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: true);
        await manager.LoadAsync("bad.service", "[Service]\nExecStart=/bin/false\n", Cancel);
        await manager.ReloadAsync(Cancel);

        await manager.StartAsync("bad.service", Cancel);
        await UntilAsync(manager, "bad.service", new("loaded", "failed", "failed"));

        await manager.UnloadAsync("bad.service", Cancel);
        await manager.ReloadAsync(Cancel);
        Assert.Equal(UnitState.NotFound, await StateOfAsync(manager, "bad.service"));
    }

    // systemd forgets an inactive unit at once, so its properties are the same whether it has run or not.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_result_of_a_start_tells_whether_a_unit_has_run_and_the_next_process_knows_it(bool hasBus)
    {
        const string Oneshot = "[Service]\nType=oneshot\nExecStart=";
        (string Name, string Text, (string, StartResult) End)[] units =
        [
            ("good.service", $"{Oneshot}/bin/true\n", ("inactive", StartResult.Done)),
            ("bad.service", $"{Oneshot}/bin/false\n", ("failed", StartResult.Failed)),
            ("needs.service", $"[Unit]\nRequires=bad.service\nAfter=bad.service\n{Oneshot}/bin/true\n", ("inactive", StartResult.Failed)),
            ("skipped.service", $"[Unit]\nConditionPathExists=/none\n{Oneshot}/bin/false\n", ("inactive", StartResult.Done)),
            ("asserts.service", $"[Unit]\nAssertPathExists=/none\n{Oneshot}/bin/true\n", ("inactive", StartResult.Failed)),
            ("ends.service", "[Service]\nExecStart=/bin/true\n", ("inactive", StartResult.Done)),
        ];
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus);
        foreach (var (name, text, _) in units)
        {
            await manager.LoadAsync(name, text, Cancel);
        }

        await manager.ReloadAsync(Cancel);
        foreach (var (name, _, end) in units)
        {
            Assert.Equal(StartResult.Pending, await ResultOfAsync(manager, name));
            await manager.StartAsync(name, Cancel);
            Assert.Equal(end, await UntilEndedAsync(manager, name));
        }

        await manager.ReloadAsync(Cancel);
        using var next = ManagerOf(systemd, hasBus);
        foreach (var (name, _, end) in units)
        {
            Assert.Equal(end, await UntilEndedAsync(next, name));
        }

        await next.StopAsync("good.service", Cancel);
        Assert.Equal(StartResult.Pending, await ResultOfAsync(next, "good.service"));
    }

    // This systemd has no journal, so nothing shows the end of a command that no process has seen.
    [Theory]
    [InlineData(true, StartResult.Done)]
    [InlineData(false, StartResult.Pending)]
    public async Task The_next_process_follows_a_running_command_and_invents_no_result(bool isInTime, StartResult result)
    {
        const string Name = "migrate.service";
        await using var systemd = await SystemdUser.StartAsync();
        using (var first = ManagerOf(systemd, hasBus: true))
        {
            const string Command = "/bin/sh -c 'until test -e ${XDG_RUNTIME_DIR}/end; do sleep 0.05; done'";
            await first.LoadAsync(Name, $"[Service]\nType=oneshot\nExecStart={Command}\n", Cancel);
            await first.ReloadAsync(Cancel);
            await first.StartAsync(Name, Cancel);
            await UntilAsync(first, Name, new("loaded", "activating", "start"));
        }

        using var next = ManagerOf(systemd, hasBus: true);
        using var bus = new SystemdBus([new($"unix:path={systemd.RuntimeDirectory}/bus", IsBus: true)], _ => { }, TimeProvider.System);
        if (isInTime)
        {
            Assert.Equal(StartResult.Pending, await ResultOfAsync(next, Name));
        }

        await File.WriteAllTextAsync($"{systemd.RuntimeDirectory}/end", "", Cancel);
        while ((await new SystemdManagerCalls(bus).ListAsync([Name], Cancel))[0].JobId != 0)
        {
            await Task.Delay(20, Cancel);
        }

        Assert.Equal(result, await ResultOfAsync(next, Name));
    }

    [Fact]
    public async Task A_restart_that_no_list_has_shown_replaces_the_result_of_a_failed_start()
    {
        const string Name = "retry.service";
        const string Command = "/bin/sh -c 'cd ${XDG_RUNTIME_DIR}; test -e tried || { touch tried; exit 1; }'";
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: true);
        using var bus = new SystemdBus([new($"unix:path={systemd.RuntimeDirectory}/bus", IsBus: true)], _ => { }, TimeProvider.System);
        await manager.LoadAsync(Name, $"[Service]\nType=oneshot\nRestart=on-failure\nExecStart={Command}\n", Cancel);
        await manager.ReloadAsync(Cancel);
        await StateOfAsync(manager, Name);

        await manager.StartAsync(Name, Cancel);
        while ((await new SystemdManagerCalls(bus).ListAsync([Name], Cancel))[0] is not { JobId: 0, State.ActiveState: "inactive" })
        {
            await Task.Delay(20, Cancel);
        }

        Assert.Equal(("inactive", StartResult.Done), await UntilEndedAsync(manager, Name));
    }

    // A restart ends in the state in which it began, so only the counter shows it.
    [Fact]
    public async Task Restarts_are_counted_until_the_next_start()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: false);
        await manager.LoadAsync("again.service", "[Service]\nExecStart=/bin/sh -c 'test -e ${XDG_RUNTIME_DIR}/twice && exec sleep 1000; touch ${XDG_RUNTIME_DIR}/twice; exit 1'\nRestart=always\n", Cancel);
        await manager.ReloadAsync(Cancel);
        await StateOfAsync(manager, "again.service");

        await manager.StartAsync("again.service", Cancel);
        await UntilAsync(manager, "again.service", new("loaded", "active", "running") { Restarts = 1 });
        await StateOfAsync(manager, "other.service");
        Assert.Equal(1, (await StateOfAsync(manager, "again.service")).Restarts);

        await manager.StopAsync("again.service", Cancel);
        await UntilAsync(manager, "again.service", new("loaded", "inactive", "dead") { Restarts = 1 });
        await manager.StartAsync("again.service", Cancel);
        await UntilAsync(manager, "again.service", new("loaded", "active", "running"));
    }

    [Fact]
    public async Task A_refusal_of_systemd_names_the_unit()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: true);
        await manager.LoadAsync("needs.service", "[Unit]\nRequires=absent.service\n\n[Service]\nExecStart=/bin/true\n", Cancel);
        await manager.ReloadAsync(Cancel);

        var refusal = await Assert.ThrowsAsync<SystemdException>(() => manager.StartAsync("needs.service", Cancel));

        Assert.Contains("systemd cannot start needs.service: Unit absent.service not found.", refusal.Message, StringComparison.Ordinal);
        await manager.StopAsync("needs.service", Cancel);
    }

    [Fact]
    public async Task A_thousand_units_are_read_in_one_call()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: false);
        ImmutableArray<string> names = [.. Enumerable.Range(0, 1000).Select(i => $"u{i.ToString(CultureInfo.InvariantCulture)}.service")];

        var states = await manager.ReadStatesAsync(names, Cancel);

        Assert.Equal(1000, states.Count);
        Assert.All(states.Values, state => Assert.Equal(UnitState.NotFound, state));
    }

    // systemd sends a signal for each change. The wait therefore ends long before the longest pause.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_ends_the_wait(bool hasBus)
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus);
        await manager.LoadAsync("later.service", "[Service]\nExecStart=/bin/sleep 0.5\n", Cancel);
        await manager.ReloadAsync(Cancel);
        await manager.StartAsync("later.service", Cancel);
        await UntilAsync(manager, "later.service", new("loaded", "active", "running"));

        await UntilSignalledAsync(manager, "later.service", new("loaded", "inactive", "dead"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_connection_survives_a_reexecution_of_systemd(bool hasBus)
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus);
        await manager.LoadAsync("kept.service", "[Service]\nExecStart=/bin/sleep 1000\n", Cancel);
        await manager.ReloadAsync(Cancel);
        await manager.StartAsync("kept.service", Cancel);
        await UntilAsync(manager, "kept.service", new("loaded", "active", "running"));

        // systemd(1), SIGRTMIN+25: systemd saves its state, executes itself again and continues. The new image has other addresses.
        byte[] Image() => File.ReadAllBytes($"/proc/{systemd.ProcessId.ToString(CultureInfo.InvariantCulture)}/auxv");
        byte[] before = Image();
        await SignalAsync("RTMIN+25", systemd.ProcessId);

        for (int round = 0; round < 20 || Image().AsSpan().SequenceEqual(before); round++)
        {
            Assert.InRange(round, 0, 600);
            Assert.Equal(new("loaded", "active", "running"), await StateOfAsync(manager, "kept.service"));
            await Task.Delay(50, Cancel);
        }

        await manager.StopAsync("kept.service", Cancel);
        await UntilSignalledAsync(manager, "kept.service", new("loaded", "inactive", "dead"));
    }

    // systemd's own socket takes over until the next bus is there.
    [Fact]
    public async Task The_connection_outlives_the_bus()
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus: true, hasPrivateSocket: true);
        await manager.LoadAsync("kept.service", "[Service]\nExecStart=/bin/sleep 1000\n", Cancel);
        await manager.ReloadAsync(Cancel);

        await systemd.EndBusAsync();

        await manager.StartAsync("kept.service", Cancel);
        await UntilSignalledAsync(manager, "kept.service", new("loaded", "active", "running"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_frozen_systemd_holds_up_no_caller(bool hasBus)
    {
        await using var systemd = await SystemdUser.StartAsync();
        using var manager = ManagerOf(systemd, hasBus);
        await manager.PingAsync(Cancel);
        await SignalAsync("STOP", systemd.ProcessId);

        using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(200));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => manager.PingAsync(soon.Token).Soon());
        using var late = ManagerOf(systemd, hasBus);
        await Assert.ThrowsAsync<SystemdException>(() => late.PingAsync(Cancel).Soon());

        await SignalAsync("CONT", systemd.ProcessId);
        await manager.PingAsync(Cancel);
        await late.PingAsync(Cancel);
    }

    // fleet.md §8: systemd's own socket can forget a message. Without PrivateSocketOptions every fourth connection hangs.
    [Fact]
    public async Task Each_connection_to_the_own_socket_of_systemd_gets_its_answers()
    {
        await using var systemd = await SystemdUser.StartAsync();
        for (int connection = 0; connection < 300; connection++)
        {
            using var manager = ManagerOf(systemd, hasBus: false);
            await manager.PingAsync(Cancel);
        }
    }

    [Fact]
    public async Task A_missing_systemd_is_reported_in_one_line()
    {
        using var manager = new SystemdUnitManager(
            new SystemdOptions { UnitsDirectory = "/none/units", IsUser = true, Variable = name => name == "XDG_RUNTIME_DIR" ? "/none" : null },
            TimeProvider.System);

        var failure = await Assert.ThrowsAsync<SystemdException>(() => manager.PingAsync(Cancel));

        Assert.Contains("cannot connect to D-Bus at unix:path=/none/bus", failure.Message, StringComparison.Ordinal);
    }

    private static SystemdUnitManager ManagerOf(SystemdUser systemd, bool hasBus) => ManagerOf(systemd, hasBus, hasPrivateSocket: !hasBus);

    private static SystemdUnitManager ManagerOf(SystemdUser systemd, bool hasBus, bool hasPrivateSocket) => new(
        new SystemdOptions
        {
            UnitsDirectory = $"{systemd.RuntimeDirectory}/fleet-units",
            IsUser = true,
            Variable = name => name switch
            {
                "DBUS_SESSION_BUS_ADDRESS" when hasBus => $"unix:path={systemd.RuntimeDirectory}/bus",
                "XDG_RUNTIME_DIR" when hasPrivateSocket => systemd.DirectoryWithoutBus,
                _ => null,
            },
        },
        TimeProvider.System);

    /// <summary>Leaves out the result of the start.</summary>
    private static async Task<UnitState> StateOfAsync(SystemdUnitManager manager, string name) =>
        (await manager.ReadStatesAsync([name], Cancel))[name] with { LastStart = default };

    private static async Task<StartResult> ResultOfAsync(SystemdUnitManager manager, string name) =>
        (await manager.ReadStatesAsync([name], Cancel))[name].LastStart;

    private static async Task<(string, StartResult)> UntilEndedAsync(SystemdUnitManager manager, string name)
    {
        var waited = Stopwatch.StartNew();
        for (; ; )
        {
            var state = (await manager.ReadStatesAsync([name], Cancel))[name];
            if (state.Activity.IsDown() && state.LastStart != StartResult.Pending)
            {
                return (state.ActiveState, state.LastStart);
            }

            Assert.True(waited.Elapsed < TimeSpan.FromMinutes(1), $"{name} is {state}");
            await manager.WaitForChangeAsync(TimeSpan.FromSeconds(1), Cancel);
        }
    }

    private static async Task UntilAsync(SystemdUnitManager manager, string name, UnitState state)
    {
        var waited = Stopwatch.StartNew();
        while (await StateOfAsync(manager, name) is var now && now != state)
        {
            Assert.True(waited.Elapsed < TimeSpan.FromSeconds(30), $"{name} is {now}, not {state}");
            await manager.WaitForChangeAsync(TimeSpan.FromSeconds(1), Cancel);
        }
    }

    /// <summary>Like <see cref="UntilAsync"/>, but only a signal of systemd ends a pause.</summary>
    private static async Task UntilSignalledAsync(SystemdUnitManager manager, string name, UnitState state)
    {
        var waited = Stopwatch.StartNew();
        while (await StateOfAsync(manager, name) != state)
        {
            await manager.WaitForChangeAsync(TimeSpan.FromMinutes(2), Cancel);
        }

        Assert.InRange(waited.Elapsed, TimeSpan.Zero, TimeSpan.FromMinutes(1));
    }

    private static async Task SignalAsync(string signal, int process)
    {
        using var kill = Process.Start("kill", ["-s", signal, process.ToString(CultureInfo.InvariantCulture)]);
        await kill.WaitForExitAsync(Cancel);
    }
}
