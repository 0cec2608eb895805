using System.Net;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// Connect= in docs/reference/ingress.md. No port is opened, because the proxy is a fake.
public sealed class ConnectLoopTests : IAsyncLifetime
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);
    private static readonly Connection _database = new("db", 15432);
    private static readonly Connection _cache = new("cache", 16379);
    private readonly RoutingBench _bench = new("connect");
    private readonly SteppedTime _time = new();
    private readonly ConnectLoop _loop;

    public ConnectLoopTests() => _loop = new(Proxy.NewProcess(), _bench.View, _time, _bench.Machine.Log);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private FakeProxy Proxy => _bench.Proxy;

    public ValueTask InitializeAsync() => new(_bench.StartAsync());

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_port_leads_only_to_its_service_and_goes_with_its_last_unit()
    {
        await _bench.AddAsync("db");
        _loop.Keep([_database, _database, _cache]);

        await _bench.PassAsync(_loop);
        Assert.Equal([$"15432 {_bench.Endpoint}", "16379 "], ListPorts());

        _loop.Keep([_cache]);
        await _bench.PassAsync(_loop);
        Assert.Equal(["16379 "], ListPorts());

        IEnumerable<string> ListPorts() => Proxy.Table.Ports.Select(port => $"{port.Port} {string.Concat(port.Endpoints)}").Order();
    }

    [Fact]
    public async Task The_proxy_resets_the_clients_of_a_former_primary()
    {
        var withdrawal = new Withdrawal(_bench.Endpoint, WithdrawalReason.Standby, TimeSpan.Zero);
        await _bench.PublishAsync(await _bench.AddAsync("db") with { Endpoint = null, Withdrawal = withdrawal });
        _loop.Keep([_database]);
        await _bench.PassAsync(_loop);

        Assert.Equal([_bench.Endpoint], Proxy.Table.Frozen);
        Assert.Empty(Proxy.Table.Ports[0].Endpoints);
    }

    [Fact]
    public async Task A_machine_without_the_store_still_follows_the_role_of_its_own_instance()
    {
        await _bench.PublishAsync(await _bench.AddAsync("db") with { PrimaryClaim = 1 });
        _loop.Keep([_database]);
        await _bench.PassAsync(_loop);
        _bench.Machine.Watch.OnBeatLost();

        _bench.Declining = [new("db.service", FakeMachine.Id)];
        await _bench.PassAsync(_loop);
        Assert.True(Proxy.Table is { Frozen: [_], Ports: [{ Endpoints: [] }] });

        _bench.Declining = [];
        await _bench.PassAsync(_loop);
        Assert.True(Proxy.Table is { Frozen: [], Ports: [{ Endpoints: [_] }] });
    }

    [Fact]
    public async Task Clients_wait_for_the_successor_of_a_stopping_instance()
    {
        var withdrawal = new Withdrawal(_bench.Endpoint, WithdrawalReason.Stopping, TimeSpan.Zero);
        await _bench.PublishAsync(await _bench.AddAsync("db") with { Endpoint = null, Withdrawal = withdrawal });
        _loop.Keep([_database]);

        await _bench.PassAsync(_loop);

        Assert.True(Proxy.Table.Ports is [{ IsDraining: true, Endpoints: [] }]);
    }

    [Fact]
    public async Task A_unit_waits_until_the_proxy_has_a_table_with_its_port()
    {
        _loop.Keep([_cache]);
        await _bench.PassAsync(_loop);
        _bench.Machine.Watch.OnBeatLost();

        var opening = _loop.OpenAsync(_database, Cancel);
        await _bench.PassAsync(_loop);
        Assert.False(opening.IsCompleted || _loop.OpenAsync(_database, Cancel).IsCompleted);

        _bench.Machine.Watch.OnBeat(_bench.Machine.Time.GetTimestamp());
        await _bench.PassAsync(_loop);
        await _time.PassUntilAsync(opening, _poll);
        Assert.Equal(2, Proxy.Table.Ports.Length);
    }

    [Theory]
    [InlineData("db", "in use")]
    [InlineData("other", "leads to db")]
    public async Task A_port_of_another_program_or_service_is_refused(string service, string reason)
    {
        Proxy.Status.PortErrors[_database.Listener] = "in use";
        _loop.Keep([_database, _cache]);
        await _bench.PassAsync(_loop);

        var refusal = await Assert.ThrowsAsync<IOException>(() => _loop.OpenAsync(new(service, _database.Port), Cancel).Soon());

        Assert.Matches(reason, refusal.Message);
        await _loop.OpenAsync(_cache, Cancel).Soon();
    }

    [Fact]
    public async Task A_unit_learns_why_the_proxy_cannot_be_kept()
    {
        _bench.Machine.Manager.Failures["ReadLoadedUnits"] = "no manager";
        _loop.Keep([_database]);
        await _bench.PassAsync(_loop);

        var refusal = await Assert.ThrowsAsync<IOException>(() => _loop.OpenAsync(_database, Cancel).Soon());

        Assert.Matches("no manager", refusal.Message);
    }

    [Fact]
    public async Task A_new_fleetd_leaves_the_proxy_alone_until_it_knows_that_no_unit_needs_it()
    {
        var opening = _loop.OpenAsync(_database, Cancel);
        var early = _loop.TryPassAsync(Cancel);
        _loop.Keep([]);
        await early.Soon();
        Assert.False(opening.IsCompleted);
        Assert.Equal((true, 0), (IsRunning(), Proxy.Received.Count));

        _bench.Machine.Run(_loop.RunAsync);
        await Eventually.IsTrueAsync(() => !IsRunning(), "the proxy goes on");

        bool IsRunning() => _bench.Machine.Manager.IsActive(Proxy.Status.Name);
    }

    [Fact]
    public async Task The_proxy_of_0_4_0_may_finish_its_connections()
    {
        const string Earlier = "fleet-connect-earlier.service";
        await _bench.StartPredecessorAsync(Earlier, ProxyUnit.Heading);
        _loop.Keep([_database]);

        await _bench.PassAsync(_loop);

        Assert.True(_bench.Machine.Manager.IsActive(Earlier));
    }

    [Fact]
    public async Task A_port_that_changes_its_service_is_open_only_with_the_new_table()
    {
        var next = new Connection("next", _database.Port);
        _loop.Keep([_database]);
        await _bench.PassAsync(_loop);
        _loop.Keep([next]);

        var opening = _loop.OpenAsync(next, Cancel);
        Assert.False(opening.IsCompleted);

        await _bench.PassAsync(_loop);
        await _time.PassUntilAsync(opening, _poll);
    }

    [Fact]
    public async Task A_port_of_a_stopped_proxy_does_not_pass_for_open()
    {
        _loop.Keep([_database]);
        await _bench.PassAsync(_loop);
        _loop.Keep([]);
        var idle = _loop.TryPassAsync(Cancel);

        var opening = _loop.OpenAsync(_database, Cancel);
        await idle.Soon();

        Assert.False(opening.IsCompleted);
    }

    [Fact]
    public async Task The_address_for_containers_is_added_at_each_pass_and_goes_with_its_last_unit()
    {
        var ofContainer = _database.ForContainer();
        var errors = new Queue<string?>(["not permitted", null]);
        List<IPAddress> removed = [];
        var loop = new ConnectLoop(Proxy.NewProcess(), _bench.View, _time, _bench.Machine.Log)
        {
            AddAddress = _ => errors.Dequeue(),
            RemoveAddress = removed.Add,
        };
        loop.Keep([ofContainer, _cache]);

        await _bench.PassAsync(loop);
        Assert.Matches("not permitted", (await Assert.ThrowsAsync<IOException>(() => loop.OpenAsync(ofContainer, Cancel).Soon())).Message);

        await _bench.PassAsync(loop);
        await loop.OpenAsync(ofContainer, Cancel).Soon();
        Assert.Contains(Proxy.Table.Ports, port => port.Address == ofContainer.Address);
        Assert.Equal((0, 0), (errors.Count, removed.Count));

        loop.Keep([_cache]);
        await _bench.PassAsync(loop);
        Assert.Equal(ofContainer.Address, $"{Assert.Single(removed)}");
    }
}
