using System.Collections.Immutable;

namespace Coreutil.Tests.Raft.Simulation;

internal enum FaultKind
{
    Crash,
    CrashAll,

    /// <summary>The process ends and restarts soon. The page cache survives.</summary>
    Kill,
    Isolate,
    Deafen,
    Silence,
    Split,
    Heal,
    Pause,
    Skew,
    SlowDisk,
    TransferLeadership,
    AddVoter,
    AddLearner,
    RemoveMember,
    LyingCrash,

    /// <summary>The next member that becomes the leader crashes soon after.</summary>
    FellNextLeader,

    /// <summary>The next member that installs a snapshot crashes during it.</summary>
    FellNextInstaller,

    /// <summary>A new learner crashes several times while it catches up.</summary>
    AddShakyLearner,

    /// <summary>The member refuses snapshots for a while.</summary>
    FillDisk,

    /// <summary>Copies all disks.</summary>
    TakeImages,

    /// <summary>A majority crashes and starts from the copies. The others crash too if the amount is even.</summary>
    RestoreMajority,
}

/// <summary>A single fault. Member -1 stands for the leader at that time.</summary>
/// <param name="Amount">The duration, the degree or the affected members, depending on the kind.</param>
internal sealed record Fault(int AtTick, FaultKind Kind, int Member, int Amount)
{
    public override string ToString() => $"tick {AtTick}: {Kind} {(Member < 0 ? "the leader" : $"member {Member}")} ({Amount})";
}

/// <summary>All parameters of a simulation. The same plan always gives the same result. The shrinker creates smaller plans from a failing one.</summary>
internal sealed record SimulationPlan
{
    public const int Ticks = 400;

    public required int Seed { get; init; }

    public required int Members { get; init; }

    public int DropPercent { get; init; }

    public int DuplicatePercent { get; init; }

    /// <summary>The share of messages that are late by some ticks, so that later ones arrive before them.</summary>
    public int LatePercent { get; init; }

    /// <summary>
    /// True if a crash also loses the messages that the member has sent and that have not arrived. This simulates a crash of the machine instead of the
    /// process.
    /// </summary>
    public bool LosesWhatIsOnItsWay { get; init; }

    public int MaximumMessageBytes { get; init; }

    public int MaximumInflightMessages { get; init; }

    public int EntriesKeptBehindSnapshot { get; init; }

    /// <summary>The number of entries between two snapshots. 0 means no snapshots.</summary>
    public int SnapshotEvery { get; init; }

    /// <summary>In hundredths of a tick.</summary>
    public int SyncDelay { get; init; }

    public int Clients { get; init; }

    public int OperationsPerClient { get; init; }

    /// <summary>The longest pause between two operations of a client.</summary>
    public int ThinkTicks { get; init; }

    /// <summary>The time after which a client gives up an operation.</summary>
    public int PatienceTicks { get; init; }

    public int KeysUsed { get; init; }

    public bool UsesRealLog { get; init; }

    public bool HasLyingDisk { get; init; }

    public ImmutableArray<Fault> Faults { get; init; } = [];

    public static SimulationPlan Of(int seed)
    {
        var random = new SeededRandom((ulong)seed);
        bool isLossy = random.Chance(70);
        bool hasMembershipChanges = random.Chance(40);
        bool hasLyingDisk = !hasMembershipChanges && random.Chance(15);
        int members = random.Of(1, 2, 3, 3, 3, 3, 3, 4, 5, 5);
        bool isRestored = !hasMembershipChanges && !hasLyingDisk && members >= 3 && random.Chance(30);
        return new SimulationPlan
        {
            Seed = seed,
            Members = members,
            DropPercent = isLossy ? random.Of(0, 1, 5, 10, 25) : 0,
            DuplicatePercent = isLossy ? random.Of(0, 1, 5, 20) : 0,
            LatePercent = isLossy ? random.Of(0, 2, 10, 30) : 0,
            LosesWhatIsOnItsWay = random.Chance(50),
            MaximumMessageBytes = random.Of(0, 0, 100, 1000, 1 << 20),
            MaximumInflightMessages = random.Of(1, 2, 8, 256),
            EntriesKeptBehindSnapshot = random.Of(0, 2, 20, 1000),
            SnapshotEvery = random.Of(0, 3, 10, 10, 40),
            SyncDelay = random.Of(1, 20, 50, 200),
            Clients = 1 + random.Next(6),
            OperationsPerClient = 5 + random.Next(25),
            ThinkTicks = random.Of(1, 3, 10),
            PatienceTicks = random.Of(4, 12, 40),
            KeysUsed = 1 + random.Next(RegisterMap.Keys),
            UsesRealLog = !hasLyingDisk && !isRestored && random.Chance(6),
            HasLyingDisk = hasLyingDisk,
            Faults =
            [
                .. FaultsOf(random, members, hasMembershipChanges, hasLyingDisk).Concat(isRestored ? RestoreOf(random) : [])
                    .OrderBy(fault => fault.AtTick),
            ],
        };
    }

