using System.Globalization;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.FleetSimulation;

/// <summary>The registry in a real etcd, with a mirror as an API of fleetd has one.</summary>
internal sealed class Store : IAsyncDisposable
{
    private const int Writers = 32;
    private readonly CancellationTokenSource _stop = new();
    private readonly EtcdHttpClient _http;
    private readonly Task _mirroring;

    public Store(Uri etcd)
    {
        Url = etcd;
        _http = new(new() { Endpoints = [etcd], EndpointTimeout = TimeSpan.FromSeconds(30) });
        Keys = new RegistryHome(_http, Paths, ApiVersion.Auto, TimeProvider.System).Keys(isMember: false);
        Mirror = new(Keys, Paths, TimeProvider.System, NullLogger.Instance);
        Registry = new(Keys, Paths, Mirror);
        _mirroring = Mirror.RunAsync(_stop.Token);
    }

    public Uri Url { get; }

    public RegistryKeys Paths { get; } = new("/_coreos.com/fleet/");

    public IKeysApi Keys { get; }

    public RegistryMirror Mirror { get; }

    public EtcdRegistry Registry { get; }

    public static string IdOf(int machine) => string.Create(CultureInfo.InvariantCulture, $"{machine:x8}{new string('0', 24)}");

    public Task StartAsync(IEnumerable<(string Name, string Text)> units, CancellationToken cancel) => Parallel.ForEachAsync(
        units,
        new ParallelOptions { MaxDegreeOfParallelism = Writers, CancellationToken = cancel },
        async (unit, stop) =>
            await Registry.CreateJobAsync(unit.Name, new(UnitText.HashOf(unit.Text), unit.Text), TargetState.Launched, stop));

    /// <param name="pauseMilliseconds">A check of 10,000 jobs after each of 10,000 changes would be the main load itself.</param>
    public async Task UntilAsync(Func<RegistrySnapshot, bool> isReached, int pauseMilliseconds, CancellationToken cancel)
    {
        for (; ; )
        {
            long seen = Mirror.Version;
            Mirror.Want();
            if (Mirror.IsLive && isReached(Mirror.Snapshot))
            {
                return;
            }

            await Mirror.WaitForChangeAsync(seen, TimeSpan.FromSeconds(1), cancel);
            await Task.Delay(pauseMilliseconds, cancel);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _mirroring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _http.Dispose();
        _stop.Dispose();
    }
}
