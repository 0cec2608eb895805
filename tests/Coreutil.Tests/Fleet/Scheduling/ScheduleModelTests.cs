using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Scheduling;

// The engine updates its counts while it decides. The test applies each decision to the cluster, and checks the next one against new counts.
public sealed class ScheduleModelTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Each_decision_is_correct_for_the_cluster_after_the_previous_ones(ulong seed)
    {
        var random = new SeededRandom(seed);
        for (int round = 0; round < 400; round++)
        {
            var cluster = AnyCluster(random);
            for (int pass = 1; ; pass++)
            {
                Assert.True(pass < 12, $"round {round}: the engine does not stop deciding");
                var decisions = Schedule.Decide(cluster);
                cluster = Follow(cluster, decisions);
                if (decisions.All(decision => decision is Decision.Wait))
                {
                    break;
                }
            }
        }
    }

    private static ClusterState Follow(ClusterState cluster, ImmutableArray<Decision> decisions)
    {
        bool isLast = decisions.All(decision => decision is Decision.Wait);
        foreach (var decision in decisions)
        {
            var job = cluster.Jobs[decision.UnitName];
            string[] fitting = [.. cluster.Machines.Values
                .Where(machine => Placement.FindObstacle(job, machine, cluster.UnitsOn(machine)) is null)
                .OrderBy(machine => cluster.UnitsOn(machine).Length).ThenBy(machine => machine.Id, StringComparer.Ordinal)
                .Select(machine => machine.Id)];
            switch (decision)
            {
                case Decision.Schedule placed:
                    Assert.Equal((null, fitting.FirstOrDefault()), (job.TargetMachine, placed.MachineId));
                    Assert.NotEqual(TargetState.Inactive, job.TargetState);
                    break;
                case Decision.Unschedule removed:
                    Assert.Equal(job.TargetMachine, removed.MachineId);
                    Assert.True(job.TargetState == TargetState.Inactive || !cluster.Late.Contains(removed.MachineId), "the machine may come back");
                    break;
                default:
                    Assert.Null(job.TargetMachine);

                    // A global unit that leaves may free its place only now. The next pass takes this into account.
                    Assert.True(!isLast || fitting.Length == 0 || cluster.Jobs.Values.Any(other => other.TargetMachine is not null && Placement.IsCircular(job, other)), $"{job.Name} waits and fits");
                    break;
            }

            cluster = cluster.With([decision]);
        }

        // Each wanted unit that is not global has a machine, was just removed from one, or waits with a reason.
        var waiting = decisions.Where(decision => decision is not Decision.Schedule).Select(decision => decision.UnitName).ToHashSet();
        Assert.All(
            cluster.Jobs.Values.Where(job => !job.IsGlobal),
            job => Assert.Equal(job.TargetState == TargetState.Inactive || waiting.Contains(job.Name), job.TargetMachine is null));
        return cluster;
    }

    private static ClusterState AnyCluster(SeededRandom random)
    {
        string[] machines = [.. Enumerable.Range(1, 1 + random.Next(4)).Select(number => $"m{number}")];
        var jobs = Enumerable.Range(0, 1 + random.Next(7)).Select(number => (char)('a' + number)).Select(letter =>
        {
            string name = $"{letter}.service";
            string[] demands = [.. Enumerable.Range(0, random.Next(3)).Select(_ => AnyDemand(random))];
            bool isPossible = Fleets.Demands(name, demands).FindContradiction() is null;
            bool isGlobal = isPossible && demands.Contains("Global=true");
            return Fleets.Job(
                name,
                isGlobal || random.Chance(50) ? null : $"m{1 + random.Next(5)}",
                random.Of(TargetState.Inactive, TargetState.Loaded, TargetState.Launched, TargetState.Launched),
                isPossible ? demands : [],
                (ulong)random.Next(4));
        });
        return Fleets.ClusterOf([.. machines.Select(id => Fleets.Machine(id, $"disk={random.Of("ssd", "hdd")}"))], [.. jobs]) with
        {
            Late = random.Chance(30) ? ["m5"] : [],
        };
    }

    private static string AnyDemand(SeededRandom random)
    {
        string other = $"{(char)('a' + random.Next(7))}.service";
        return random.Of($"MachineOf={other}", $"Conflicts={other}", $"Replaces={other}", "MachineMetadata=disk=ssd", "Global=true", "MachineID=m1", "Conflicts=*");
    }
}
