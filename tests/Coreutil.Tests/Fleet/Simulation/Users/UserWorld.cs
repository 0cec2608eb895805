using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Data;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.Tests.Fleet.Simulation.Users;

/// <summary>Gives the <see cref="RandomUser"/> three simulated machines.</summary>
internal sealed class UserWorld : ClusterWorld, IUserCluster
{
    private const int Moves = 12;

    /// <summary>A story is too short to fill the real history, so a rule that depends on it would go unnoticed.</summary>
    private const int KeptDeployments = 2;
    private readonly List<ProgramStart> _starts = [];
    private readonly Dictionary<SimulatedUnit, int> _running = [];
    private readonly RandomUser _user;
    private readonly SimulatedVault _vault;
    private bool _hasPreviewLoop;

    private UserWorld(SimulatedCluster cluster, bool isAlone)
        : base(cluster)
    {
        _vault = new(cluster.Time);
        int first = cluster.Plan.Seed % cluster.Machines.Length;
        Machines = [.. cluster.Machines[first..].Concat(cluster.Machines[..first]).Select(machine => machine.Id)];
        foreach (var machine in cluster.Machines)
        {
            machine.Metadata = machine.Id == Machines[^1] ? machine.Metadata : machine.Metadata.Add("disk", "ssd");
            machine.Vault = _vault;
            machine.Etcd = new(_ => Task.FromResult(EtcdHealth.Of(cluster.Machines.Select(DescribeMember))), cluster.Time);
            machine.Reboot = _ => BeginReboot(machine);
            machine.Host.Poison = "/bin/broken";
            machine.Host.OnRun = unit => NoteStart(machine, unit);
            machine.Host.OnEnd = unit => NoteEnd(unit, ProgramState.Ended);
        }

        _user = new(this, cluster.Plan.Seed, isAlone);
    }

    public IReadOnlyList<string> Machines { get; }

    public string Folder => Cluster.Directory;

    public string Programs => "/bin";

    public bool HasContainers => true;

    public bool CanReboot => true;

    public bool CanSleep => true;

    public static UserSession Run(int seed, Mistake mistake = Mistake.None, List<string>? trace = null, bool isAlone = false)
    {
        UserWorld? world = null;
        var plan = new FleetPlan(seed, Machines: 3, Units: 0, HasFence: false, LeavesRunning: false, TimeSpan.Zero, mistake);
        foreach (var failure in Run(cluster => world = new(cluster, isAlone), plan, trace))
        {
            world!._user.Session.Fail(failure.Message);
        }

        return world!._user.Session;
    }

    public Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout) => FleetctlAsync(line, timeout, sleep: null);

    public async Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout, (int Request, TimeSpan Time)? sleep)
    {
        if (line.Has("--expire") && !_hasPreviewLoop)
        {
            _hasPreviewLoop = true;
            Array.ForEach(Cluster.Machines, machine => machine.RunPreviewLoop());
        }

        var command = new SimulatedFleetctl(Cluster, line, kept: KeptDeployments, sleep: sleep);
        using var timer = Cluster.Time.CreateTimer(_ => command.Interrupt(), null, timeout, Timeout.InfiniteTimeSpan);
        return (await command.Ended, command.Output);
    }

    public Task PauseAsync(TimeSpan pause) => Cluster.PauseAsync(pause);

    public Task CutPowerAsync(string machine)
    {
        Cluster.Machines.Single(one => one.Id == machine).LosePower();
        return Task.CompletedTask;
    }

    public async Task BootAsync(string machine)
    {
        var booted = Cluster.Machines.Single(one => one.Id == machine);
        booted.Start();
        await booted.Fleetd!.Registered;
        await PauseAsync(TimeSpan.FromSeconds(5));
    }

    public Task<ListedUnit[]> ListUnitsAsync() => Task.FromResult<ListedUnit[]>(
    [
        .. Cluster.Registry.Jobs.Values
            .Select(job => new ListedUnit(job.Name, job.App, job.TargetState.ToWireName(), job.TargetMachine, job.Unit.Text)),
    ]);

    public ProgramStart[] ListStarts()
    {
        NoteKills();
        return [.. _starts];
    }

    /// <summary>Like a proxy, it passes over a machine that accepts no connection.</summary>
    public Task<int[]> VisitAsync(string host, bool hasPassword) => Task.FromResult<int[]>(
    [
        .. SimulatedRoutes.Follow(Cluster.Registry, Cluster.Machines, host, hasPassword)
            .Where(end => end.Machine.HasFleetd)
            .Select(end => end.Unit is null ? 0 : _running.GetValueOrDefault(end.Unit)),
    ]);

    protected override async Task TellAsync()
    {
        Array.ForEach(Cluster.Machines, machine => machine.Start());
        await PauseAsync(TimeSpan.FromSeconds(15));
        await _user.RunAsync(Moves);
    }

    private static MemberRow DescribeMember(SimulatedMachine machine) =>
        new(machine.Id, machine.Id, machine.Id, machine.Id, machine.HasFleetd ? MemberRow.Healthy : MemberRow.Unhealthy, "");

    private Task BeginReboot(SimulatedMachine machine)
    {
        _ = RebootAsync();
        return Task.CompletedTask;

        async Task RebootAsync()
        {
            machine.Host.IsHostStopping = true;
            await PauseAsync(TimeSpan.FromSeconds(1));
            await machine.StopAsync();
            machine.LosePower();
            await PauseAsync(TimeSpan.FromSeconds(10));
            machine.Host.IsHostStopping = false;
            machine.Start();
        }
    }

    private void NoteStart(SimulatedMachine machine, SimulatedUnit unit)
    {
        NoteEnd(unit, ProgramState.Killed);
        NoteKills();
        string data = unit.Data.SingleOrDefault("");
        int found = Cluster.Plan.Mistake == Mistake.LoseTheDisk ? 0 : _vault.Disks.GetValueOrDefault((machine.Id, data));

        // The engine reads the variables of a container from a second file.
        var files = unit.Values("EnvironmentFile").SelectMany(path => (string[])[path, $"{path}.engine"]).Where(File.Exists);
        string secret = string.Concat(unit.Credentials.Values.Concat(files.Select(File.ReadAllText)));
        _starts.Add(new(_starts.Count + 1, unit.Name, machine.Id, Tag.In(unit.Text), data, found, secret.Trim(), [.. _running.Values]));
        _running[unit] = _starts.Count;
        _vault.Disks[(machine.Id, data)] = _starts.Count;
    }

    private void NoteKills() => _running.Keys.Where(unit => !unit.HasProcess).ToList().ForEach(unit => NoteEnd(unit, ProgramState.Killed));

    private void NoteEnd(SimulatedUnit unit, ProgramState state)
    {
        if (_running.Remove(unit, out int serial))
        {
            _starts[serial - 1] = _starts[serial - 1] with { State = state };
        }
    }
}