    public override string ToString() =>
        $"seed {Seed}: {Members} members, drop {DropPercent} %, duplicate {DuplicatePercent} %, late {LatePercent} %{(LosesWhatIsOnItsWay ? ", crash loses what is on its way" : "")}, message {MaximumMessageBytes} bytes, "
        + $"window {MaximumInflightMessages}, kept {EntriesKeptBehindSnapshot}, snapshot every {SnapshotEvery}, sync {SyncDelay}, "
        + $"{Clients} clients x {OperationsPerClient} operations on {KeysUsed} keys, think {ThinkTicks}, patience {PatienceTicks}{(UsesRealLog ? ", real log" : "")}{(HasLyingDisk ? ", lying disk" : "")}"
        + string.Concat(Faults.Select(fault => $"\n  {fault}"));

    private static Fault[] RestoreOf(SeededRandom random)
    {
        int taken = 25 + random.Next(60);
        return
        [
            new(taken, FaultKind.TakeImages, 0, 0),
            new(taken + 1 + random.Next(100), FaultKind.RestoreMajority, random.Next(5), 1 + random.Next(150)),
        ];
    }

    /// <summary>
    /// Some simulations are storms: each leader fails as soon as it is elected. The logs diverge and must be repaired (Raft figures 7 and 8).
    /// </summary>
    private static IEnumerable<Fault> FaultsOf(SeededRandom random, int members, bool hasMembershipChanges, bool hasLyingDisk)
    {
        bool isStorm = random.Chance(35);
        int count = isStorm ? 20 + random.Next(50) : random.Next(16);
        for (int fault = 0; fault < count; fault++)
        {
            yield return Make(isStorm
                ? random.Of(
                    FaultKind.Crash, FaultKind.Kill, FaultKind.CrashAll, FaultKind.Isolate, FaultKind.Isolate, FaultKind.Silence, FaultKind.Split, FaultKind.Heal, FaultKind.Heal, FaultKind.Heal,
                    FaultKind.FellNextLeader, FaultKind.FellNextLeader, FaultKind.FellNextLeader, FaultKind.FellNextInstaller)
                : random.Of(
                    FaultKind.Crash, FaultKind.Crash, FaultKind.Crash, FaultKind.Kill, FaultKind.Kill, FaultKind.CrashAll, FaultKind.Isolate, FaultKind.Isolate, FaultKind.Deafen, FaultKind.Silence,
                    FaultKind.Split, FaultKind.Heal, FaultKind.Heal, FaultKind.Pause, FaultKind.Skew, FaultKind.SlowDisk, FaultKind.TransferLeadership,
                    FaultKind.FellNextInstaller));
        }

        for (int change = hasMembershipChanges ? 1 + random.Next(8) : 0; change > 0; change--)
        {
            yield return Make(random.Of(FaultKind.AddVoter, FaultKind.AddVoter, FaultKind.AddLearner, FaultKind.RemoveMember, FaultKind.RemoveMember));
        }

        if (hasMembershipChanges && random.Chance(50))
        {
            yield return Make(FaultKind.AddShakyLearner);
        }

        if (random.Chance(30))
        {
            yield return Make(FaultKind.FillDisk);
        }

        for (int lie = hasLyingDisk ? 1 + random.Next(3) : 0; lie > 0; lie--)
        {
            yield return Make(FaultKind.LyingCrash);
        }

        Fault Make(FaultKind kind) =>
            new(random.Next(Ticks), kind, random.Chance(isStorm ? 70 : 40) ? -1 : random.Next(members + 2), 1 + random.Next(isStorm ? 12 : 60));
    }
}
