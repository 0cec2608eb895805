using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>A fleet with jobs, timers, secrets, downloads and repair, while faults happen. README.md lists the invariants.</summary>
internal sealed class ApplicationsWorld
{
    private static readonly TimeSpan _longestRecovery = TimeSpan.FromMinutes(12);
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly SimulatedCluster _cluster;
    private readonly Faults _faults;
    private readonly ApplicationOperator _operator;
    private readonly RunCheck _runs;

    // The machines that repairs have taken api.service from, since it last changed its machine for another reason.
    private readonly HashSet<string> _left = new(StringComparer.Ordinal);

    private ApplicationsWorld(FleetPlan plan, string directory, List<string>? trace)
    {
        _cluster = new(plan, directory, trace);
        var outages = new Outages(_cluster.Time);
        _faults = new(_cluster, outages);
        _operator = new(_cluster);
        _runs = new(_cluster, outages, _operator);
        _cluster.KeyChanged += _runs.OnEvent;
        _cluster.KeyChanged += happened => CheckMove(happened.Node.Key, happened.IsRemoval ? null : happened.Node.Value);
        _cluster.KeyChanged += new StoreMistakes(_cluster).OnEvent;
        Array.ForEach(_cluster.Machines, machine => machine.Host.OnRun = unit => _runs.OnRun(machine, unit));
    }

    /// <summary>Runs the simulation. Returns the first violation of each invariant.</summary>
    /// <param name="until">The simulation ends as soon as this invariant is violated.</param>
    public static IReadOnlyList<SimulationFailure> Run(FleetPlan plan, List<string>? trace = null, string? until = null)
    {
        string directory = Path.Combine(Directory.Exists("/dev/shm") ? "/dev/shm" : Path.GetTempPath(), $"fleet-{Guid.NewGuid():N}");
        try
        {
            var thread = new OneThread();
            ApplicationsWorld? world = null;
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
        Array.ForEach(_cluster.Machines, machine => machine.Start());
        await ReachAsync("ends", () => _cluster.Registry.Epoch is null ? "no engine leads" : null);
        await _operator.SetUpAsync();
        int outageChance = random.Of(0, 20, 40);
        for (var end = _cluster.Now + _cluster.Plan.Trouble; _cluster.Now < end;)
        {
            await _cluster.PauseAsync(random.Chance(40) ? _cluster.Seconds(0, 3) : _cluster.Seconds(3, 16));
            if (random.Chance(outageChance))
            {
                _faults.CauseOutage();
            }
            else if (random.Chance(20))
            {
                Harm(_cluster.AnyMachine());
            }
            else
            {
                _operator.Act();
            }
        }

        await _faults.Over;
        Array.ForEach(_cluster.Machines, machine => machine.Downloads.IsServerAway = false);
        await _operator.TidyUpAsync();
        _cluster.Note("the faults have stopped");
        await CheckEndAsync();
    }

    private void Harm(SimulatedMachine machine)
    {
        if (_cluster.Random.Chance(25))
        {
            machine.Downloads.IsServerAway = !machine.Downloads.IsServerAway;
            _cluster.Note($"the server is away for {machine.Id}: {machine.Downloads.IsServerAway}");
            return;
        }

        foreach (var sick in _cluster.Random.Chance(50) ? _cluster.Machines : [machine])
        {
            _cluster.Note($"api is sick on {sick.Id}");
            sick.Host.Sick = "/bin/api";
        }
    }

    private async Task CheckEndAsync()
    {
        Array.ForEach(_cluster.Machines, machine => machine.Host.Sick = null);
        var calm = _cluster.Now;
        bool isAtRest = await ReachAsync("beside", () => FirstOf(ApplicationOperator.Timers.Select(timer => FindDead(timer, calm))))
            && await ReachAsync("ends", FindUnfinished);
        if (isAtRest && await _operator.SetSecretAsync("last") != 0)
        {
            _cluster.Fail("ends", "a good value of the secret is refused");
        }
        else if (isAtRest)
        {
            await ReachAsync("plain", () => FirstOf(_cluster.Machines.Select(FindWrongFiles)));
        }
    }

    private string? FindDead(string timer, TimeSpan since)
    {
        string service = Path.ChangeExtension(timer, "service");
        var hosts = _cluster.Machines.Select(machine => machine.Host).Where(host => host.Find(timer) is not null).ToArray();
        if (hosts is not [var only] || only.Find(timer)!.Phase != UnitPhase.Running || only.Find(service) is null)
        {
            return $"{timer} is not active beside its service";
        }

        return _runs.HasRunSince(service, since) ? null : $"{timer} does not fire";
    }

    private string? FindUnfinished()
    {
        var registry = _cluster.Registry;
        if (registry.Jobs["migrate.service"].OnlyRun is null or { Result: RunResult.Running })
        {
            return "the job has no result";
        }

        return _cluster.Machines.All(machine => registry.Machines.ContainsKey(machine.Id))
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
        for (var end = _cluster.Now + _longestRecovery; findMissing() is { } missing; await _cluster.PauseAsync(_second))
        {
            if (_cluster.Now > end)
            {
                _cluster.Fail(invariant, missing);
                return false;
            }
        }

        return true;
    }

    private void CheckMove(string key, string? machineId)
    {
        if (key != _cluster.Paths.Target("api.service") || machineId is null)
        {
            return;
        }

        if (_cluster.Registry.Move is not { IsRepair: true, Failure: null } move || move.To != machineId)
        {
            _left.Clear();
        }
        else if (!_left.Add(move.From) || _left.Contains(machineId))
        {
            _cluster.Fail("moves", $"a repair brings api.service back to {machineId}");
        }
    }

    private async Task PatrolAsync(string? until)
    {
        while (_cluster.Failures.All(failure => failure.Invariant != until))
        {
            await _cluster.PauseAsync(2 * _second);
            if (FirstOf(_cluster.Machines.Select(machine => machine.Failure?.ToString() ?? machine.Host.Fault)) is { } fault)
            {
                _cluster.Fail("fault", fault);
            }
        }
    }
}
