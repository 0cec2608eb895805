using System.Net;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;
using Listeners = System.Collections.Immutable.ImmutableDictionary<string, Coreutil.Fleet.Jobs.Routes.Connection>;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>
/// Runs the proxy of <c>Connect=</c> while a unit of this machine needs it. It tries an instance again only after a suspicion, because
/// MySQL, for one, blocks a host that keeps making bare connections.
/// </summary>
internal sealed class ConnectLoop(ProxyProcess process, RoutingView view, TimeProvider time, ILogger log)
    : ProxyLoop(process, view, new(patrol: null, time), new(time), log), ILocalPorts
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);
    private readonly Lock _lock = new();
    private TaskCompletionSource _changed = Waiting.NewSignal();
    private bool _isComplete;

    // It is replaced as a whole, and only when it changes.
    private Listeners _wanted = [];
    private volatile Served? _served;
    private IPAddress[] _addresses = [];

    /// <inheritdoc cref="MachineVitals.UnreachableEndpoints"/>
    public string[] Unreachable { get; private set; } = [];

    /// <summary>Returns why the address cannot be added to lo, or null.</summary>
    public Func<IPAddress, string?> AddAddress { get; init; } = LoopbackAddresses.Add;

    public Action<IPAddress> RemoveAddress { get; init; } = LoopbackAddresses.Remove;

    public async Task OpenAsync(Connection connection, CancellationToken cancel)
    {
        var (service, listener) = (connection.Service, connection.Listener);
        for (; ; await Task.Delay(_poll, time, cancel))
        {
            var present = Change(wanted => wanted.ContainsKey(listener) ? wanted : wanted.Add(listener, connection))[listener];
            if (present.Service != service)
            {
                throw Refuse($"the port leads to {present.Service} on this machine");
            }

            var status = _served is { } served && served.Ports.GetValueOrDefault(listener)?.Service == service ? served.Status : null;
            if ((status is null ? Error : status.PortErrors.GetValueOrDefault(listener)) is { } error and not IngressState.Starting)
            {
                throw Refuse(error);
            }

            if (status is not null)
            {
                return;
            }
        }

        IOException Refuse(string reason) => new($"Connect={connection} cannot listen on {listener}: {reason}");
    }

    public void Keep(IEnumerable<Connection> needed) => Change(wanted =>
    {
        _isComplete = true;
        var ports = needed.DistinctBy(one => one.Listener).ToDictionary(one => one.Listener);
        return wanted.RemoveRange(wanted.Keys.Except(ports.Keys)).SetItems(ports);
    });

    protected override async Task PassAsync(CancellationToken cancel)
    {
        Listeners? wanted;
        Task changed;
        lock (_lock)
        {
            _changed = Waiting.NewSignal();
            (wanted, changed) = (_isComplete ? _wanted : null, _changed.Task);
        }

        var refusals = KeepAddresses([.. wanted?.Values.Where(one => one.Address is not null) ?? []]);
        if (wanted is { IsEmpty: false })
        {
            var status = await KeepAsync(View.Read(), wanted, table => ListServices(wanted, table), table => Build(wanted, table), cancel);
            Report(Probes.Unreachable);
            refusals.ForEach(refusal => status?.PortErrors[refusal.Listener] = refusal.Reason);
            _served = status is null ? null : new(wanted, status);
            return;
        }

        _served = null;
        Report([]);
        await (wanted is null ? Task.CompletedTask : StopAsync(cancel));
        await changed.WaitAsync(cancel);
    }

    private static IEnumerable<Job[]> ListServices(Listeners ports, RoutingTable table) =>
        ports.Values.Select(one => one.Service).Distinct().Select(table.UnitsOf);

    private static ProxyTable Build(Listeners ports, RoutingTable table) =>
        new(Routes: [], [.. ports.Values.Select(one => PortOf(one, table))]) { Frozen = [.. table.FindDemoted()] };

    private static ProxyPort PortOf(Connection connection, RoutingTable table)
    {
        var units = table.UnitsOf(connection.Service);
        return new(connection.Port, table.EndpointsOf(units), connection.Address) { IsDraining = table.IsDraining(units) };
    }

    private void Report(string[] unreachable)
    {
        if (!unreachable.SequenceEqual(Unreachable))
        {
            Unreachable = unreachable;
            OnChanged?.Invoke();
        }
    }

    /// <summary>The proxy lacks the right to this. Each pass adds them, because a restart of the network removes them.</summary>
    private List<(string Listener, string Reason)> KeepAddresses(Connection[] ofContainers)
    {
        var earlier = _addresses;
        _addresses = [.. ofContainers.Select(one => IPAddress.Parse(one.Address!))];
        Array.ForEach([.. earlier.Except(_addresses)], RemoveAddress);
        return
        [
            .. from pair in ofContainers.Zip(_addresses)
               let reason = AddAddress(pair.Second)
               where reason is not null
               select (pair.First.Listener, $"fleetd cannot add this address to lo, which needs root: {reason}"),
        ];
    }

    private Listeners Change(Func<Listeners, Listeners> change)
    {
        lock (_lock)
        {
            _wanted = change(_wanted);
            _changed.TrySetResult();
            return _wanted;
        }
    }

    private sealed record Served(Listeners Ports, ProxyStatus Status);
}
