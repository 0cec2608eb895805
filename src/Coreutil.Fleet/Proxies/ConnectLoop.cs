using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Routing;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Proxies;

/// <summary>Runs the proxy of <c>Connect=</c> while a unit of this machine needs it.</summary>
internal sealed class ConnectLoop(ProxyProcess process, RoutingView view, TimeProvider time, ILogger log)
    : ProxyLoop(process, view, log), ILocalPorts
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);
    private readonly Lock _lock = new();
    private TaskCompletionSource _changed = Waiting.NewSignal();
    private bool _isComplete;

    // The service of each port. It is replaced as a whole, and only when it changes.
    private ImmutableDictionary<int, string> _wanted = [];
    private volatile Served? _served;

    public async Task OpenAsync(Connection connection, CancellationToken cancel)
    {
        var (service, port) = connection;
        for (; ; await Task.Delay(_poll, time, cancel))
        {
            if (Change(wanted => wanted.ContainsKey(port) ? wanted : wanted.Add(port, service))[port] is var other && other != service)
            {
                throw Refuse($"the port leads to {other} on this machine");
            }

            var status = _served is { } served && served.Ports.GetValueOrDefault(port) == service ? served.Status : null;
            if ((status is null ? Error : status.PortErrors.GetValueOrDefault(port)) is { } error and not IngressState.Starting)
            {
                throw Refuse(error);
            }

            if (status is not null)
            {
                return;
            }
        }

        IOException Refuse(string reason) => new($"Connect={connection} cannot listen on localhost:{port}: {reason}");
    }

    public void Keep(IEnumerable<Connection> needed) => Change(wanted =>
    {
        _isComplete = true;
        var ports = needed.DistinctBy(one => one.Port).ToDictionary(one => one.Port, one => one.Service);
        return wanted.RemoveRange(wanted.Keys.Except(ports.Keys)).SetItems(ports);
    });

    protected override async Task PassAsync(CancellationToken cancel)
    {
        ImmutableDictionary<int, string>? wanted;
        Task changed;
        lock (_lock)
        {
            _changed = Waiting.NewSignal();
            (wanted, changed) = (_isComplete ? _wanted : null, _changed.Task);
        }

        if (wanted is { IsEmpty: false })
        {
            var status = await KeepAsync(View.Read(), wanted, table => Build(wanted, table), cancel);
            _served = status is null ? null : new(wanted, status);
            return;
        }

        _served = null;
        await (wanted is null ? Task.CompletedTask : StopAsync(cancel));
        await changed.WaitAsync(cancel);
    }

    private static ProxyTable Build(ImmutableDictionary<int, string> ports, RoutingTable table) =>
        new(Routes: [], [.. ports.Select(port => new ProxyPort(port.Key, table.EndpointsOf(port.Value)))]);

    private ImmutableDictionary<int, string> Change(Func<ImmutableDictionary<int, string>, ImmutableDictionary<int, string>> change)
    {
        lock (_lock)
        {
            _wanted = change(_wanted);
            _changed.TrySetResult();
            return _wanted;
        }
    }

    private sealed record Served(ImmutableDictionary<int, string> Ports, ProxyStatus Status);
}
