using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Follows <see cref="IngressReadiness"/> over time, and asks other ingresses only in a doubt. Not thread-safe.</summary>
internal sealed class ReadinessWatch(Func<MachineState, CancellationToken, Task<IngressAnswer>> ask, TimeProvider time)
{
    /// <summary>Enough to find a better ingress, and few enough that a loss of the quorum causes no flood in a large cluster.</summary>
    private const int MostAsked = 8;

    /// <summary>A move of the address breaks connections. In this time the others learn whether a dead instance fails them too.</summary>
    private static readonly TimeSpan _confirmation = TimeSpan.FromSeconds(8);

    private Task<IngressAnswer[]>? _asking;
    private IngressAnswer[] _answers = [];
    private long? _foundAt;

    /// <summary>Returns why the ingress is not ready, or null. It waits for no answer.</summary>
    public string? Follow(IngressReadiness readiness, bool hasRegistry, CancellationToken cancel)
    {
        if (hasRegistry && !readiness.FailsRoute)
        {
            (_asking, _answers, _foundAt) = (null, [], null);
            return null;
        }

        if (_asking is { IsCompletedSuccessfully: true })
        {
            (_answers, _asking) = (_asking.Result, null);
        }

        var others = readiness.Others.Take(MostAsked).ToDictionary(machine => machine.Id);
        _asking ??= Task.WhenAll(others.Values.Select(machine => ask(machine, cancel)));

        // The answers are older than the registry, which has the latest report of each machine.
        var known = _answers.Where(answer => others.ContainsKey(answer.Machine.Id));
        string? obstacle = readiness.FindObstacle(hasRegistry, [.. known.Select(one => one with { Machine = others[one.Machine.Id] })]);
        if (obstacle is null)
        {
            _foundAt = null;
            return null;
        }

        _foundAt ??= time.GetTimestamp();
        return time.GetElapsedTime(_foundAt.Value) >= _confirmation ? obstacle : null;
    }
}
