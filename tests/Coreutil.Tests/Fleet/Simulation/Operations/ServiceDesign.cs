using System.Globalization;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

internal enum ServiceKind
{
    Template,
    Single,
    Global,
}

/// <summary>The settings that all versions of one service share, and those of its present version. It writes the unit files.</summary>
internal sealed record ServiceDesign(string Name, ServiceKind Kind)
{
    /// <summary>The directory of all <c>Announce=</c> keys.</summary>
    public const string Keys = "/services/";

    public bool HasCheck { get; init; }

    /// <summary>Null: the service is not announced.</summary>
    public int? AnnounceDelay { get; init; }

    public bool HasSidekick { get; init; }

    public bool Restarts { get; init; }

    public int StopSeconds { get; init; } = 1;

    /// <summary>A global unit that the service needs, or null.</summary>
    public string? Requires { get; init; }

    /// <summary>The lines of [X-Fleet] that restrict the placement.</summary>
    public string Demands { get; init; } = "";

    public string File => Kind == ServiceKind.Template ? $"{Name}@.service" : $"{Name}.service";

    public string SidekickFile => $"{Name}-proxy@.service";

    public static ServiceDesign Draw(string name, ServiceKind kind, SeededRandom random) => new ServiceDesign(name, kind)
    {
        HasCheck = random.Chance(75),
        AnnounceDelay = random.Chance(50) ? random.Next(1, 6) : null,
        HasSidekick = kind == ServiceKind.Template && random.Chance(25),
        Restarts = random.Chance(50),
        StopSeconds = random.Of(1, 1, 3, 12),
    }.WithOtherDemands(random);

    public ServiceDesign WithOtherDemands(SeededRandom random)
    {
        string[] demands =
        [
            Kind == ServiceKind.Template && random.Chance(30) ? $"Conflicts={Name}@*\n" : "",
            random.Chance(30) ? $"Memory={random.Of("200M", "300M", "600M")}\n" : "",
            random.Chance(12) ? "Sticky=true\n" : "",
            random.Chance(15) ? $"MachineMetadata=zone={random.Of("a", "b")}\n" : "",
        ];
        return Kind == ServiceKind.Global ? this : this with { Demands = string.Concat(demands) };
    }

    /// <param name="program">The program with the number of the version, such as <c>slow v7</c>.</param>
    public string Text(string program)
    {
        string unit = Requires is null ? "" : $"[Unit]\nRequires={Requires}\n\n";
        string restart = Restarts ? "Restart=on-failure\n" : "";
        string global = Kind == ServiceKind.Global ? "Global=true\n" : "";
        string check = HasCheck ? "Check=http://:80/%n\n" : "";
        return $"{unit}{Service(program, StopSeconds)}{restart}\n[X-Fleet]\n{global}{check}{Announce(AnnounceDelay)}{Demands}";
    }

    public string SidekickText(string program) =>
        $"[Unit]\nBindsTo={Name}@%i.service\n\n{Service(program, 1)}\n[X-Fleet]\nMachineOf={Name}@%i.service\n{Announce(5)}";

    public static string MigrationText(string program, string? requires) =>
        $"{(requires is null ? "" : $"[Unit]\nRequires={requires}\n\n")}{Service(program, 1)}Type=oneshot\n";

    private static string Service(string program, int stopSeconds) =>
        string.Create(CultureInfo.InvariantCulture, $"[Service]\nExecStart=/bin/{program}\nTimeoutStopSec={stopSeconds}\n");

    private static string Announce(int? delay) => delay is null
        ? ""
        : string.Create(CultureInfo.InvariantCulture, $"Announce={Keys}%N\nAnnouncePort=80\nAnnounceDelaySec={delay}\n");
}
