using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>What one ingress has learnt by asking another one.</summary>
/// <param name="IsSilent">It does not answer at the address that its machine has in the cluster.</param>
/// <param name="IsReady">It has said at any of its addresses that it is ready, and that its machine has the registry.</param>
public sealed record IngressAnswer(MachineState Machine, bool IsSilent, bool IsReady);

/// <summary>
/// Decides whether an ingress asks its load balancer to choose another one.
/// <para>
/// A balancer without a ready ingress may drop all visitors. So an ingress gives way only to one that has just answered, and that serves
/// more. Otherwise it stays ready as long as it serves anything, so neither a loss of the quorum nor the loss of all other machines takes
/// a working site down.
/// </para>
/// </summary>
/// <param name="table">It has the endpoints that this machine cannot reach.</param>
public sealed class IngressReadiness(RoutingTable table, string machineId)
{
    public const string CutOff = "This machine is cut off from its cluster.";
    public const string Outdone = "Another ingress reaches instances that this one cannot reach.";

    /// <summary>The ingresses that could take the visitors.</summary>
    public IEnumerable<MachineState> Others => table.Snapshot.Machines.Values
        .Where(machine => machine.Id != machineId && machine.Ingress is { Error: null });

    /// <summary>True if a route has instances, but none that works and that this ingress reaches.</summary>
    public bool FailsRoute => OwnFailures.Count > 0;

    // For each route with instances: the endpoints of those that have all they need.
    private Dictionary<string, string[]> Working => field ??= (
        from routed in table.Routes
        let candidates = table.FindCandidates(routed.Units).ToArray()
        where candidates.Length > 0
        let endpoints = candidates.Where(one => !table.LacksService(one.State)).Select(one => one.Endpoint)
        select KeyValuePair.Create(routed.Route.Address, endpoints.ToArray())).ToDictionary();

    private HashSet<string> OwnFailures => field ??= FindFailures(table.Unreachable);

    /// <summary>Returns null if the ingress is ready.</summary>
    /// <param name="hasRegistry">False: the table is the last one that this machine has seen.</param>
    public string? FindObstacle(bool hasRegistry, IReadOnlyList<IngressAnswer> answers)
    {
        if (hasRegistry)
        {
            return answers.Any(answer => answer.IsReady && ServesMore(answer.Machine)) ? Outdone : null;
        }

        // After a mere loss of the quorum, the other machines still answer.
        var silent = answers.Where(answer => answer.IsSilent).ToList();
        bool isClusterElsewhere = silent.Exists(answer => answer.IsReady);
        bool servesNothing = FailsRoute && OwnFailures.Count == Working.Count;
        return isClusterElsewhere || (silent.Count > 0 && servesNothing) ? CutOff : null;
    }

    /// <summary>The comparison is strict, so of any number of ingresses at least one has no better one, and stays ready.</summary>
    private bool ServesMore(MachineState other) => FindFailures(other.Ingress?.Report?.Unreachable ?? []).IsProperSubsetOf(OwnFailures);

    private HashSet<string> FindFailures(string[] unreachable) =>
        [.. Working.Where(route => route.Value.All(unreachable.Contains)).Select(route => route.Key)];
}
