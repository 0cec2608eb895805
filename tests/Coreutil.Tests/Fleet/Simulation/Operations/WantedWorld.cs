using Coreutil.Units;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.SimulatedHost;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>What is wanted runs, and what is stopped stays stopped (../README.md).</summary>
internal sealed class WantedWorld : ClusterWorld
{
    private const string App = "app.service";
    private const string Alone = "alone.service";

    /// <summary>A request takes up to this time to reach the unit manager, so it can overtake an administrator's stop.</summary>
    private static readonly TimeSpan _longestRequest = TimeSpan.FromSeconds(2);

    private static readonly (string Name, string Demands, string Settings)[] _services =
    [
        (App, "", $"Requires={Dockerd}"),
        ("side.service", $"MachineOf={App}", $"BindsTo={App}"),
        ("fan.service", $"MachineOf={App}", $"Wants={App}"),
        (Alone, "", $"Requires={Dockerd}"),
        ("limited.service", "", "StartLimitBurst=3"),
    ];

    private readonly Faults _faults;
    private readonly Dictionary<SimulatedUnit, TimeSpan> _stoppedByHand = [];
    private bool _isAppStopped;
    private int _version;

    public WantedWorld(SimulatedCluster cluster)
        : base(cluster)
    {
        _faults = new(Cluster, new(Cluster.Time));
        foreach (var machine in Cluster.Machines)
        {
            machine.Host.InstallDocker();
            machine.Host.OnRun = unit => CheckRun(machine, unit);
            machine.Host.OnRetry = unit => CheckRetry(machine, unit);
        }
    }

    protected override async Task TellAsync()
    {
        Array.ForEach(Cluster.Machines, machine => machine.Start());
        await Cluster.PauseAsync(TimeSpan.FromSeconds(40));
        await TypeAsync($"start {string.Join(' ', _services.Select(Write))}");
        var end = Cluster.Now + (2 * Cluster.Plan.Trouble);
        await Task.WhenAll(OperateAsync(end), HarmAsync(end));
        await _faults.Over;

        Cluster.Note("the faults have stopped");
        foreach (var machine in Cluster.Machines)
        {
            machine.Host.Poison = "none";
            machine.Host.StartByHand(Dockerd);
            await TypeAsync($"undrain {machine.Id}");
        }

        _isAppStopped = false;
        await TypeAsync($"start {App}");
        for (end = Cluster.Now + TimeSpan.FromMinutes(10); FindMissing() is not null && Cluster.Now < end;)
        {
            await Cluster.PauseAsync(TimeSpan.FromSeconds(5));
        }

        if (FindMissing() is { } missing)
        {
            Cluster.Fail("back", $"{missing} has not come back");
        }
    }

    private async Task OperateAsync(TimeSpan end)
    {
        while (Cluster.Now < end)
        {
            var service = _services[Cluster.Random.Next(3)];
            string machineId = Cluster.AnyMachine().Id;
            switch (Cluster.Random.Next(5))
            {
                case 0:
                    _isAppStopped |= await TypeAsync($"stop {App}");
                    break;
                case 1:
                    _isAppStopped = false;
                    await TypeAsync($"start {App}");
                    break;
                case 2:
                    _isAppStopped &= service.Name != App;
                    await TypeAsync($"restart --timeout 20s {service.Name}");
                    break;
                case 3:
                    await TypeAsync($"deploy --timeout 20s {Write(service)}");
                    break;
                default:
                    await TypeAsync($"drain --timeout 20s {machineId}");
                    await TypeAsync($"undrain {machineId}");
                    break;
            }

            await Cluster.PauseAsync(Cluster.Seconds(0, 20));
        }
    }

    private async Task HarmAsync(TimeSpan end)
    {
        while (Cluster.Now < end)
        {
            var machine = Cluster.AnyMachine();
            string name = _services[Cluster.Random.Next(_services.Length)].Name;
            switch (Cluster.Random.Next(7))
            {
                case 0:
                    _faults.CauseOutage();
                    break;
                case 1 or 2:
                    StopByHand(machine, Cluster.Random.Of(Dockerd, Dockerd, Alone));
                    break;
                case 3 or 4:
                    Cluster.Note($"{name} crashes on {machine.Id}, and cannot start there");
                    machine.Host.Poison = $"/bin/{name}";
                    machine.Host.Crash(name);
                    break;
                default:
                    Cluster.Note($"{machine.Id} is mended");
                    machine.Host.Poison = "none";
                    machine.Host.StartByHand(Dockerd);
                    break;
            }

            await Cluster.PauseAsync(Cluster.Seconds(0, 15));
        }
    }

    private void StopByHand(SimulatedMachine machine, string name)
    {
        if (machine.Host.Find(name) is { } unit)
        {
            Cluster.Note($"{machine.Id}# systemctl stop {name}");
            _stoppedByHand[unit] = Cluster.Now;
            machine.Host.StopByHand(name);
        }
    }

    /// <summary>A second copy on a machine that was cut off has not got the order.</summary>
    private void CheckRun(SimulatedMachine machine, SimulatedUnit unit)
    {
        Cluster.Note($"{machine.Id} runs {unit.Name}");
        if (_isAppStopped && unit.Name == App && Cluster.Registry.Jobs[App].TargetMachine == machine.Id)
        {
            Cluster.Fail("stopped", $"{machine.Id} starts {App}, which the user has stopped");
        }
    }

    private void CheckRetry(SimulatedMachine machine, SimulatedUnit unit)
    {
        if (IsHeld(unit, _longestRequest))
        {
            Cluster.Fail("held", $"{machine.Id} starts {unit.Name} after its stop or its own limit");
        }

        if (unit.Needs.Contains(Dockerd) && IsHeld(machine.Host.Find(Dockerd)!, _longestRequest))
        {
            Cluster.Fail("pulled", $"{machine.Id} starts the stopped {Dockerd} for {unit.Name}");
        }
    }

    private bool IsHeld(SimulatedUnit unit, TimeSpan least) => unit.LastEnd == EndCause.OwnLimit
        || (unit.LastEnd == EndCause.Stopped && _stoppedByHand.TryGetValue(unit, out var since) && Cluster.Now - since >= least);

    private string? FindMissing()
    {
        var units = Cluster.Machines.SelectMany(machine => machine.Host.Units);
        var settled = units.Where(unit => unit.Phase == UnitPhase.Running || IsHeld(unit, TimeSpan.Zero));
        return _services.Select(service => service.Name).Except(settled.Select(unit => unit.Name)).FirstOrDefault();
    }

    private string Write((string Name, string Demands, string Settings) service)
    {
        string path = Path.Combine(Cluster.Directory, service.Name);
        File.WriteAllText(path, Text($"{service.Name} {++_version}", service.Demands, $"Restart=always\n[Unit]\n{service.Settings}\n"));
        return path;
    }

    /// <summary>Returns true if the command succeeds. The user gives up after a minute.</summary>
    private async Task<bool> TypeAsync(string line)
    {
        var fleetctl = new SimulatedFleetctl(Cluster, line);
        await Task.WhenAny(fleetctl.Ended, Cluster.PauseAsync(TimeSpan.FromMinutes(1)));
        fleetctl.Kill();
        return await fleetctl.Ended == 0;
    }
}
