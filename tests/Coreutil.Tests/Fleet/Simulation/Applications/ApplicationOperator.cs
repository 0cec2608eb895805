using Coreutil.Tests.Fleet.Simulation.Operations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>
/// Runs one application with the real fleetctl: a job, a web service with a secret and a download, a timer with <c>Once=true</c>, a
/// persistent timer, and a service that is repaired.
/// </summary>
internal sealed class ApplicationOperator(SimulatedCluster cluster)
{
    /// <summary>The seconds between two firings of a timer.</summary>
    public const int Period = 30;

    private const string Timeout = "--timeout 40s";

    private readonly List<SimulatedFleetctl> _commands = [];
    private readonly bool _needsJob = cluster.Random.Chance(50);
    private int _versions;
    private bool _hasUnloadedWeb;

    public static string[] Timers { get; } = ["nightly.timer", "report.timer"];

    /// <summary>The number of commands that may run the job again.</summary>
    public int JobRestarts { get; private set; }

    public async Task SetUpAsync()
    {
        await SetSecretAsync("first");
        string api = Text("api", "Check=http://localhost:80/\nCheckRestartSec=3\nMoveAfterRestarts=1");
        string nightly = Timer(cluster.Random.Of("", "Persistent=true"), "Once=true");
        string rule = cluster.Random.Of("", "", "MachineOf=report.timer");
        await Type($"load {Command("nightly")} {Command("report", rule)} {Write("report.timer", Timer("Persistent=true", ""))} --no-block");
        await Type($"start --no-block {Job()} {Web("")} {Write("api.service", api)} {Write("nightly.timer", nightly)} report.timer");
    }

    public void Act()
    {
        var random = cluster.Random;
        string unit = random.Of("migrate", "web", "nightly.timer", "report.timer");
        _ = random.Next(12) switch
        {
            0 or 1 => SetSecretAsync(random.Chance(30) ? SimulatedHost.BadValue : $"value-{++_versions}"),
            2 => Type($"deploy {Timeout} {Job()} {Web(random.Of("", "", "large", "wrong"))}"),
            3 => Type($"deploy {Timeout} {Command(random.Of("nightly", "report"))}"),
            4 => Type($"rollback {Timeout}"),
            5 => RestartJobAsync(),
            6 => Type($"restart {Timeout} web"),
            7 => TakeAwayAsync($"{random.Of("stop", "unload")} --no-block {unit}", $"start --no-block {unit}"),
            8 => TakeAwayAsync("unload --no-block nightly", "load --no-block nightly"),
            _ => DrainAsync(cluster.AnyMachine().Id),
        };
    }

    /// <summary>Ends all commands, and takes back what they have left stopped or drained.</summary>
    public async Task TidyUpAsync()
    {
        await cluster.PauseAsync(TimeSpan.FromSeconds(20));
        _commands.ForEach(command => command.Kill());
        foreach (string machineId in cluster.Registry.Drains.Keys)
        {
            await Type($"undrain {machineId}");
        }

        await Type("load --no-block nightly");
        await Type($"start --no-block migrate web {string.Join(' ', Timers)}");
    }

    /// <summary>A deployment cannot test the file of an unloaded unit, so a bad download can stay until a user replaces it.</summary>
    public Task<int> MendUntestedDownloadAsync()
    {
        var registry = cluster.Registry;
        string file = registry.UnitFiles[registry.Jobs["web.service"].Unit.Hash];
        bool fails = file.Contains("/wrong-", StringComparison.Ordinal) || file.Contains("/large-", StringComparison.Ordinal);
        return _hasUnloadedWeb && fails ? Type($"deploy {Timeout} {Web("")}") : Task.FromResult(0);
    }

    public Task<int> SetSecretAsync(string value) => Type($"secret set {Timeout} pw {Write("value", value)}");

    private static string Timer(string setting, string demand) => $"[Timer]\nOnCalendar=*:*:0/{Period}\n{setting}\n[X-Fleet]\n{demand}\n";

    private Task<int> RestartJobAsync()
    {
        JobRestarts++;
        return Type($"restart {Timeout} migrate");
    }

    private Task<int> DrainAsync(string machineId) => TakeAwayAsync($"drain {Timeout} {machineId}", $"undrain {machineId}");

    private async Task<int> TakeAwayAsync(string line, string back)
    {
        _hasUnloadedWeb |= line == "unload --no-block web";
        _ = Type(line);
        await cluster.PauseAsync(cluster.Seconds(0, 18));
        return await Type(back);
    }

    private string Job() =>
        Write("migrate.service", Text($"{cluster.Random.Of("quick", "slow")}-{++_versions}", "Once=true\nCredential=pw"));

    private string Web(string download)
    {
        string fetch = SimulatedDownloads.Line($"{download}-{++_versions}");
        string demands = $"Credential=pw\n{fetch}\n{(_needsJob ? "MachineOf=migrate.service" : "")}";
        return Write("web.service", Text($"web-{_versions}", demands, _needsJob ? "[Unit]\nRequires=migrate.service\n" : ""));
    }

    private string Command(string name, string demand = "") =>
        Write($"{name}.service", Text($"{cluster.Random.Of("quick", "plain", "slow")}-{++_versions}", demand, "Type=oneshot\n"));

    /// <summary>Each file gets a directory of its own, because a command may read it late.</summary>
    private string Write(string name, string text)
    {
        string path = Path.Combine(Directory.CreateDirectory(Path.Combine(cluster.Directory, $"files-{++_versions}")).FullName, name);
        File.WriteAllText(path, text);
        return path;
    }

    private Task<int> Type(string line)
    {
        _commands.Add(new(cluster, line));
        return _commands[^1].Ended;
    }
}
