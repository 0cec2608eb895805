using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

/// <summary>An application whose operations often fail, while its download server and its fleetd come and go.</summary>
internal sealed class RetriesWorld : ClusterWorld
{
    private const int Commands = 5;
    private static readonly TimeSpan _longestOperation = TimeSpan.FromMinutes(10);
    private readonly Outages _outages;
    private readonly RuleCheck _check;
    private readonly RetryingUser _user;

    public RetriesWorld(SimulatedCluster cluster)
        : base(cluster)
    {
        _outages = new(Cluster.Time);
        _check = new(Cluster, _outages);
        _user = new(Cluster, _check);
        Cluster.KeyChanged += _check.OnEvent;
        foreach (var machine in Cluster.Machines)
        {
            machine.Host.OnRun = unit => _check.OnRun(machine, unit);
            machine.Host.OnRequestedStop = unit => _check.OnStop(machine, unit);
        }
    }

    protected override void CheckAfterStep() => _check.Update();

    protected override async Task TellAsync()
    {
        Array.ForEach(Cluster.Machines, machine => machine.Start());
        await Cluster.PauseAsync(TimeSpan.FromSeconds(15));
        await _user.SetSecretAsync("first");
        var work = WorkAsync();
        while (!work.IsCompleted)
        {
            await DisturbAsync(Cluster.AnyMachine());
            await Task.WhenAny(work, Cluster.PauseAsync(Cluster.Seconds(10, 90)));
        }

        await work;
        await WaitForOperationsAsync();
        if (!await _user.FinishAsync())
        {
            Cluster.Fail("fresh", "a good release fails");
        }
    }

    private async Task WorkAsync()
    {
        await _user.DeployAsync();
        for (int command = 0; command < Commands; command++)
        {
            if (Cluster.Random.Chance(15))
            {
                await CrashAsync(Cluster.Random.Of("web@1.service", "worker.service"));
            }

            await _user.ActAsync();
        }
    }

    /// <summary>Returns when the crash is published, because no command can know of it before.</summary>
    private async Task CrashAsync(string unit)
    {
        Cluster.Note($"{unit} crashes");
        Array.ForEach(Cluster.Machines, machine => machine.Host.Crash(unit));
        for (var crashed = Cluster.Now; _outages.HorizonOf(machineId: null) < crashed;)
        {
            await Cluster.PauseAsync(Outages.Lag);
        }
    }

    private async Task DisturbAsync(SimulatedMachine machine)
    {
        if (Cluster.Random.Chance(70))
        {
            bool isAway = Cluster.Random.Chance(40);
            foreach (var one in isAway && Cluster.Random.Chance(50) ? [machine] : Cluster.Machines)
            {
                one.Downloads.IsServerAway = isAway;
                Cluster.Note($"the server is away for {one.Id}: {isAway}");
            }

            return;
        }

        Cluster.Note($"OUTAGE {machine.Id} has its fleetd killed");
        var outage = _outages.Begin(machine.Id);
        machine.Kill();
        await Cluster.PauseAsync(Cluster.Seconds(0, 4));
        machine.Start();
        outage.End = Cluster.Now;
    }

    private async Task WaitForOperationsAsync()
    {
        for (var end = Cluster.Now + _longestOperation; OpenOperations.Describe(Cluster.Registry) is { } open;)
        {
            if (Cluster.Now > end)
            {
                Cluster.Fail("ends", open);
                return;
            }

            await Cluster.PauseAsync(TimeSpan.FromSeconds(1));
        }
    }
}
