using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>A fleet with jobs, timers, secrets, downloads and repair, while faults happen. README.md lists the invariants.</summary>
internal sealed class ApplicationsWorld : ClusterWorld
{
    private static readonly TimeSpan _longestRecovery = TimeSpan.FromMinutes(12);
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly Faults _faults;
    private readonly ApplicationOperator _operator;
    private readonly RunCheck _runs;

    // The machines that repairs have taken api.service from, since it last changed its machine for another reason.
    private readonly HashSet<string> _left = new(StringComparer.Ordinal);

    public ApplicationsWorld(SimulatedCluster cluster)
        : base(cluster)
    {
        var outages = new Outages(Cluster.Time);
        _faults = new(Cluster, outages);
        _operator = new(Cluster);
        _runs = new(Cluster, outages, _operator);
        Cluster.KeyChanged += _runs.OnEvent;
        Cluster.KeyChanged += happened => CheckMove(happened.Node.Key, happened.IsRemoval ? null : happened.Node.Value);
        Cluster.KeyChanged += new StoreMistakes(Cluster).OnEvent;
        Array.ForEach(Cluster.Machines, machine => machine.Host.OnRun = unit => _runs.OnRun(machine, unit));
    }

    protected override async Task TellAsync()
    {
        var random = Cluster.Random;
        Array.ForEach(Cluster.Machines, machine => machine.Start());
        await ReachAsync("ends", () => Cluster.Registry.Epoch is null ? "no engine leads" : null);
        await _operator.SetUpAsync();
        int outageChance = random.Of(0, 20, 40);
        for (var end = Cluster.Now + Cluster.Plan.Trouble; Cluster.Now < end;)
        {
            await Cluster.PauseAsync(random.Chance(40) ? Cluster.Seconds(0, 3) : Cluster.Seconds(3, 16));
            if (random.Chance(outageChance))
            {
                _faults.CauseOutage();
            }
            else if (random.Chance(20))
            {
                Harm(Cluster.AnyMachine());
            }
            else
            {
                _operator.Act();
            }
        }

        await _faults.Over;
        Array.ForEach(Cluster.Machines, machine => machine.Downloads.IsServerAway = false);
        await _operator.TidyUpAsync();
        Cluster.Note("the faults have stopped");
        await CheckEndAsync();
    }

    private void Harm(SimulatedMachine machine)
    {
        if (Cluster.Random.Chance(25))
        {
            machine.Downloads.IsServerAway = !machine.Downloads.IsServerAway;
            Cluster.Note($"the server is away for {machine.Id}: {machine.Downloads.IsServerAway}");
            return;
        }

        foreach (var sick in Cluster.Random.Chance(50) ? Cluster.Machines : [machine])
        {
            Cluster.Note($"api is sick on {sick.Id}");
            sick.Host.Sick = "/bin/api";
        }
    }

    private async Task CheckEndAsync()
    {
        Array.ForEach(Cluster.Machines, machine => machine.Host.Sick = null);
        var calm = Cluster.Now;
        bool isAtRest = await ReachAsync("beside", () => FirstOf(ApplicationOperator.Timers.Select(timer => FindDead(timer, calm))))
            && await ReachAsync("ends", FindUnfinished);
        if (!isAtRest)
        {
            return;
        }

        if (await _operator.MendUntestedDownloadAsync() != 0)
        {
            Cluster.Fail("ends", "a good file of web.service is refused");
        }
        else if (await _operator.SetSecretAsync("last") != 0)
        {
            Cluster.Fail("ends", "a good value of the secret is refused");
        }
        else
        {
            await ReachAsync("plain", () => FirstOf(Cluster.Machines.Select(FindWrongFiles)));
        }
    }

    private string? FindDead(string timer, TimeSpan since)
    {
        string service = Path.ChangeExtension(timer, "service");
        var hosts = Cluster.Machines.Select(machine => machine.Host).Where(host => host.Find(timer) is not null).ToArray();
        if (hosts is not [var only] || only.Find(timer)!.Phase != UnitPhase.Running || only.Find(service) is null)
        {
            return $"{timer} is not active beside its service";
        }

        return _runs.HasRunSince(service, since) ? null : $"{timer} does not fire";
    }

    private string? FindUnfinished()
    {
        var registry = Cluster.Registry;
        if (registry.Jobs["migrate.service"].OnlyRun is null or { Result: RunResult.Running })
        {
            return "the job has no result";
        }

        return Cluster.Machines.All(machine => registry.Machines.ContainsKey(machine.Id))
            ? OpenOperations.Describe(registry)
            : "a machine does not register";
    }

    private static string? FindWrongFiles(SimulatedMachine machine)
    {
        string needed = machine.Host.Units.Any(unit => unit.Contains("Credential=")) ? "last" : "";
        string present = string.Join(' ', machine.PlainValues);
        return present == needed ? null : $"{machine.Id} has the values \"{present}\", and needs \"{needed}\"";
    }

    private static string? FirstOf(IEnumerable<string?> findings) => findings.FirstOrDefault(finding => finding is not null);

    /// <summary>Waits until nothing is missing. Returns false if that takes too long.</summary>
    private async Task<bool> ReachAsync(string invariant, Func<string?> findMissing)
    {
        for (var end = Cluster.Now + _longestRecovery; findMissing() is { } missing; await Cluster.PauseAsync(_second))
        {
            if (Cluster.Now > end)
            {
                Cluster.Fail(invariant, missing);
                return false;
            }
        }

        return true;
    }

    private void CheckMove(string key, string? machineId)
    {
        if (key != Cluster.Paths.Target("api.service") || machineId is null)
        {
            return;
        }

        if (Cluster.Registry.Move is not { IsRepair: true, Failure: null } move || move.To != machineId)
        {
            _left.Clear();
        }
        else if (!_left.Add(move.From) || _left.Contains(machineId))
        {
            Cluster.Fail("moves", $"a repair brings api.service back to {machineId}");
        }
    }
}
