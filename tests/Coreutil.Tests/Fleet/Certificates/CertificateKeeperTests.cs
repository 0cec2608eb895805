using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet.Certificates;

// One ingress at a time keeps the records: docs/reference/certificates.md.
public sealed class CertificateKeeperTests : IAsyncDisposable
{
    private const string Host = CertificateBench.Host;
    private readonly CertificateBench _bench = new();
    private readonly RecordedLog _log = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_keeper_with_an_outdated_record_calls_no_CA()
    {
        await _bench.StartAsync();
        await _bench.UntilIssuedAsync();
        var outdated = _bench.Record with { Attempts = 1 };
        var source = new AcmeSource(new(outdated.Issuer!), Email: null);
        _bench.Ca.Requests.Clear();

        await new OrderAttempt(Host, source, _bench.NewStore(), _bench.Time, _log).RunAsync(outdated, Cancel).Soon();
        await new RenewalCheck(Host, source, _bench.NewStore(), _bench.Time, _log).RunAsync(outdated, Cancel).Soon();

        Assert.Empty(_bench.Ca.Requests);
    }

    [Fact]
    public async Task A_keeper_that_is_overtaken_during_its_write_loses()
    {
        await _bench.StartAsync();
        _bench.Keys.Writing = (_, cancel) =>
        {
            _bench.Keys.Writing = null;
            return _bench.NewStore().SwapAsync(Host, CertificateRecord.None, new() { Attempts = 2 }, cancel);
        };

        Assert.False(await _bench.NewStore().SwapAsync(Host, CertificateRecord.None, new() { Attempts = 1 }, Cancel));
    }

    [Fact]
    public async Task A_keeper_without_a_CA_orders_nothing_and_logs_a_refusal_once()
    {
        await _bench.StartAsync($"https://{Host} https://127.0.0.1");
        var loop = new CertificateLoop(new IngressConfig { IsEnabled = true }, "m2", _bench.Registry, _bench.NewStore(), _bench.Time, _log);
        using var stop = new CancellationTokenSource();
        await _bench.Registry.WaitForIndexAsync((ulong)_bench.Keys.History.Length, Eventually.Timeout, Cancel);

        var running = loop.RunAsync(stop.Token);
        for (int pass = 0; pass < 2; pass++)
        {
            await _bench.Time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
            await _bench.Registry.WaitForIndexAsync((ulong)_bench.Keys.History.Length, Eventually.Timeout, Cancel);
            _bench.Time.Advance(TimeSpan.FromSeconds(1));
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        Assert.Equal((CertificateRecord.None, 1), (_bench.Record, _log.Count("IP address")));
    }

    [Fact]
    public async Task A_busy_CA_is_not_blamed_for_its_binding()
    {
        await _bench.StartAsync();
        _bench.Ca.DemandsBinding = true;
        _bench.Ca.Fail("account", 429, "rateLimited");

        await _bench.UntilFailedAsync();

        Assert.Equal("rateLimited: planted", _bench.Record.Error);
    }
}
