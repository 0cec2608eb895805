using System.Collections.Immutable;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Tests.Fleet;

/// <summary>Repeats each pass of a planner over the whole cluster, and throws if the results differ.</summary>
internal sealed class FullPass : IPassWitness
{
    public static AssignmentPlan Assign(RegistrySnapshot snapshot, ClusterState after) =>
        AssignmentPlan.Of(new(snapshot), after, new(after), snapshot.Machines.Keys.Union(snapshot.Assignments.Keys));

    public void OnDecided(ClusterState state, int most, ImmutableArray<Decision> decisions)
    {
        var all = Schedule.Decide(state);
        Assert.Equal(all.Count(decision => decision is not Decision.Wait) < most ? all : all.Take(most), decisions);
    }

    public void OnAssigned(RegistrySnapshot snapshot, ClusterState after, AssignmentPlan plan) =>
        Assert.Equal(LinesOf(Assign(snapshot, after)), LinesOf(plan));

    private static string[] LinesOf(AssignmentPlan plan) =>
        [.. plan.Written.Select(pair => $"{pair.Key} {RegistryJson.WriteAssignment(pair.Value)}"), .. plan.Removed];
}
