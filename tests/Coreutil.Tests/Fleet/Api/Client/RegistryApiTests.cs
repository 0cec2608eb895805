using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Api.Client;

// fleetctl without the API: it reads the same answers directly from the registry.
public sealed class RegistryApiTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private readonly FakeMachine _machine = new();
    private LoopbackServer? _store;
    private RegistryApi? _api;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _store = await FakeKeysServer.StartAsync(_machine.Keys);
        _api = new(new() { Endpoints = [_store.Url], EndpointTimeout = TimeSpan.FromSeconds(30) }, ApiVersion.Auto, "/_coreos.com/fleet/");
    }

    public async ValueTask DisposeAsync()
    {
        _api?.Dispose();
        await (_store?.DisposeAsync() ?? default);
        await _machine.DisposeAsync();
    }

    [Fact]
    public async Task A_unit_is_created_changed_and_destroyed()
    {
        Assert.Empty(await _api!.ListUnitsAsync(Cancel));
        await _api.PutUnitAsync(Unit, "inactive", [new UnitOption("Service", "ExecStart", "/bin/false")], Cancel);
        await _api.PutUnitAsync(Unit, "launched", null, Cancel);
        var unit = await _api.FindUnitAsync(Unit, Cancel);
        Assert.Equal((Unit, "inactive", "launched", FakeMachine.Text), (unit!.Name, unit.CurrentState, unit.DesiredState, unit.File.Serialise()));
        Assert.Equal("no machine is registered", (await _api.ExplainAsync(Unit, Cancel))!.Summary);

        Assert.True(await _api.DeleteUnitAsync(Unit, Cancel));
        Assert.False(await _api.DeleteUnitAsync(Unit, Cancel));
        Assert.Null(await _api.FindUnitAsync(Unit, Cancel));
    }

    [Fact]
    public async Task No_request_is_sent_to_an_unknown_machine()
    {
        Assert.Null(await _api!.ReadStatusAsync(Unit, "none", Cancel));
        Assert.False(await _api.RestartOnAsync(Unit, "none", Cancel));
    }

    [Fact]
    public async Task A_refusal_has_the_message_of_the_API()
    {
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _api!.PutUnitAsync(Unit, "loaded", null, Cancel));

        Assert.Equal("unit does not exist and options field empty", refusal.Message);
    }

    [Fact]
    public async Task Each_loss_of_the_store_is_reported_and_the_next_call_works()
    {
        for (int outage = 0; outage < 2; outage++)
        {
            _machine.Keys.GoAway();
            Assert.StartsWith(
                "client: etcd cluster is unavailable or misconfigured",
                (await Assert.ThrowsAsync<FleetApiException>(() => _api!.ListMachinesAsync(Cancel))).Message,
                StringComparison.Ordinal);
            _machine.Keys.ComeBack();
            await _machine.Registry.RegisterMachineAsync(Fleets.Machine($"m{outage}") with { Version = $"1.{outage}.0+git" }, TimeSpan.FromDays(1), Cancel);
            Assert.Equal(outage + 1, (await _api!.ListMachinesAsync(Cancel)).Length);
            Assert.Equal(new Version(1, outage, 0), await _api.FindNewestVersionAsync(Cancel));
        }
    }
}
