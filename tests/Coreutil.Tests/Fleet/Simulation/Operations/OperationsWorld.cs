using Coreutil.Etcd.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// A fleet in which operators deploy, roll back, drain, rebalance, scale and restart while faults happen. This class runs the story of
/// one seed, and tells the checks what happens. README.md lists the invariants.
/// </summary>
internal sealed class OperationsWorld
{
    private static readonly TimeSpan _patrolPause = TimeSpan.FromSeconds(2);
    private readonly SimulatedCluster _cluster;
    private readonly Outages _outages;
    private readonly Faults _faults;
    private readonly Operator _operator;
    private readonly Instances _instances;
    private readonly AvailabilityCheck _availability;
    private readonly OutcomeCheck _outcomes;
    private readonly AnnouncementCheck _announcements;
    private readonly PlacementCheck _placement;
    private readonly SurgeCheck _surge;
    private (RegistrySnapshot? Registry, int HostChanges) _checked;

    private OperationsWorld(FleetPlan plan, string directory, List<string>? trace)
    {
        _cluster = new(plan, directory, trace);
        _outages = new(_cluster.Time);
        _faults = new(_cluster, _outages);
        _operator = new(_cluster);
        _instances = new(_cluster);
        _availability = new(_cluster, _instances, _outages);
        _outcomes = new(_cluster, _instances, _outages);
        _announcements = new(_cluster, _outages);
        _placement = new(_cluster);
        _surge = new(_cluster, _outages);
        _cluster.KeyChanged += OnKeyChanged;
        _cluster.KeyChanged += new StoreMistakes(_cluster).OnEvent;
        Array.ForEach(_cluster.Machines, machine => machine.Host.OnRequestedStop = unit => OnStop(machine, unit));
    }

    /// <summary>Returns the plan of a seed. Its units are the services.</summary>
    public static FleetPlan PlanOf(int seed, Mistake mistake = Mistake.None)
    {
        var random = new SeededRandom((ulong)seed);
        var trouble = TimeSpan.FromSeconds(random.Next(80, 200));
        return new(seed, random.Of(2, 3, 3, 3, 4), random.Of(1, 1, 2, 2, 3), random.Chance(25), random.Chance(70), trouble, mistake);
    }

