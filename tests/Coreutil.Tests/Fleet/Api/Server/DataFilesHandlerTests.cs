using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/data.md: m1 asks m2 for its files.
public sealed class DataFilesHandlerTests : IAsyncLifetime
{
    private readonly DataPlace _place = DataPlace.Parse($"path:{Directory.CreateTempSubdirectory("a&b").FullName}");
    private readonly CancellationTokenSource _stop = new();
    private readonly SteppedTime _time = new();
    private readonly MachineForwarder _forwarder = new(new() { Endpoints = [] });
    private EtcdRegistry _registry = null!;
    private LoopbackServer _second = null!;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        var (keys, paths) = (new FakeKeys(), new RegistryKeys("/fleet/"));
        var mirror = new RegistryMirror(keys, paths, _time, NullLogger.Instance);
        _registry = new(keys, paths, mirror);
        var handler = HandlerOn("m2");
        _second = await LoopbackServer.StartAsync(
            http => http.Request.Path == "/fleet/v1/x-data/sizes" ? handler.AnswerSizesAsync(http) : handler.AnswerPresenceAsync(http));
        await _registry.RegisterMachineAsync(Fleets.Machine("m2"), TimeSpan.FromHours(1), Cancel);
        await _registry.WriteNotesAsync("m2", _second.Url.OriginalString, Cancel);
        DataUse use = new("m1", "db.service", DataStanding.Current, DataRole.Owner, default);
        var record = new DataRecord(_place.Kind, _place.Name, [use, use with { Machine = "m2" }, use with { Machine = "m3" }]);
        await _registry.ChangeDataAsync(new(_place, null, record), Cancel);
        _ = mirror.RunAsync(_stop.Token);
        await mirror.WaitUntilLiveAsync(TimeSpan.FromMinutes(1), Cancel).Soon();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _second.DisposeAsync();
        _forwarder.Dispose();
        Directory.Delete(_place.Name, recursive: true);
    }

    [Fact]
    public async Task A_machine_tells_only_of_recorded_places_and_silence_does_not_mean_empty()
    {
        var first = HandlerOn("m1");
        Assert.False(await first.HasFilesAsync("m2", _place, Cancel));

        string inner = Directory.CreateDirectory($"{_place.Name}/inner").FullName;
        await File.WriteAllTextAsync($"{inner}/file", "data", Cancel);

        Assert.True(await first.HasFilesAsync("m2", _place, Cancel));
        Assert.Null(await first.HasFilesAsync("m2", _place with { Name = inner }, Cancel));
        Assert.Null(await first.HasFilesAsync("m3", _place, Cancel));
    }

    [Fact]
    public async Task Each_copy_is_listed_and_that_of_a_silent_machine_has_no_size()
    {
        await File.WriteAllTextAsync($"{_place.Name}/file", "data", Cancel);
        await using var first = await LoopbackServer.StartAsync(HandlerOn("m1").AnswerSizesAsync);
        using var client = new FleetApiClient(first.Url);

        var copies = await client.ListDataAsync(withSizes: true, Cancel);

        Assert.Equal(["m1 4", "m2 4", "m3 "], copies.Select(copy => $"{copy.MachineId} {copy.Bytes}"));
    }

    private DataFilesHandler HandlerOn(string machineId) => new(_registry, new(() => null), _forwarder, machineId, _time);
}
