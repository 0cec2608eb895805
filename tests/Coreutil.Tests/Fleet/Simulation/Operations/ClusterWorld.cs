using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Runs the story of one seed on a <see cref="SimulatedCluster"/>, one step after the other.</summary>
internal abstract class ClusterWorld(SimulatedCluster cluster)
{
    private static readonly TimeSpan _patrolPause = TimeSpan.FromSeconds(2);

    protected SimulatedCluster Cluster { get; } = cluster;

    /// <summary>Runs the simulation. Returns the first violation of each invariant.</summary>
    /// <param name="until">The simulation ends as soon as this invariant is violated.</param>
    public static IReadOnlyList<SimulationFailure> Run(
        Func<SimulatedCluster, ClusterWorld> create, FleetPlan plan, List<string>? trace = null, string? until = null)
    {
        string directory = Path.Combine(Directory.Exists("/dev/shm") ? "/dev/shm" : Path.GetTempPath(), $"fleet-{Guid.NewGuid():N}");
        try
        {
            var thread = new OneThread();
            ClusterWorld? world = null;
            thread.Run(() => world = create(new(plan, directory, trace)));
            world!.Run(thread, until);
            return world.Cluster.Failures;
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    protected abstract Task TellAsync();

    protected virtual void CheckAfterStep()
    {
    }

    /// <summary>Runs the checks that depend on time and not on an event.</summary>
    protected virtual void Patrol()
    {
        foreach (var machine in Cluster.Machines)
        {
            if ((machine.Failure?.ToString() ?? machine.Host.Fault) is { } fault)
            {
                Cluster.Fail("fault", $"{machine.Id}: {fault}");
            }
        }
    }

    private void Run(OneThread thread, string? until)
    {
        var (story, patrol) = (Task.CompletedTask, Task.CompletedTask);
        thread.Run(() => (story, patrol) = (TellAsync(), PatrolAsync(until)));
        var never = Cluster.Time.GetUtcNow().AddDays(1);
        void Step() => Cluster.Time.TryRingNext(never);
        for (var step = Step; !story.IsCompleted && !patrol.IsCompleted && thread.Stray is null;)
        {
            thread.Run(step);
            CheckAfterStep();
        }

        if (thread.Stray is { } stray)
        {
            Cluster.Fail("replay", stray);
            return;
        }

        Task.WhenAny(story, patrol).Unwrap().GetAwaiter().GetResult();
    }

    private async Task PatrolAsync(string? until)
    {
        while (Cluster.Failures.All(failure => failure.Invariant != until))
        {
            await Cluster.PauseAsync(_patrolPause);
            Patrol();
        }
    }
}