    /// <summary>Runs the simulation. Returns the first violation of each invariant.</summary>
    /// <param name="until">The simulation ends as soon as this invariant is violated.</param>
    public static IReadOnlyList<SimulationFailure> Run(FleetPlan plan, List<string>? trace = null, string? until = null)
    {
        string directory = Path.Combine(Directory.Exists("/dev/shm") ? "/dev/shm" : Path.GetTempPath(), $"fleet-{Guid.NewGuid():N}");
        try
        {
            var thread = new OneThread();
            OperationsWorld? world = null;
            thread.Run(() => world = new(plan, directory, trace));
            world!.Run(thread, until);
            return world._cluster.Failures;
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private void Run(OneThread thread, string? until)
    {
        var (story, patrol) = (Task.CompletedTask, Task.CompletedTask);
        thread.Run(() => (story, patrol) = (TellAsync(), PatrolAsync(until)));
        var never = _cluster.Time.GetUtcNow().AddDays(1);
        void Step() => _cluster.Time.TryRingNext(never);
        for (var step = Step; !story.IsCompleted && !patrol.IsCompleted && thread.Stray is null;)
        {
            thread.Run(step);
            if (!ReferenceEquals(_checked.Registry, _cluster.Registry) || _checked.HostChanges != _cluster.HostChanges)
            {
                Update();
            }
        }

        if (thread.Stray is { } stray)
        {
            _cluster.Fail("replay", stray);
            return;
        }

        Task.WhenAny(story, patrol).Unwrap().GetAwaiter().GetResult();
    }

    private async Task TellAsync()
    {
        var random = _cluster.Random;
        await StartMachinesAsync();
        await _operator.SetUpAsync();
        await _cluster.PauseAsync(TimeSpan.FromSeconds(12));

        // Without outages the checks excuse the least.
        int outageChance = random.Of(0, 12, 25);
        for (var end = _cluster.Now + _cluster.Plan.Trouble; _cluster.Now < end;)
        {
            if (random.Chance(outageChance))
            {
                _faults.CauseOutage();
            }
            else if (random.Chance(20))
            {
                _faults.HarmUnit();
            }
            else
            {
                _operator.Act();
            }

            await _cluster.PauseAsync(random.Chance(40) ? _cluster.Seconds(0, 4) : _cluster.Seconds(4, 24));
        }

        _operator.GoHome();
        await _faults.Over;
        _cluster.Note("the faults have stopped");
        if (await new EndCheck(_cluster, _instances, _outages).ComesToRestAsync())
        {
            await _operator.OperateAfreshAsync();
        }
    }

    private async Task StartMachinesAsync()
    {
        foreach (var (index, machine) in _cluster.Machines.Index())
        {
            string zone = index % 2 == 0 ? "a" : "b";
            await _cluster.Store.SetAsync(_cluster.Paths.MachineMetadata(machine.Id, "zone"), zone, new(), CancellationToken.None);
            if (index > 0 && _cluster.Random.Chance(20))
            {
                _faults.JoinLate(machine);
            }
            else
            {
                machine.Start();
            }
        }

        while (_cluster.Registry.Epoch is null)
        {
            await _cluster.PauseAsync(TimeSpan.FromSeconds(1));
        }
    }

    /// <summary>Runs the checks that depend on time and not on an event.</summary>
    private async Task PatrolAsync(string? until)
    {
        while (_cluster.Failures.All(failure => failure.Invariant != until))
        {
            await _cluster.PauseAsync(_patrolPause);
            Update();
            _announcements.Patrol();
            foreach (var machine in _cluster.Machines)
            {
                if ((machine.Failure?.ToString() ?? machine.Host.Fault) is { } fault)
                {
                    _cluster.Fail("fault", $"{machine.Id}: {fault}");
                }
            }
        }
    }

    private void Update()
    {
        _checked = (_cluster.Registry, _cluster.HostChanges);
        _instances.Update();
        _availability.Update();
        _outcomes.Update();
        _placement.Update();
        _surge.Update();
    }

    private void OnKeyChanged(KeyEvent happened)
    {
        _announcements.OnEvent(happened);
        var destroyed = happened.IsRemoval ? _instances.All.FirstOrDefault(one => _cluster.Paths.Job(one.Name) == happened.Node.Key) : null;
        if (destroyed is not null && !_operator.MayDestroyAll(destroyed.Service))
        {
            _availability.OnScaledAway(destroyed);
        }
    }

    /// <summary>
    /// A stop is voluntary unless the machine is leaving, is fenced, or has lost the unit during its absence. Only the stop of a healthy
    /// copy can do harm.
    /// </summary>
    private void OnStop(SimulatedMachine machine, SimulatedUnit unit)
    {
        var horizon = _outages.HorizonOf(machine.Id, machine.Host.Units.Max(other => other.Service.Delay));
        bool isVoluntary = machine is { HasFleetd: true, IsFenced: false } && !_instances.WasAbsent(machine, horizon);
        if (!isVoluntary || !Instances.IsHealthy(machine.Host, unit))
        {
            return;
        }

        var instance = _instances.Find(unit.Name, machine);
        if (instance is null ? unit.Service.Check is null || machine.Host.Sick is null : instance.IsHealthySince(horizon))
        {
            _announcements.OnStop(machine, unit, horizon);
        }

        if (SurgeCheck.IsExtra(unit.Text))
        {
            _surge.OnExtraStop(unit, machine, horizon);
        }

        if (instance is null || instance.WantedSince > horizon || _instances.HealthyCopiesOf(instance).Any(copy => copy != unit))
        {
            return;
        }

        _availability.Update();
        if (instance.IsHealthySince(horizon))
        {
            _availability.OnStop(instance, horizon);
            _outcomes.OnStop(instance, unit);
            _surge.OnStop(instance, unit, machine, horizon);
        }

        instance.OnVoluntaryStop(_cluster.Now);
    }
}
