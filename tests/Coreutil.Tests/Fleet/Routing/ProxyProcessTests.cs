using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Shared.Fleet;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Fleet.Routing;

// How fleetd keeps a proxy. The test answers on the control socket in its place.
public sealed class ProxyProcessTests : IAsyncLifetime
{
    private readonly SteppedTime _time = new();
    private readonly MemoryUnitManager _manager;
    private readonly FakeProxy _fake;
    private ProxyProcess _proxy = null!;

    public ProxyProcessTests()
    {
        _manager = new(_time);
        _fake = new(ProxyProcess.IngressRole, _manager, _time);
    }

    public async ValueTask InitializeAsync() => _proxy = await _fake.StartUnitAsync();

    public ValueTask DisposeAsync() => _fake.DisposeAsync();

    [Fact]
    public async Task Each_process_gets_each_table_once()
    {
        _fake.Listen();
        var last = TableOf("b:1");
        await _proxy.KeepAsync(TableOf("a:1"), Cancel);
        await _proxy.KeepAsync(TableOf("a:1"), Cancel);
        await _proxy.KeepAsync(last, Cancel);

        _fake.Status = _fake.Status with { Process = 2 };
        await _proxy.KeepAsync(last, Cancel);

        Assert.Equal(["1 a:1", "1 b:1", "2 b:1"], _fake.Received.Select(one => $"{one.Process} {one.Table.Routes[0].Endpoints[0]}"));
    }

    [Fact]
    public async Task A_failed_proxy_is_reported_and_starts_again_after_a_pause()
    {
        _manager.Become(_fake.Status.Name, "failed", "failed");
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.Matches("has ended", _proxy.Error);
        Assert.False(_manager.IsActive(_fake.Status.Name));

        _time.Advance(TimeSpan.FromSeconds(10));
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.True(_manager.IsActive(_fake.Status.Name));

        _fake.Listen();
        await _proxy.KeepAsync(table: null, Cancel);
        Assert.Null(_proxy.Error);
    }

    [Fact]
    public async Task A_new_fleetd_lets_the_earlier_ingress_finish_and_marks_its_own_for_a_downgrade()
    {
        const string Earlier = "fleet-ingress-earlier.service";
        await _manager.LoadAsync(Earlier, ProxyUnit.Heading, Cancel);
        await _manager.StartAsync(Earlier, Cancel);
        _fake.Listen();

        _proxy = _fake.NewProcess();
        await _proxy.KeepAsync(table: null, Cancel);

        Assert.Equal((true, true), (_manager.IsActive(Earlier), _manager.IsActive(_fake.Status.Name)));
        (await _manager.ReadLoadedUnitsAsync(Cancel))[_fake.Status.Name].Says("\n# Revision 7\n");
    }

    [Fact]
    public async Task The_end_of_the_ingress_leaves_the_proxy_of_Connect()
    {
        const string Other = "fleet-connect-1.service";
        await _manager.LoadAsync(Other, ProxyUnit.Heading, Cancel);

        await _fake.NewProcess().StopAsync(Cancel);

        Assert.Equal([Other], (await _manager.ReadLoadedUnitsAsync(Cancel)).Keys);
    }

    [Fact]
    public async Task A_unit_that_somebody_has_removed_comes_back()
    {
        await _manager.UnloadAsync(_fake.Status.Name, Cancel);
        _time.Advance(TimeSpan.FromSeconds(10));

        await _proxy.KeepAsync(table: null, Cancel);

        Assert.True(_manager.IsActive(_fake.Status.Name));
    }

    [Fact]
    public void No_other_user_can_reach_the_control_socket() => Assert.Equal(
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, new DirectoryInfo(_fake.SocketDirectory).UnixFileMode);

    [Fact]
    public async Task A_proxy_that_does_not_answer_yet_is_started_once()
    {
        _time.Advance(TimeSpan.FromMinutes(1));

        await _proxy.KeepAsync(table: null, Cancel);

        Assert.Equal(["Load", "Reload", "Start"], _manager.Calls.Select(call => call.Split(' ')[0]));
    }

    [Fact]
    public async Task A_proxy_that_has_served_starts_again_without_a_pause()
    {
        _fake.Listen();
        await _proxy.KeepAsync(table: null, Cancel);
        File.Delete($"{_fake.SocketDirectory}/{ProxyProcess.IngressRole}");
        _manager.Become(_fake.Status.Name, "failed", "failed");

        await _proxy.KeepAsync(table: null, Cancel);

        Assert.True(_manager.IsActive(_fake.Status.Name));
    }

    [Fact]
    public async Task Other_ports_start_a_successor_while_the_old_proxy_still_gets_the_tables()
    {
        _fake.Listen();

        await _fake.NewProcess("--ports 81 444").KeepAsync(TableOf("a:1"), Cancel);

        Assert.Equal((2, 1), ((await _manager.ReadLoadedUnitsAsync(Cancel)).Keys.Count(_manager.IsActive), _fake.Received.Count));
    }
}
