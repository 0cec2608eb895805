using System.CommandLine.Invocation;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleetctl;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Data;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Simulation;

internal sealed record ProgramRun(string Unit, string Machine, DateTimeOffset Time);

/// <summary>Three simulated machines with 1G of memory each, for tests that script their events. A test fails as soon as a unit runs twice.</summary>
internal sealed class ScriptedFleet : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("fleet").FullName;
    private readonly OneThread _thread = new();
    private readonly SteppedTime _time = new();
    private readonly List<SimulatedMachine> _machines = [];
    private bool _hasChanged;

    public ScriptedFleet(bool hasFence = false, bool leavesRunning = false)
    {
        var plan = new FleetPlan(Seed: 1, Machines: 3, Units: 0, hasFence, leavesRunning, TimeSpan.Zero, Mistake.None);
        var random = new SeededRandom(1);
        Vault = new(_time) { WasUsed = disk => Data.Uses.Any(use => (use.Machine, use.Data) == disk) };
        _thread.Run(() =>
        {
            Store = new(_time);
            User = new(Store, Paths, new(Store, Paths, _time, NullLogger.Instance));
            _machines.AddRange(Enumerable.Range(1, plan.Machines).Select(number => new SimulatedMachine(
                plan, number, Store, _time, random, _directory, NullLogger.Instance, (machine, unit) => Stops.Add($"{unit}/{machine.Id}"))));
            _machines.ForEach(machine => machine.Vault = Vault);
            _machines.ForEach(machine => machine.Start());
        });
        _machines.ForEach(machine => machine.Host.OnRun = unit => Runs.Add(new(unit.Name, machine.Id, _time.GetUtcNow())));
        _machines.ForEach(machine => machine.Host.OnRun += unit => Data.Append(machine.Id, unit));
        _machines.ForEach(machine => machine.Host.OnChange = () => _hasChanged = true);
        Pass(40);
    }

    public RegistryKeys Paths { get; } = new("/_coreos.com/fleet/");

    public FakeKeys Store { get; private set; } = null!;

    public EtcdRegistry User { get; private set; } = null!;

    public RegistryOperations Operations => OperationsOn(() => Registry);

    public RegistrySnapshot Registry => Store.ReadRegistry(Paths);

    public IReadOnlyList<SimulatedMachine> Machines => _machines;

    /// <summary>All stops in their order, as <c>unit/machine</c>.</summary>
    public List<string> Stops { get; } = [];

    /// <summary>All starts of programs in their order.</summary>
    public List<ProgramRun> Runs { get; } = [];

    public SimulatedData Data { get; } = new();

    public SimulatedVault Vault { get; }

    /// <summary>True for a test that cuts a machine off for so long that its units start elsewhere too.</summary>
    public bool AllowsSecondCopies { get; set; }

    /// <summary>The time for which each snapshot travels to fleetctl, so that two commands can act on the same one.</summary>
    public TimeSpan ReadDelay { get; set; }

    /// <summary>True if <c>deploy</c> sees an ingress, as <see cref="SimulatedRoutes.WithIngress"/> adds it.</summary>
    public bool ShowsIngress { get; set; } = true;

    /// <summary>The length of the history for the commands of fleetctl.</summary>
    public int KeptDeployments { get; set; } = Deployment.Kept;

    public TimeProvider Time => _time;

    /// <inheritdoc cref="SteppedTime.DateError"/>
    public TimeSpan DateError { get => _time.DateError; set => _time.DateError = value; }

    public DateTimeOffset Now => _time.GetUtcNow();

    /// <summary>The lowest number of running units since the last call of <see cref="Start"/>.</summary>
    public int FewestRunning { get; private set; }

    /// <summary>The lowest number of units that passed their check, or would have, since the last call of <see cref="Start"/>.</summary>
    public int FewestServing { get; set; }

    /// <summary>The running units, as <c>unit/machine/program</c>.</summary>
    public string Running => string.Join(' ', _machines
        .SelectMany(machine => machine.Host.Running.Select(unit => $"{unit.Name.Split('.')[0]}/{machine.Id}/{ProgramOf(unit.Text)}"))
        .Order(StringComparer.Ordinal));

    public DeployProgress Progress => Registry.Deployments.Values.Last().Progress;

    public static string Text(string program, string demands = "", string settings = "") =>
        $"[Service]\nExecStart=/bin/{program}\nTimeoutStopSec=5\n{settings}{(demands.Length == 0 ? "" : $"\n[X-Fleet]\n{demands}\n")}";

    /// <summary>Returns a <c>.container</c> file. Its image has a digest, so fleetctl asks no registry.</summary>
    public static string ContainerText(string program, string volume, string demands = "") =>
        $"[Container]\nExec=/bin/{program}\nImage=images.invalid/any@sha256:{new string('a', 64)}\nVolume={volume}:/data\n"
        + (demands.Length == 0 ? "" : $"\n[X-Fleet]\n{demands}\n");

    /// <summary>Returns the units to which an ingress would send the requests for a host, as <c>unit/machine</c>.</summary>
    public string[] Behind(string host) =>
        [.. SimulatedRoutes.Follow(Registry, _machines, host).Select(end => $"{end.Unit?.Name}/{end.Machine.Id}")];

    /// <param name="read">Returns a registry that may be changed or old. It gets the present tickets, which each command awaits.</param>
    public RegistryOperations OperationsOn(Func<RegistrySnapshot> read) =>
        new(User, _ => Task.FromResult(read() with { Tickets = Registry.Tickets }), _time);

    public void Start(string text, params string[] units)
    {
        Array.ForEach(units, unit => Do(cancel => User.CreateJobAsync($"{unit}.service", new(UnitText.HashOf(text), text), TargetState.Launched, cancel)));
        Pass(15);
        FewestRunning = FewestServing = int.MaxValue;
    }

    public void Deploy(string unit, string text, int batch = 1, int? maxUnavailable = null) => Do(cancel => Operations.DeployAsync(
        new([new($"{unit}.service", text)], new(batch, maxUnavailable ?? batch, TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(60))), cancel));

    /// <summary>Deploys several files together. A name without a type is a service.</summary>
    public void Deploy(params (string Unit, string Text)[] files)
    {
        var pace = new DeployPace(Batch: 1, MaxUnavailable: 1, TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(60));
        var request = new DeployRequest([.. files.Select(file => new DeployFile(UnitName.Mangle(file.Unit), file.Text))], pace);
        Do(cancel => Operations.DeployAsync(request, cancel));
    }

    public void Drain(string machineId, bool isDrained = true, int maxUnavailable = 1) => Do(cancel => isDrained
        ? Operations.DrainAsync(machineId, new(maxUnavailable, TimeSpan.FromSeconds(60)), cancel)
        : Operations.UndrainAsync(machineId, cancel));

    /// <summary>Starts the units while the other machines are drained.</summary>
    public void StartOn(string machineId, string text, params string[] units)
    {
        string[] others = [.. _machines.Select(machine => machine.Id).Where(id => id != machineId)];
        var halted = new Drain(StopLimits.Default, Failure: "the test keeps its units");
        Array.ForEach(others, id => Do(cancel => User.SetDrainAsync(id, halted, cancel)));
        Start(text, units);
        Array.ForEach(others, id => Drain(id, isDrained: false));
    }

    /// <summary>Begins a command line of fleetctl. It runs while the time passes.</summary>
    public (Task<int> Exit, Screen Screen) Begin(string line, CancellationToken cancel = default) =>
        Begin(line, () => Task.CompletedTask, cancel);

    /// <param name="beforeRead">The command waits for it before each read of the registry.</param>
    public (Task<int> Exit, Screen Screen) Begin(string line, Func<Task> beforeRead, CancellationToken cancel)
    {
        var screen = new Screen();
        bool needsIngress = ShowsIngress && line.StartsWith("deploy ", StringComparison.Ordinal);
        var api = new RegistryApi(Store, Paths, _time, ReadInTurnAsync, _machines[0].Etcd)
        {
            Key = SimulatedMachine.ClusterKey,
            KeptDeployments = KeptDeployments,
        };
        var parsed = FleetctlApplet.CreateCommand(new(screen.Context with { Time = _time }) { Api = api }).Parse(line);
        var exit = Task.FromResult(0);
        Do(() => exit = ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, cancel));
        return (exit, screen);

        async Task<RegistrySnapshot> ReadInTurnAsync(CancellationToken limit)
        {
            await beforeRead();
            return await (needsIngress ? ReadWithIngressAsync(limit) : ReadAsync(limit));
        }
    }

    /// <summary>Runs a command line of fleetctl to its end. Returns its exit code, and both of its outputs.</summary>
    public (int Exit, string Text) Fleetctl(string line)
    {
        var (exit, screen) = Begin(line);
        Until(() => exit.IsCompleted);
        return (exit.GetAwaiter().GetResult(), screen.Output + screen.Error);
    }

    /// <summary>Writes a file for a command line, and returns its path.</summary>
    public string Write(string name, string text)
    {
        string path = Path.Combine(Directory.CreateDirectory(Path.Combine(_directory, "files")).FullName, name);
        File.WriteAllText(path, text);
        return path;
    }

    public string Why(string unit) => PlacementReports.Of(Registry, Registry.Jobs[UnitName.Mangle(unit)]).Summary;

    public void Do(Action work) => _thread.Run(work);

    public void Do(Func<CancellationToken, Task> work)
    {
        var task = Task.CompletedTask;
        _thread.Run(() => task = work(CancellationToken.None));
        Until(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    public OperationPhase Finish()
    {
        Until(() => Progress.IsOver);
        return Progress.Phase;
    }

    public void Until(Func<bool> isReached, double step = 0.2)
    {
        for (double passed = 0; !isReached(); passed += step)
        {
            Assert.True(passed < 600, $"not reached: {Running}");
            Pass(step);
        }
    }

    public void Pass(double seconds)
    {
        var end = _time.GetUtcNow().AddSeconds(seconds);
        _hasChanged = true;
        for (bool isRinging = true; isRinging;)
        {
            _thread.Run(() => isRinging = _time.TryRingNext(end));
            if (_hasChanged)
            {
                CheckHosts();
            }
        }

        Assert.All(_machines, machine => Assert.Null(machine.Failure));
    }

    public void Dispose()
    {
        Do(() => _machines.ForEach(machine => machine.Kill()));
        Directory.Delete(_directory, recursive: true);
    }

    private static string ProgramOf(string text)
    {
        string[] lines = text.Split('\n');
        string command = Array.Find(lines, line => line.StartsWith("Exec=", StringComparison.Ordinal)) ?? lines[1];
        return command.Split('/')[^1];
    }

    private async Task<RegistrySnapshot> ReadAsync(CancellationToken cancel)
    {
        var registry = Registry;
        await (ReadDelay > TimeSpan.Zero ? Task.Delay(ReadDelay, _time, cancel) : Task.CompletedTask);
        return registry;
    }

    private async Task<RegistrySnapshot> ReadWithIngressAsync(CancellationToken cancel) =>
        SimulatedRoutes.WithIngress(await ReadAsync(cancel));

    private void CheckHosts()
    {
        _hasChanged = false;
        var running = _machines.SelectMany(machine => machine.Host.Running).ToArray();
        FewestRunning = Math.Min(FewestRunning, running.Length);
        FewestServing = Math.Min(FewestServing, _machines.Sum(machine => machine.Host.Units.Count(machine.Host.IsServing)));
        var single = running.Where(unit => !AllowsSecondCopies && !unit.Text.Contains("Global=", StringComparison.Ordinal));
        Assert.Distinct(single.Select(unit => unit.Name));
    }
}
