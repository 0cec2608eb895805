using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>The properties of a simulation, computed from its seed.</summary>
internal sealed record FleetPlan(int Seed, int Machines, int Units, bool HasFence, bool LeavesRunning, TimeSpan Trouble, Mistake Mistake)
{
    /// <summary>The store loses its data once, and the user submits all units again.</summary>
    public bool LosesStore { get; init; }

    /// <summary>The user also deploys, drains and rebalances.</summary>
    public bool HasOperations { get; init; }

    /// <summary>The units with odd numbers count as deployed.</summary>
    public bool HasDeployedUnits { get; init; }

    /// <summary>The load of a unit takes up to 90 seconds, so an agent's orders grow old while it carries them out.</summary>
    public bool HasSlowLoads { get; init; }

    /// <inheritdoc cref="SimulatedHost.StartDelay"/>
    public TimeSpan StartDelay { get; init; }

    /// <summary>Some writes time out. Their answer is late, or they arrive up to 40 seconds later, after their repetition.</summary>
    public bool HasLateWrites { get; init; }

    /// <summary>A machine loses its connection and its role just as a unit starts there. Chance hardly ever hits that moment.</summary>
    public bool CutsAtStarts { get; init; }

    public static FleetPlan Of(int seed, Mistake mistake = Mistake.None)
    {
        var random = new SeededRandom((ulong)seed);
        var (machines, units) = (random.Next(2, 6), random.Next(2, 7));
        return new(seed, machines, units, random.Chance(50), random.Chance(70), TimeSpan.FromMinutes(random.Next(5, 30)), mistake)
        {
            LosesStore = random.Chance(25),
            HasDeployedUnits = seed % 5 != 0,
            HasSlowLoads = seed % 3 == 1,
            StartDelay = TimeSpan.FromSeconds(seed % 7 == 5 ? 4 : 0),
            HasLateWrites = seed % 2 == 0,
        };
    }
}
