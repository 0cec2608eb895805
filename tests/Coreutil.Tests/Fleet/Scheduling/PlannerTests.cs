using System.Text.Json;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Scheduling;

// FullPass compares each pass with one over the whole cluster.
public sealed class PlannerTests
{
    private static readonly string[] _machines = [.. Enumerable.Range(1, 8).Select(number => $"m{number}")];

    private static readonly string[] _units =
        ["a.service", "a.timer", "b.service", "b.socket", "c.service", "d.path", "d.service", "w@1.service", "w@2.service", "w@3.service"];

    private readonly RegistryView _view = new();
    private ulong _index;

    public static TheoryData<int> Seeds =>
        [.. Enumerable.Range(TestSetting.Of("COREUTIL_FLEETS_FROM", 1), TestSetting.Of("COREUTIL_FLEETS_SEEDS", 4))];

    [Theory]
    [SlowTest]
    [MemberData(nameof(Seeds))]
    public void After_any_changes_it_decides_like_a_pass_over_the_whole_cluster(int seed)
    {
        var random = new SeededRandom((ulong)seed);
        var planner = new Planner(_view.TakeChanges().Snapshot, new FullPass());
        for (int pass = 0; pass < 2500; pass++)
        {
            while (random.Chance(55))
            {
                ChangeAnything(random);
            }

            var (snapshot, changes) = _view.TakeChanges();
            planner = changes is null ? new(snapshot, new FullPass()) : planner;
            planner.Follow(snapshot, changes ?? new());
            Assert.Equal(Describe(new(snapshot)), Describe(planner.Registry));
            Pass(planner, random);
        }
    }

    [Fact]
    public void The_work_for_one_unit_and_for_a_lost_machine_does_not_grow_with_the_cluster()
    {
        var (small, large) = (new PlannerTests().CountAllocations(machines: 30), CountAllocations(machines: 600));

        Assert.InRange(large.Placing, 1, 2 * small.Placing);
        Assert.InRange(large.Losing, 1, 2 * small.Losing);
    }

    private static string Describe(RegistryIndex index) => string.Join(
        '|',
        _machines.Select(index.JobsOn).Concat(_machines.Select(index.StatesOn)).Concat([index.Homeless, index.Troubled, index.Absent])
            .Select(names => string.Join(',', names)));

    private static string AnyRule(SeededRandom random) => random.Of(
        $"MachineOf={random.Of(_units)}", $"Conflicts={random.Of(_units)}", $"Replaces={random.Of(_units)}", "Conflicts=w@*",
        "MachineMetadata=disk=ssd", "MachineMetadata=disk=ssd", $"MachineID={random.Of(_machines)}", "Sticky=true", "Memory=600M",
        "Memory=300M", random.Chance(50) ? "Global=true" : "Once=true");

    /// <summary>Allocated bytes stand for the work, because they do not depend on the load of the machine.</summary>
    private (long Placing, long Losing) CountAllocations(int machines)
    {
        for (int number = 0; number < machines * 10; number++)
        {
            Register($"m{number % machines}", "disk=hdd");
            Submit($"w@{number}.service", "Conflicts=db@*");
        }

        Submit("nowhere.service", "MachineMetadata=disk=ssd");
        var planner = new Planner(_view.TakeChanges().Snapshot);
        Settle();
        Submit("w@new.service", "Conflicts=db@*");
        long placing = Settle();
        _view.Remove("machines/m9/object", isDeliberate: false);
        return (placing, Settle());

        long Settle()
        {
            long bytes = 0;
            for (bool isBusy = true; isBusy;)
            {
                var (snapshot, changes) = _view.TakeChanges();
                long before = GC.GetAllocatedBytesForCurrentThread();
                planner.Follow(snapshot, changes!);
                var state = ClusterState.Of(snapshot, []);
                Decision[] decisions = [.. planner.Decide(state, int.MaxValue).Where(decision => decision is not Decision.Wait)];
                var plan = planner.Assign(state, decisions);
                bytes += GC.GetAllocatedBytesForCurrentThread() - before;
                Array.ForEach(decisions, CarryOut);
                CarryOut(plan);
                isBusy = decisions.Length > 0;
            }

            // This pass reads the assignments of the last one.
            var (last, written) = _view.TakeChanges();
            planner.Follow(last, written!);
            Assert.Equal(["nowhere.service"], planner.Decide(ClusterState.Of(last, []), 1).Select(decision => decision.UnitName));
            return bytes;
        }
    }

