using System.Globalization;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Raft.Simulation;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// A fleet with real engines and agents. The store, the clock, the connections, the hosts and their units are simulated. A seed determines the failures and the
/// wishes of the user. After every step the simulation checks that no unit runs twice. At the end every wanted unit must run.
/// </summary>
internal sealed class FleetWorld
{
    private const string Demand = "MachineMetadata=role=web";
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(15);

    // An agent that has read its orders needs a few requests and calls of its manager to start a unit. Each one takes at most two seconds.
    private static readonly TimeSpan _maxStartTime = TimeSpan.FromSeconds(10);
    private readonly FleetPlan _plan;
    private readonly SeededRandom _random;

    // Freezes have their own source, so that a seed makes the same other choices with and without them.
    private readonly SeededRandom _freezes;
    private readonly List<string>? _trace;
    private readonly OneThread _thread;
    private readonly SteppedTime _time = new();
    private readonly FakeKeys _store;
    private readonly RegistryKeys _paths = new("/_coreos.com/fleet/");
    private readonly EtcdRegistry _user;
    private readonly List<SimulatedMachine> _machines = [];
    private readonly Dictionary<string, (string Text, TargetState Target)> _wanted = new(StringComparer.Ordinal);

    // Copies that may run at the same time as another copy, because their machine was away for longer than its timeout.
    private readonly HashSet<(string Machine, string Unit)> _excused = [];

    // Copies that the user has asked to stop, even if the unit is wanted again since then.
    private readonly HashSet<(string Machine, string Unit)> _unwanted = [];

    // Starts that were on their way when the user asked for the stop. The copy that such a start brings is unwanted too.
    private readonly Dictionary<(string Machine, string Unit), (string Text, TimeSpan Deadline)> _lateStarts = [];
    private readonly HashSet<string> _startedTexts = [];
    private readonly ForgottenCopies _forgotten = new();
    private Task _operation = Task.CompletedTask;
    private SimulationFailure? _failure;
    private TimeSpan _lastStep;
    private TimeSpan _storeSince;
    private TimeSpan _storeLost;
    private int _version;

    private FleetWorld(FleetPlan plan, string directory, List<string>? trace, OneThread thread)
    {
        (_plan, _trace, _thread) = (plan, trace, thread);
        _random = new((ulong)plan.Seed ^ 0xF1EE7);
        _freezes = new((ulong)plan.Seed ^ 0xF2EE2E);
        _store = new(_time) { IsEtcd3 = plan.Seed % 2 == 0 };
        _user = new(_store, _paths, new(_store, _paths, _time, NullLogger.Instance));
        for (int number = 1; number <= plan.Machines; number++)
        {
            ILogger log = trace is null ? NullLogger.Instance : new TraceLog(line => Note(line), $"m{number}");
            _machines.Add(new(plan, number, _store, _time, _random, directory, log, OnStop));
        }
    }

