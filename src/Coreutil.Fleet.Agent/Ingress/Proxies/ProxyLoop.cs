using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Follows the registry for one proxy. No failure here touches a unit: it is logged once, and tried again.</summary>
internal abstract partial class ProxyLoop(ProxyProcess process, RoutingView view, ILogger log)
{
    private (RegistrySnapshot? Snapshot, bool IsRecovering, object? Demand) _source;
    private Instance[] _declining = [];

    /// <summary>Why the proxy does not run or lacks its table, or null.</summary>
    public string? Error { get; private set; } = IngressState.Starting;

    /// <summary>Called when <see cref="Error"/> has changed, or anything else that the machine publishes.</summary>
    public Action? OnChanged { get; init; }

    protected ProxyProcess Process => process;

    protected RoutingView View => view;

    /// <summary>Null until the registry has been read.</summary>
    protected ProxyTable? Table { get; private set; }

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; await view.WaitAsync(cancel))
        {
            await TryPassAsync(cancel);
        }
    }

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
    protected async Task<ProxyStatus?> KeepAsync(
        RegistrySnapshot? snapshot, object demand, Func<RoutingTable, ProxyTable> build, CancellationToken cancel)
    {
        bool isSame = ReferenceEquals(snapshot, _source.Snapshot) && view.IsRecovering == _source.IsRecovering
            && demand.Equals(_source.Demand);
        bool hasNewSource = snapshot is not null && !isSame;
        _source = hasNewSource ? (snapshot, view.IsRecovering, demand) : _source;
        var declining = view.ListDeclining();
        if (_source.Snapshot is { } last && (hasNewSource || !declining.SequenceEqual(_declining)))
        {
            _declining = declining;
            Table = build(new(last, _source.IsRecovering) { Declining = declining });
        }

        var status = await process.KeepAsync(Table, cancel);
        return demand.Equals(_source.Demand) ? status : null;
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
