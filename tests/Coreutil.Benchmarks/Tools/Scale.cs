namespace Coreutil.Benchmarks.Tools;

/// <summary>The sizes of a run, and the places of its results.</summary>
internal sealed record Scale
{
    public static Scale Full { get; } = new();

    /// <summary>Shows that the benchmarks work. Its figures mean nothing.</summary>
    public static Scale Quick { get; } = new()
    {
        SampleDirectory = "out/bench-quick",
        PageDirectory = "out/bench-quick",
        Rounds = 1,
        MemberSeconds = 1,
        ClusterSeconds = 1,
        IdleSeconds = 1,
        AnnouncedUnits = [3],
        Repeats = 2,
        Watchers = [10, 50],
        Keys = [500, 2_000],
        Overwrites = 5_000,
        PastKeys = 1_000,
        Routes = 10,
        FilterPairs = 2,
        WebSockets = 50,
        UploadMegabytes = 20,
        Templates = [1, 5],
        Services = [2, 20],
        Resources = [2, 20],
        Machines = [2, 4],
        Units = [2, 10],
        DeployedUnits = [2, 20],
        Instances = 5,
        Applications = 1,
        ImageMegabytes = 10,
        ShippedFiles = 300,
        ShippedMegabytes = [2, 20],
        DataMegabytes = [20],
        SettledMegabytes = 20,
        NodeServices = 3,
        NodeIdleSeconds = 1,
    };

    public string SampleDirectory { get; init; } = "out/bench";

    public string PageDirectory { get; init; } = "docs/reference";

    public int Rounds { get; init; } = 3;

    public int MemberSeconds { get; init; } = 5;

    public int ClusterSeconds { get; init; } = 3;

    /// <summary>Machines send their heartbeats in waves every 15 seconds, so this is a multiple of 15.</summary>
    public int IdleSeconds { get; init; } = 30;

    public int[] AnnouncedUnits { get; init; } = [30, 300];

    /// <summary>A round repeats a short action this often, and takes the median.</summary>
    public int Repeats { get; init; } = 7;

    public int[] Watchers { get; init; } = [50, 500, 5_000];

    public int[] Keys { get; init; } = [3_000, 30_000, 300_000];

    public int Overwrites { get; init; } = 1_000_000;

    /// <summary>The keys whose changes make the history for resumed watches and past pages.</summary>
    public int PastKeys { get; init; } = 100_000;

    public int Routes { get; init; } = 1_000;

    public int FilterPairs { get; init; } = 100;

    public int WebSockets { get; init; } = 5_000;

    public int UploadMegabytes { get; init; } = 2_000;

    public int[] Templates { get; init; } = [1, 1_000];

    /// <summary>The directories that a template of confd searches in a loop.</summary>
    public int[] Services { get; init; } = [200, 2_000];

    /// <summary>The resources of confd that read one file.</summary>
    public int[] Resources { get; init; } = [20, 200];

    public int[] Machines { get; init; } = [10, 100, 1_000];

    public int[] Units { get; init; } = [10, 100, 1_000];

    public int[] DeployedUnits { get; init; } = [200, 2_000];

    public int Instances { get; init; } = 100;

    public int Applications { get; init; } = 10;

    public int ImageMegabytes { get; init; } = 300;

    public int ShippedFiles { get; init; } = 30_000;

    public int[] ShippedMegabytes { get; init; } = [200, 2_000];

    public int[] DataMegabytes { get; init; } = [500, 5_000];

    /// <summary>The size of the data of which only a few files change.</summary>
    public int SettledMegabytes { get; init; } = 2_000;

    public int NodeServices { get; init; } = 100;

    public int NodeIdleSeconds { get; init; } = 10;
}
