using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Certificates;

/// <summary>The certificate loop with a registry in memory and a CA on loopback. Time moves only while all calls wait for it.</summary>
internal sealed class CertificateBench : IAsyncDisposable
{
    public const string Host = "a.test";
    public const string Secret = "acme-cert.a.test";

    private readonly CancellationTokenSource _stop = new();
    private readonly List<CertificateLoop> _loops = [];
    private readonly Task _mirroring;
    private CancellationTokenSource _crash = new();
    private LoopbackServer _server = null!;

    public CertificateBench()
    {
        var mirror = new RegistryMirror(Keys, Paths, TimeProvider.System, NullLogger.Instance);
        Registry = new(Keys, Paths, mirror);
        Ca = new(Time);
        _mirroring = mirror.RunAsync(_stop.Token);
    }

    public SteppedTime Time { get; } = new();

    public FakeKeys Keys { get; } = new();

    public RegistryKeys Paths { get; } = new("/fleet/");

    public EtcdRegistry Registry { get; }

    public FakeCa Ca { get; }

    public DateTimeOffset Now => Time.GetUtcNow();

    public CertificateRecord Record => Registry.Snapshot.Certificates.GetValueOrDefault(Host, CertificateRecord.None);

    public async Task StartAsync(string routes = $"https://{Host}")
    {
        _server = await LoopbackServer.StartAsync(Ca.AnswerAsync);
        Assert.True(await Registry.WaitUntilLiveAsync(Eventually.Timeout, _stop.Token));
        string unit = $"[X-Fleet]\nPort=auto\nRoute={routes}\n";
        await Registry.CreateJobAsync("web.service", new(UnitText.HashOf(unit), unit), TargetState.Launched, _stop.Token);
        await AddIngressAsync("m2");
    }

    /// <summary>The machine with the lowest ID orders the certificates.</summary>
    public async Task AddIngressAsync(string id, string? email = null, string path = "directory")
    {
        await Registry.RegisterMachineAsync(new() { Id = id, Ingress = new(80, 443, HasAcme: true) }, TimeSpan.FromDays(1), _stop.Token);
        var config = new IngressConfig { IsEnabled = true, AcmeUrl = new(_server.Url, path), AcmeEmail = email };
        _loops.Add(new(config, id, Registry, NewStore(), Time, NullLogger.Instance));
    }

    public CertificateStore NewStore() => new(Registry, Keys, Paths, new(new("the key of this test's secrets")), Time);

    public async Task RestartAsync(string? email = null, string path = "directory")
    {
        await CrashAsync();
        _crash = new();
        await AddIngressAsync("m2", email, path);
    }

    public Task UntilIssuedAsync(int seconds = 60)
    {
        string? earlier = Record.Secret;
        return UntilAsync(() => Record.Secret != earlier, seconds);
    }

    public Task UntilFailedAsync(int seconds = 60) => UntilAsync(() => Record.Error is not null, seconds);

    public async Task UntilAsync(Func<bool> isReached, int seconds = 60)
    {
        for (int second = 0; !isReached(); second++)
        {
            Assert.True(second < seconds, $"not reached with {Record} after {string.Join(' ', Ca.Requests.Select(one => one.Step))}");
            await PassAsync(TimeSpan.FromSeconds(1));
        }
    }

    /// <summary>Moves the clock, and then lets each loop make one pass.</summary>
    public async Task PassAsync(TimeSpan span)
    {
        Time.Advance(span);
        await SettleAsync();
        foreach (var loop in _loops)
        {
            await loop.PassAsync(_crash.Token);
        }

        await SettleAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await CrashAsync();
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _mirroring);
        await _server.DisposeAsync();
        _stop.Dispose();
    }

    private async Task CrashAsync()
    {
        await _crash.CancelAsync();
        await Eventually.IsTrueAsync(() => _loops.TrueForAll(loop => loop.RunningCalls == 0), "a call goes on");
        _loops.Clear();
        _crash.Dispose();
    }

    private async Task SettleAsync()
    {
        await Eventually.IsTrueAsync(() => Time.Awaited.Length == _loops.Sum(loop => loop.RunningCalls), "a call neither waits nor ends");
        Assert.True(await Registry.WaitForIndexAsync((ulong)Keys.History.Length, Eventually.Timeout, _stop.Token));
    }
}