    /// <summary>The store refuses some decisions, and some passes end before their assignments.</summary>
    private void Pass(Planner planner, SeededRandom random)
    {
        var state = ClusterState.Of(planner.Registry.Snapshot, planner.Registry.Absent.Where(_ => random.Chance(50)));
        var decisions = planner.Decide(state, most: random.Of(1, 2, 1000, 1000));
        Decision[] accepted = [.. decisions.Where(decision => decision is not Decision.Wait && random.Chance(85))];
        Array.ForEach(random.Chance(95) ? accepted : [], CarryOut);
        if (random.Chance(80) && planner.Assign(state, accepted) is var plan && random.Chance(90))
        {
            CarryOut(plan);
        }
    }

    private void CarryOut(Decision decision) => Put($"job/{decision.UnitName}/target", (decision as Decision.Schedule)?.MachineId);

    private void CarryOut(AssignmentPlan plan)
    {
        plan.Written.ToList().ForEach(pair => Put($"x-assigned/{pair.Key}", RegistryJson.WriteAssignment(pair.Value)));
        plan.Removed.ToList().ForEach(id => Put($"x-assigned/{id}", null));
    }

    private void ChangeAnything(SeededRandom random)
    {
        var (unit, machine) = (random.Of(_units), random.Of(_machines));
        var job = _view.Snapshot().Jobs.GetValueOrDefault(unit);
        string activity = random.Of("active", "failed");
        var state = new PublishedState(unit, job?.TargetMachine ?? machine, new("loaded", activity, "x"), job?.Unit.Hash ?? "");
        var move = new Move([unit], [], job?.TargetMachine ?? "m1", machine, IsDrain: false, HasLeft: random.Chance(30));
        Action change = random.Next(100) switch
        {
            < 18 => () => Submit(unit, [.. Enumerable.Range(0, random.Next(3)).Select(_ => AnyRule(random))]),
            < 21 => () => Put($"job/{unit}", null),
            < 31 => () => Put($"job/{unit}/target-state", random.Of("inactive", "loaded", "launched", "launched")),
            < 37 => () => Put($"job/{unit}/target", random.Chance(70) ? machine : null),
            < 42 => () => Put($"job/{unit}/job-state", job?.TargetMachine),
            < 50 => () => Put($"states/{unit}/{state.MachineId}", RegistryJson.WriteState(state)),
            < 66 => () => Put($"states/{unit}", null),
            < 81 => () => Register(machine, random.Of("disk=ssd", "disk=hdd", "disk=hdd"), isNative: random.Chance(98)),
            < 89 => () => Put($"machines/{machine}/object", null),
            < 91 => () => Put($"x-assigned/{machine}", random.Of("{", null)),
            < 93 => () => Put($"x-drained/{machine}", random.Of("true", null, null)),
            < 95 => () => Put("x-moves/current", random.Of(JsonSerializer.Serialize(move, OperationJson.Default.Move), null)),
            < 99 => () => Put("x-registry/settling", random.Of("true", null, null, null, null)),
            _ => () => Put("x-registry/epoch", random.Of("one", "two")),
        };
        change();
    }

    private void Register(string id, string metadata, bool isNative = true) => Put(
        $"machines/{id}/object",
        RegistryJson.WriteMachine(Fleets.Machine(id, metadata) with { IsNative = isNative, Memory = 1 << 30, Cpus = 1 }));

    private void Submit(string name, params string[] rules)
    {
        string text = $"[Unit]\nDescription=x\n\n[X-Fleet]\n{string.Join('\n', rules)}\n";
        Put($"unit/{UnitText.HashOf(text)}", RegistryJson.WriteUnit(new(UnitText.HashOf(text), text)));
        Put($"job/{name}/object", RegistryJson.WriteJobObject(name, JobVersion.Of(UnitText.HashOf(text))));
        Put($"job/{name}/target-state", "launched");
    }

    private void Put(string key, string? value) =>
        _ = value is null ? _view.Remove(key, isDeliberate: false) : _view.Set(key, new(value, ++_index));
}
