using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Fleet.Routing;

/// <summary>A machine with a registry in memory, a <see cref="FakeProxy"/>, and one open port for its instances.</summary>
internal sealed class RoutingBench : IAsyncDisposable
{
    private const string ClusterKey = "the key of this test's secrets";
    private readonly TcpListener _instance = new(IPAddress.Loopback, 0);

    public RoutingBench(string role)
    {
        _instance.Start();
        Proxy = new(role, Machine.Manager, Machine.Time);
        View = new(Machine.Mirror, Machine.Watch, Machine.Known, FakeMachine.Ttl, Machine.Time) { ListDeclining = () => Declining };
    }

    public FakeMachine Machine { get; } = new();

    public FakeProxy Proxy { get; }

    public RoutingView View { get; }

    public Instance[] Declining { get; set; } = [];

    public string Endpoint => $"{_instance.LocalEndpoint}";

    public StoredSecrets Secrets => new(new(new(ClusterKey)), Machine.Registry);

    public async Task StartAsync()
    {
        Machine.Run(Machine.Mirror.RunAsync);
        Machine.Run(Machine.Watch.RunAsync);
        await Machine.Registry.RegisterMachineAsync(Fleets.Machine(FakeMachine.Id), TimeSpan.FromDays(1), Cancel);
        await Machine.Mirror.WaitUntilLiveAsync(Eventually.Timeout, Cancel).Soon();
        await Eventually.IsTrueAsync(() => Machine.Watch.IsLive, "the watch does not begin");
        await Proxy.StartUnitAsync();
        Proxy.Listen();
    }

    /// <summary>Adds a healthy instance, and returns its state.</summary>
    public async Task<PublishedState> AddAsync(string name, string settings = "", string machine = FakeMachine.Id)
    {
        string text = $"[X-Fleet]\nPort=auto\n{settings}\n";
        string hash = UnitText.HashOf(text);
        var state = new PublishedState($"{name}.service", machine, new("loaded", "active", "running"), hash) { Endpoint = Endpoint };
        await Machine.Registry.CreateJobAsync(state.UnitName, new(hash, text), TargetState.Launched, Cancel);
        await Machine.Registry.ScheduleAsync(state.UnitName, machine, Cancel);
        await PublishAsync(state);
        return state;
    }

    public Task PublishAsync(PublishedState state) =>
        Machine.Registry.PublishStateAsync(state, FakeMachine.Ttl, RegistryLayout.Native, Cancel);

    public CertificateStore StoreWith(string key = ClusterKey) =>
        new(Machine.Registry, Machine.Keys, Machine.Layout, new(new(key)), Machine.Time);

    /// <summary>Lets the loop make one pass, when the mirror has all writes.</summary>
    public async Task PassAsync(ProxyLoop loop)
    {
        await Machine.Mirror.WaitForIndexAsync((ulong)Machine.Keys.History.Length, Eventually.Timeout, Cancel).Soon();
        await loop.TryPassAsync(Cancel).Soon();
    }

    /// <summary>Loads and starts the proxy of an earlier fleetd.</summary>
    public async Task StartPredecessorAsync(string name, string text)
    {
        await Machine.Manager.LoadAsync(name, text, Cancel);
        await Machine.Manager.StartAsync(name, Cancel);
    }

    public async ValueTask DisposeAsync()
    {
        await Machine.DisposeAsync();
        await Proxy.DisposeAsync();
        _instance.Dispose();
    }
}
