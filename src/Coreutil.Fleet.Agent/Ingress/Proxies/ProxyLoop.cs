using Coreutil.Core.Tasks;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Follows the registry for one proxy. No failure here touches a unit: it is logged once, and tried again.</summary>
internal abstract partial class ProxyLoop(ProxyProcess process, RoutingView view, EndpointProbes probes, HttpChecks checks, ILogger log)
{
    private readonly DirectChecks _direct = new(checks);
    private (RegistrySnapshot? Snapshot, bool IsRecovering, object? Demand) _source;
    private Job[][] _services = [];
    private string[] _endpoints = [];
    private LocalSight? _sight;
    private bool _hadStore;

    public string MachineId { get; init; } = "";

    public LoopProgress Progress { get; } = new();

    public LoopProgress CheckProgress => checks.Progress;

    /// <inheritdoc cref="MachineVitals.UnreachableEndpoints"/>
    public Func<string[]> ListUnreachableServices { get; init; } = () => [];

    /// <summary>Why the proxy does not run or lacks its table, or null.</summary>
    public string? Error { get; private set; } = IngressState.Starting;

    /// <summary>Called when <see cref="Error"/> has changed, or anything else that the machine publishes.</summary>
    public Action? OnChanged { get; init; }

    protected ProxyProcess Process => process;

    protected RoutingView View => view;

    protected EndpointProbes Probes => probes;

    /// <summary>Null until the registry has been read.</summary>
    protected ProxyTable? Table { get; private set; }

    public Task RunAsync(CancellationToken cancel) => Waiting.UntilFirstEndAsync([FollowAsync, checks.RunAsync], cancel);

    /// <summary>Makes one pass, and leaves its failure in <see cref="Error"/>.</summary>
    public async Task TryPassAsync(CancellationToken cancel)
    {
        try
        {
            await PassAsync(cancel);
            Tell(process.Error);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            Tell(failure.Message);
        }
    }

    /// <summary>Ends the proxy, after the loop has ended.</summary>
    public Task StopAsync(CancellationToken cancel) => process.StopAsync(cancel);

    protected abstract Task PassAsync(CancellationToken cancel);

    /// <summary>Keeps the proxy running with the last table. Returns its status if that table is the one for this demand.</summary>
    /// <param name="demand">All that the table depends on beside the registry.</param>
    /// <param name="listServices">Returns the units behind each route or port.</param>
    protected async Task<ProxyStatus?> KeepAsync(
        RegistrySnapshot? snapshot, object demand, Func<RoutingTable, IEnumerable<Job[]>> listServices,
        Func<RoutingTable, ProxyTable> build, CancellationToken cancel)
    {
        using var pass = Progress.BeginPass();
        bool isSame = ReferenceEquals(snapshot, _source.Snapshot) && view.IsRecovering == _source.IsRecovering
            && demand.Equals(_source.Demand);
        if (snapshot is not null && !isSame)
        {
            _source = (snapshot, view.IsRecovering, demand);
            _services = [.. listServices(new(snapshot, view.IsRecovering))];
            _direct.Follow(snapshot, _services.SelectMany(units => units));
            _sight = null;
        }

        if (_source.Snapshot is { } last && Look() is var sight && !sight.IsSame(_sight))
        {
            _sight = sight;
            var table = sight.ApplyTo(last, MachineId, _source.IsRecovering);
            _endpoints = [.. _services.SelectMany(table.FindCandidates).Select(one => one.Endpoint)];
            Table = build(table);
        }

        Table = Table is null ? null : Finish(Table, cancel);
        var status = await process.KeepAsync(Table, cancel);
        await probes.UpdateAsync(_endpoints, ListSuspects(status), cancel);
        return demand.Equals(_source.Demand) ? status : null;
    }

    /// <summary>Adds what changes with time alone. It returns the same object if nothing has changed.</summary>
    protected virtual ProxyTable Finish(ProxyTable table, CancellationToken cancel) => table;

    /// <summary>Returns the endpoints that other machines cannot reach.</summary>
    protected virtual IEnumerable<string> ListSuspectsOfOthers(RegistrySnapshot snapshot) => [];

    private LocalSight Look() =>
        new(view.ListDeclining(), _direct.Correct(probes.Unreachable), probes.Unreachable, ListUnreachableServices());

    /// <summary>The loss of the store may be the first sign of a broken network, so all endpoints are tried then.</summary>
    private string[] ListSuspects(ProxyStatus? status)
    {
        bool hasLostStore = _hadStore && !view.HasStore;
        _hadStore = view.HasStore;
        if (hasLostStore)
        {
            return _endpoints;
        }

        return [.. status?.Unreachable ?? [], .. ListSuspectsOfOthers(_source.Snapshot ?? RegistrySnapshot.Empty)];
    }

    private async Task FollowAsync(CancellationToken cancel)
    {
        for (; ; await view.WaitAsync(cancel))
        {
            await TryPassAsync(cancel);
        }
    }

    [LoggerMessage(120, LogLevel.Warning, "A proxy is not up to date: {Reason}")]
    private static partial void LogError(ILogger log, string reason);

    private void Tell(string? error)
    {
        if (error == Error)
        {
            return;
        }

        Error = error;
        OnChanged?.Invoke();
        if (error is not (null or IngressState.Starting))
        {
            LogError(log, error);
        }
    }
}