    /// <summary>Runs the simulation. Returns null if it found no failure.</summary>
    public static SimulationFailure? Run(FleetPlan plan, List<string>? trace = null)
    {
        string directory = Directory.CreateDirectory(Path.Combine(Directory.Exists("/dev/shm") ? "/dev/shm" : Path.GetTempPath(), $"fleet-{Guid.NewGuid():N}")).FullName;
        try
        {
            var thread = new OneThread();
            FleetWorld? world = null;
            thread.Run(() => world = new(plan, directory, trace, thread));
            world!.Run();
            trace?.Add(world._failure is null ? "well" : $"FAILED {world._failure.Message}");
            return world._failure;
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private bool IsStoreUp => _store.Failure is null;

    private void Run()
    {
        Do(() => _machines.ForEach(machine => machine.Start()));
        Pass(TimeSpan.FromSeconds(10));
        Do(() => _machines.ForEach(machine => SetRole(machine, "web")));
        if (_plan.Mistake == Mistake.SweepStatesOfLivingMachines)
        {
            Do(Sweep);
        }

        if (_plan.Mistake == Mistake.None)
        {
            Do(FreezeLater);
        }

        for (bool hasStoreToLose = _plan.LosesStore; _time.Now < _plan.Trouble && _failure is null;)
        {
            if (hasStoreToLose && _time.Now > _plan.Trouble / 2)
            {
                hasStoreToLose = false;
                Do(LoseStore);
            }

            Do(_plan.HasOperations && _random.Chance(30) ? Operate : _random.Chance(50) ? Wish : Break);
            Pass(TimeSpan.FromSeconds(_random.Next(0, 40)) + TimeSpan.FromMilliseconds(_random.Next(1000)));
        }

        Do(Repair);
        var repaired = _time.Now;
        while (_failure is null && FindLost() is { } lost)
        {
            if (_time.Now - repaired > _patience)
            {
                Fail("lost", lost);
            }

            Do(() => _machines.ForEach(machine => machine.Start()));
            Pass(TimeSpan.FromSeconds(5));
        }

        Do(() => _machines.ForEach(machine => machine.Kill()));
    }

    /// <summary>Simulates a change by the user.</summary>
    private void Wish()
    {
        if (!IsStoreUp)
        {
            return;
        }

        string unit = string.Create(CultureInfo.InvariantCulture, $"u{_random.Next(_plan.Units)}.service");
        switch (_wanted.ContainsKey(unit) ? _random.Next(8) : 0)
        {
            case 0 or 1:
                Want(unit, TargetState.Launched, _wanted.TryGetValue(unit, out var known) ? known.Text : NewText());
                break;
            case 2:
                Want(unit, TargetState.Launched, NewText());
                break;
            case 3:
                Want(unit, _random.Of(TargetState.Inactive, TargetState.Loaded), _wanted[unit].Text);
                break;
            case 4:
                Destroy(unit);
                break;
            case 5:
                SetRole(_machines[_random.Next(_machines.Count)], _random.Of("web", "db"));
                break;
            default:
                // A script may destroy a unit and create it again at once.
                string text = _random.Chance(50) ? _wanted[unit].Text : NewText();
                Destroy(unit);
                Want(unit, TargetState.Launched, text);
                break;
        }
    }

    /// <summary>Begins a deployment, a drain or a rebalance. The cluster may refuse it.</summary>
    private void Operate()
    {
        if (!IsStoreUp)
        {
            return;
        }

        var operations = new RegistryOperations(_user, _ => Task.FromResult(_store.ReadRegistry(_paths)), _time);
        int choice = _random.Next(4);
        Note($"user begins operation {choice}");
        _operation = choice switch
        {
            0 => operations.DrainAsync(_machines[_random.Next(_machines.Count)].Id, StopLimits.Default, CancellationToken.None),
            1 => operations.UndrainAsync(_machines[_random.Next(_machines.Count)].Id, CancellationToken.None),
            2 => operations.RebalanceAsync(new(StopLimits.Default, Moved: []), CancellationToken.None),
            _ => operations.DeployAsync(
                new([.. _wanted.Keys.Select(unit => new DeployFile(unit, NewText()))], new(1, 1, TimeSpan.FromSeconds(3), TimeSpan.FromMinutes(1))), CancellationToken.None),
        };
    }

    private void Want(string unit, TargetState target, string text)
    {
        Note($"user wants {unit} {target} with {SimulatedHost.StopTimeOf(text).TotalSeconds} s to stop");
        if (target != TargetState.Launched || (_wanted.TryGetValue(unit, out var before) && before.Text != text))
        {
            MarkUnwanted(unit);
        }

        Finish(_user.SetOwnerAsync(IsDeployed(unit) ? [unit] : [], app: null, CancellationToken.None));
        Finish(_user.CreateJobAsync(unit, new(UnitText.HashOf(text), text), target, CancellationToken.None));
        _wanted[unit] = (text, target);
    }

    private bool IsDeployed(string unit) => _plan.HasDeployedUnits && unit[1] % 2 == 1;

    private bool NeedsFence(string unit) => _plan.HasFence || IsDeployed(unit);

    private bool IsFenced(string unit, string machineId) =>
        _store[_paths.State(unit, machineId)] is { } text && RegistryJson.ReadState(unit, machineId, text) is { FenceWait: not null };

    /// <summary>Changes the role of a machine. Units that demand the old role have to leave.</summary>
    private void SetRole(SimulatedMachine machine, string role)
    {
        Note($"user gives {machine.Id} the role {role}");
        Finish(_user.SetMachineMetadataAsync(machine.Id, "role", role, CancellationToken.None));
        if (role != "web")
        {
            _unwanted.UnionWith(machine.Host.Running.Where(unit => unit.Text.Contains(Demand, StringComparison.Ordinal)).Select(unit => (machine.Id, unit.Name)));
            foreach (string unit in _wanted.Keys.Where(unit => _wanted[unit].Text.Contains(Demand, StringComparison.Ordinal)))
            {
                MarkLateStart(machine, unit);
            }
        }
    }

    private void Destroy(string unit)
    {
        Note($"user destroys {unit}");
        MarkUnwanted(unit);
        Finish(_user.DestroyJobAsync(unit, CancellationToken.None));
        _wanted.Remove(unit);
    }

    private void MarkUnwanted(string unit)
    {
        _unwanted.UnionWith(_machines.Where(machine => machine.Host.IsRunning(unit)).Select(machine => (machine.Id, unit)));
        _machines.ForEach(machine => MarkLateStart(machine, unit));
    }

    /// <summary>Notes that the machine has the order to start the unit, and may carry it out before it sees the user's next wish.</summary>
    private void MarkLateStart(SimulatedMachine machine, string unit)
    {
        var (text, target) = _wanted[unit];
        bool hasOrder = target == TargetState.Launched && _store[_paths.Target(unit)] == machine.Id;
        if (hasOrder && !machine.Host.IsRunning(unit))
        {
            _lateStarts[(machine.Id, unit)] = (text, _time.Now + _maxStartTime);
        }
    }

    /// <summary>Causes a failure that is repaired after a while.</summary>
    private void Break()
    {
        // Failures often occur together, so a machine that is already cut off is chosen more often.
        var machine = _random.Chance(30) && _machines.Find(other => other.Link.IsCut) is { } cut ? cut : _machines[_random.Next(_machines.Count)];
        var duration = TimeSpan.FromSeconds(_random.Of(_random.Next(5), _random.Next(60), _random.Next(900)));
        switch (machine.IsLeaving ? _random.Next(3) : _random.Next(8))
        {
            case 0 or 1:
                Note($"{machine.Id} is cut off for {duration}");
                machine.Link.Cut();
                After(duration, machine.Link.Mend);
                break;
            case 2 when IsStoreUp:
                Note($"the store is away for {duration}");
                _store.GoAway();
                _storeLost = _time.Now;
                After(duration, ReturnStore);
                break;
            case 3:
                Note($"the fleetd of {machine.Id} is killed");
                machine.Kill();
                After(TimeSpan.FromSeconds(_random.Next(10)), machine.Start);
                break;
            case 4:
                Note($"the fleetd of {machine.Id} is stopped for {duration}");
                _ = StopForAsync(machine, duration);
                break;
            case 5:
                Note($"{machine.Id} loses its power for {duration}");
                machine.LosePower();
                After(duration + TimeSpan.FromSeconds(5), machine.Start);
                break;
            case 6:
                Note($"{machine.Id} refuses starts for {duration}");
                machine.Host.Refusals = 70;
                After(duration, () => machine.Host.Refusals = 0);
                break;
            default:
                Note($"{machine.Id} goes down and comes back after {duration}");
                _ = RebootAsync(machine, duration);
                break;
        }
    }

    /// <summary>Freezes the member of etcd that a machine uses, again and again until the repair.</summary>
    private void FreezeLater() => After(TimeSpan.FromSeconds(_freezes.Next(300)), () =>
    {
        if (_time.Now >= _plan.Trouble)
        {
            return;
        }

        var machine = _machines[_freezes.Next(_machines.Count)];
        var duration = TimeSpan.FromSeconds(_freezes.Of(_freezes.Next(5), _freezes.Next(60), _freezes.Next(600)));
        Note($"the etcd member of {machine.Id} freezes for {duration}");
        machine.Link.FreezeMember(duration);
        FreezeLater();
    });

    private async Task StopForAsync(SimulatedMachine machine, TimeSpan duration)
    {
        await machine.StopAsync();
        After(duration, machine.Start);
    }

    private async Task RebootAsync(SimulatedMachine machine, TimeSpan duration)
    {
        machine.Host.IsHostStopping = true;
        await machine.StopAsync();
        machine.Host.IsHostStopping = false;
        machine.LosePower();
        After(duration + TimeSpan.FromSeconds(5), machine.Start);
    }

    /// <summary>The planted mistake: an earlier engine of coreutil removed these states.</summary>
    private void Sweep()
    {
        if (IsStoreUp)
        {
            string states = $"{_paths.Root}/states";
            var all = _store.GetAsync(states, new(IsRecursive: true), CancellationToken.None);
            foreach (string key in all.IsCompletedSuccessfully ? all.Result.Node.Nodes.Select(node => node.Key) : [])
            {
                string[] parts = key[(states.Length + 1)..].Split('/');
                if (_store[_paths.Target(parts[0])] != parts[1])
                {
                    Finish(_store.DeleteAsync(key, new(), CancellationToken.None));
                }
            }
        }

        After(TimeSpan.FromSeconds(10), Sweep);
    }

    /// <summary>The cut is shorter than the TTL, so only the unit's state tells the engine to wait for its stop.</summary>
    private void CutAndDismiss(SimulatedMachine machine)
    {
        if (IsStoreUp)
        {
            machine.Link.Cut();
            SetRole(machine, "db");
            After(_ttl / 2, machine.Link.Mend);
        }
    }

    private void ReturnStore()
    {
        if (!IsStoreUp)
        {
            _store.ComeBack();

            // An outage of less than a second may pass unnoticed.
            _storeSince = _time.Now - _storeLost > TimeSpan.FromSeconds(1) ? _time.Now : _storeSince;
        }
    }

    /// <summary>The store returns without its data. The user submits all units again at once, and confirms the new registry some time later.</summary>
    private void LoseStore()
    {
        Note("the store loses its data");
        _store.GoAway();
        _store.LoseEverything();
        _machines.ForEach(machine => machine.IsForgotten = true);
        _storeLost = _time.Now;
        After(TimeSpan.FromSeconds(_random.Next(2, 60)), () =>
        {
            ReturnStore();
            foreach (var machine in _machines)
            {
                SetRole(machine, "web");
                foreach (var unit in machine.Host.Units.Where(unit => unit.Phase == UnitPhase.Running))
                {
                    _forgotten.Add(machine.Id, unit.Name);
                }
            }

            foreach (var (unit, (text, target)) in _wanted.ToArray())
            {
                Want(unit, target, text);
            }

            Adopt();
        });
    }

    /// <summary>Lets the user confirm the registry until every machine has read the confirmation.</summary>
    private void Adopt() => After(TimeSpan.FromSeconds(_random.Next(120)), () =>
    {
        if (IsStoreUp)
        {
            Note("user confirms the registry");
            Finish(_user.AdoptAsync(CancellationToken.None));
        }

        Adopt();
    });

    private void Repair()
    {
        Note("all is repaired");
        ReturnStore();
        foreach (var machine in _machines)
        {
            SetRole(machine, "web");
            Finish(_user.SetDrainAsync(machine.Id, drain: null, CancellationToken.None));
            machine.Link.Mend();
            machine.Host.Refusals = 0;
            machine.Start();
        }
    }

    /// <summary>Returns the first difference from the wishes of the user, or null.</summary>
    private string? FindLost()
    {
        var cluster = ClusterState.Of(_store.ReadRegistry(_paths));
        if (cluster is not { Deployments: [], Move: null })
        {
            return $"an operation does not end: {cluster.Deployments.FirstOrDefault()?.Progress} {cluster.Move}";
        }

        string[] units = [.. Enumerable.Range(0, _plan.Units).Select(number => string.Create(CultureInfo.InvariantCulture, $"u{number}.service"))];
        foreach (string unit in units)
        {
            string[] copies = [.. _machines.SelectMany(machine => machine.Host.Running.Where(running => running.Name == unit)).Select(running => running.Text)];
            bool isRight = _wanted.TryGetValue(unit, out var wanted) && wanted.Target == TargetState.Launched
                ? copies is [var only] && only == (_plan.HasOperations ? cluster.Jobs.GetValueOrDefault(unit)?.Unit.Text : wanted.Text)
                : copies.Length == 0;
            if (!isRight)
            {
                return $"{copies.Length} copies of {unit} run, {(wanted.Text is null ? "and it was destroyed" : $"and the user wants it {wanted.Target}")}";
            }

            if (NeedsFence(unit) && _machines.Find(machine => machine.Host.IsRunning(unit)) is { } host && !IsFenced(unit, host.Id))
            {
                return $"{unit} is not fenced on {host.Id}";
            }
        }

        return null;
    }

    /// <summary>Called before a unit is stopped. Only its fence, the user or the shutdown of its machine may cause this.</summary>
    private void OnStop(SimulatedMachine machine, string unit)
    {
        Note($"{machine.Id} stops {unit}");
        bool isPurge = !machine.HasFleetd;
        bool isWanted = _wanted.TryGetValue(unit, out var wanted) && wanted.Target == TargetState.Launched;
        bool isExcused = _excused.Contains((machine.Id, unit)) || _unwanted.Contains((machine.Id, unit));
        bool isSecondCopy = _forgotten.ExcuseStop(machine.Id, unit);
        if (!isWanted || _plan.HasOperations || isPurge || isExcused)
        {
            return;
        }

        if (isSecondCopy)
        {
            Note($"the new registry keeps the other copy of {unit}");
            return;
        }

        Fail("disturbed", $"{machine.Id} stops {unit}, which the user wants");
    }

    private void Check()
    {
        var passed = _time.Now - _lastStep;
        _lastStep = _time.Now;
        var copies = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var machine in _machines)
        {
            bool isThere = _store[_paths.MachineObject(machine.Id)] is not null;
            machine.Absence = isThere ? TimeSpan.Zero : IsStoreUp ? machine.Absence + passed : machine.Absence;
            machine.IsForgotten &= !isThere;
            bool isGivenUp = !isThere && IsStoreUp && _time.Now - _storeSince >= _ttl && machine.Absence >= Holds.Read(_store[_paths.MachineHold(machine.Id)] ?? "0");
            foreach (var (unit, text) in machine.Host.Running)
            {
                if (_lateStarts.Remove((machine.Id, unit), out var late) && late.Text == text && _time.Now <= late.Deadline)
                {
                    _unwanted.Add((machine.Id, unit));
                }

                if (_plan.CutsAtStarts && _time.Now < _plan.Trouble && _startedTexts.Add(text))
                {
                    After(TimeSpan.Zero, () => CutAndDismiss(machine));
                }

                if (NeedsFence(unit) && machine.Fleetd?.Fence.Bars(unit) == true)
                {
                    _unwanted.Add((machine.Id, unit));
                }

                if (isGivenUp && (machine.IsForgotten || !IsFenced(unit, machine.Id)))
                {
                    _excused.Add((machine.Id, unit));
                }

                if (!_excused.Contains((machine.Id, unit)) && !copies.TryAdd(unit, machine.Id))
                {
                    Fail("twice", $"{unit} runs on {copies[unit]} and {machine.Id}");
                }
            }

            _excused.RemoveWhere(copy => copy.Machine == machine.Id && !machine.Host.IsRunning(copy.Unit));
            _unwanted.RemoveWhere(copy => copy.Machine == machine.Id && !machine.Host.IsRunning(copy.Unit));
            _forgotten.RemoveEnded(machine.Id, machine.Host.IsRunning);
            if (machine.Failure is { } failure)
            {
                Fail("fault", $"a part of {machine.Id}'s fleetd failed: {failure}");
            }

            // A watch can leave a frozen member only while another one answers.
            machine.LastIsolation = machine.Link.IsCut || !IsStoreUp ? _time.Now : machine.LastIsolation;
            if (machine.Link.Blindness > _ttl && _time.Now - machine.LastIsolation > _ttl)
            {
                Fail("blind", $"a watch of {machine.Id} has been missing an event for {machine.Link.Blindness}, at a frozen member");
            }

            if (machine.Host.Fault is { } fault)
            {
                Fail("fault", $"{machine.Id}: {fault}");
            }
        }
    }

    private void Pass(TimeSpan duration)
    {
        var end = _time.GetUtcNow() + duration;
        for (bool isRinging = true; isRinging && _failure is null;)
        {
            Do(() => isRinging = _time.TryRingNext(end));
        }
    }

    private void Do(Action work)
    {
        _thread.Run(work);
        var failure = _operation.Exception;
        Assert.True(_operation.IsCompletedSuccessfully || failure?.InnerException is FleetApiException, failure?.ToString());
        Check();
        if (_thread.Stray is { } stray)
        {
            Fail("replay", stray);
        }
    }

    private void After(TimeSpan pause, Action work) => _time.CreateTimer(_ => work(), null, pause, Timeout.InfiniteTimeSpan);

    private static void Finish(Task done)
    {
        Assert.True(done.IsCompleted, "the store did not answer its user at once");
        done.GetAwaiter().GetResult();
    }

    private string NewText() =>
        string.Create(CultureInfo.InvariantCulture, $"[Service]\nExecStart=/bin/sleep {++_version}\nTimeoutStopSec={_random.Of(1, 5, 30, 90)}\n{(_random.Chance(30) ? $"\n[X-Fleet]\n{Demand}\n" : "")}");

    private void Fail(string invariant, string what) => _failure ??= new(invariant, string.Create(CultureInfo.InvariantCulture, $"{what}, after {_time.Now}"));

    private void Note(string line) => _trace?.Add($"{_time.Now:hh\\:mm\\:ss\\.fff} {line}");
}
