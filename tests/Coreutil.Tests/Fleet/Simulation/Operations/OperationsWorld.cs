using Coreutil.Etcd.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// A fleet in which operators deploy, roll back, drain, rebalance, scale and restart while faults happen. This class runs the story of
/// one seed, and tells the checks what happens. README.md lists the invariants.
/// </summary>
internal sealed class OperationsWorld : ClusterWorld
{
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

    public OperationsWorld(SimulatedCluster cluster)
        : base(cluster)
    {
        _outages = new(Cluster.Time);
        _faults = new(Cluster, _outages);
        _operator = new(Cluster);
        _instances = new(Cluster);
        _availability = new(Cluster, _instances, _outages);
        _outcomes = new(Cluster, _instances, _outages);
        _announcements = new(Cluster, _outages);
        _placement = new(Cluster);
        _surge = new(Cluster, _outages);
        Cluster.KeyChanged += OnKeyChanged;
        Cluster.KeyChanged += new StoreMistakes(Cluster).OnEvent;
        Array.ForEach(Cluster.Machines, machine => machine.Host.OnRequestedStop = unit => OnStop(machine, unit));
    }

    /// <summary>Returns the plan of a seed. Its units are the services.</summary>
    public static FleetPlan PlanOf(int seed, Mistake mistake = Mistake.None)
    {
        var random = new SeededRandom((ulong)seed);
        var trouble = TimeSpan.FromSeconds(random.Next(80, 200));
        return new(seed, random.Of(2, 3, 3, 3, 4), random.Of(1, 1, 2, 2, 3), random.Chance(25), random.Chance(70), trouble, mistake);
    }

    protected override async Task TellAsync()
    {
        var random = Cluster.Random;
        await StartMachinesAsync();
        await _operator.SetUpAsync();
        await Cluster.PauseAsync(TimeSpan.FromSeconds(12));

        // Without outages the checks excuse the least.
        int outageChance = random.Of(0, 12, 25);
        for (var end = Cluster.Now + Cluster.Plan.Trouble; Cluster.Now < end;)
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

            await Cluster.PauseAsync(random.Chance(40) ? Cluster.Seconds(0, 4) : Cluster.Seconds(4, 24));
        }

        _operator.GoHome();
        await _faults.Over;
        Cluster.Note("the faults have stopped");
        if (await new EndCheck(Cluster, _instances, _outages).ComesToRestAsync())
        {
            await _operator.OperateAfreshAsync();
        }
    }

    protected override void CheckAfterStep()
    {
        if (!ReferenceEquals(_checked.Registry, Cluster.Registry) || _checked.HostChanges != Cluster.HostChanges)
        {
            Update();
        }
    }

    protected override void Patrol()
    {
        Update();
        _announcements.Patrol();
        base.Patrol();
    }

    private async Task StartMachinesAsync()
    {
        foreach (var (index, machine) in Cluster.Machines.Index())
        {
            string zone = index % 2 == 0 ? "a" : "b";
            await Cluster.Store.SetAsync(Cluster.Paths.MachineMetadata(machine.Id, "zone"), zone, new(), CancellationToken.None);
            if (index > 0 && Cluster.Random.Chance(20))
            {
                _faults.JoinLate(machine);
            }
            else
            {
                machine.Start();
            }
        }

        while (Cluster.Registry.Epoch is null)
        {
            await Cluster.PauseAsync(TimeSpan.FromSeconds(1));
        }
    }

    private void Update()
    {
        _checked = (Cluster.Registry, Cluster.HostChanges);
        _instances.Update();
        _availability.Update();
        _outcomes.Update();
        _placement.Update();
        _surge.Update();
    }

    private void OnKeyChanged(KeyEvent happened)
    {
        _announcements.OnEvent(happened);
        var destroyed = happened.IsRemoval ? _instances.All.FirstOrDefault(one => Cluster.Paths.Job(one.Name) == happened.Node.Key) : null;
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

        instance.OnVoluntaryStop(Cluster.Now);
    }
}
