using Coreutil.Core.Net;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>The two proxies of a machine. They are separate processes, so trouble from the internet cuts no database connection.</summary>
public sealed class MachineProxies
{
    private readonly IngressConfig _config;
    private readonly IngressLoop _ingress;
    private readonly ConnectLoop _connect;

    /// <param name="onChanged">Called when <see cref="IngressState"/> or <see cref="UnreachableServices"/> has changed.</param>
    public MachineProxies(
        FleetConfig config, string machineId, IUnitManager manager, ISecretSource secrets, Func<RoutingView> newView, Action onChanged,
        TimeProvider time, ILogger log)
    {
        _config = config.Ingress;
        string ports = $"--ports {_config.Ports.Http} {_config.Ports.Https}";
        _connect = new(NewProcess("connect", ""), newView(), time, log) { MachineId = machineId, OnChanged = onChanged };
        _ingress = new(_config, NewProcess(ProxyProcess.IngressRole, ports), newView(), secrets, time, log)
        {
            MachineId = machineId,
            OnChanged = onChanged,
            ListUnreachableServices = () => _connect.Unreachable,
        };

        ProxyProcess NewProcess(string role, string arguments) => new(role, arguments, config.StateDirectory, manager, time);
    }

    public ILocalPorts Ports => _connect;

    public RouteTraffic Traffic => _ingress.Traffic;

    /// <inheritdoc cref="MachineVitals.UnreachableEndpoints"/>
    public string[] UnreachableServices => _connect.Unreachable;

    public LoopProgress IngressProgress => _ingress.Progress;

    public LoopProgress IngressCheckProgress => _ingress.CheckProgress;

    public LoopProgress ConnectProgress => _connect.Progress;

    public LoopProgress ConnectCheckProgress => _connect.CheckProgress;

    public IngressState? IngressState => _config.IsEnabled
        ? new(_config.Ports.Http, _config.Ports.Https, _config.AcmeDirectory is not null, _ingress.Error)
        {
            Report = _ingress.Report,
            Options = _config.FormatOptions(),
            Addresses = [.. LocalAddress.All().Take(IngressClient.MostAddresses).Select(address => $"{address}")],
        }
        : null;

    public Task[] Run(CancellationToken cancel) => [_ingress.RunAsync(cancel), _ingress.CountAsync(cancel), _connect.RunAsync(cancel)];

    public Task StopAsync(CancellationToken cancel) => Task.WhenAll(_ingress.StopAsync(cancel), _connect.StopAsync(cancel));

    /// <inheritdoc cref="IngressLoop.ReadMetricsAsync"/>
    public Task<string?> ReadMetricsAsync() => _ingress.ReadMetricsAsync();
}
