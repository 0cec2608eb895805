using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Fleets;

namespace Coreutil.Tests.Fleet.Scheduling;

// The board's indexes must give the answers of a look at all units, at a cost that does not depend on their number.
public sealed class BoardTests
{
    private static readonly string[] _names = ["a.service", "ab.service", "b.service", "w@1.service", "w@12.service", "w@2.service"];
    private static readonly string[] _patterns = [.. _names, "a*", "*b.service", "w@?.service", "w@1*", "[ab].service", "\\a.service", "["];

    [Fact]
    public void Each_answer_is_that_of_a_look_at_all_units()
    {
        var machine = Machine("m") with { Memory = 1 << 30, Cpus = 2 };
        for (int seed = 0; seed < 150; seed++)
        {
            var random = new Random(seed);
            Job[] globals = [.. Enumerable.Range(0, random.Next(3)).Select(n => RandomJob(random, $"ag{n}.service", "Global=true"))];
            var board = new Board(ClusterOf([machine], globals));
            var placed = new List<Job>();
            for (int step = 0; step < 20; step++)
            {
                var job = RandomJob(random, _names[random.Next(_names.Length)]);
                var units = Placement.UnitsOn(machine, placed, globals);
                var without = Placement.UnitsOn(machine, placed.Where(other => other.Name != job.Name), globals);
                var dependents = Dependents.Of(job.Name, units.Select(unit => (unit.Name, unit.Requirements.Needs)));

                Assert.Equal(units.Select(unit => unit.Name), board.UnitsOn("m").Select(unit => unit.Name));
                Assert.Equal(Resources.Sum(units), board.UseOf(machine).Units);
                Assert.Equal(Placement.FindObstacle(job, machine, units), board.On("m").FindObstacle(job));
                Assert.Equal(
                    Placement.FindShortage(job, machine, Resources.Sum(without).Reserved),
                    board.On("m").FindShortageOnArrival(job));
                Assert.Equal(
                    units.Select(unit => unit.Name).Where(dependents.Contains).Prepend(job.Name),
                    board.StopsWith(job, "m").Select(instance => instance.Unit));

                if (placed.RemoveAll(other => other.Name == job.Name) > 0)
                {
                    board.Take(job, "m");
                }
                else
                {
                    placed.Add(job);
                    board.Place(job, "m");
                }
            }
        }
    }

    // Allocated bytes stand for the work, because they do not depend on the load of the machine.
    [Theory]
    [InlineData(true, "")]
    [InlineData(false, "")]
    [InlineData(true, "[X-Fleet]\nConflicts=%p@*.service\nMemory=1M\n")]
    [InlineData(false, "[X-Fleet]\nConflicts=%p@*.service\nMemory=1M\n")]
    public void A_plan_for_ten_times_the_units_of_a_machine_takes_about_ten_times_the_work(bool areLoaded, string rules)
    {
        long Work(int count)
        {
            string[] names = [.. Enumerable.Range(10_000, count).Select(number => $"app{number}@1.service")];
            Job[] loaded = areLoaded ? [.. names.Select(name => Job(name, on: "m").With(File(1)))] : [];
            var state = ClusterOf([Machine("m") with { Memory = 1L << 40 }], loaded);
            var files = names.ToImmutableDictionary(name => name, _ => File(2));

            long before = GC.GetAllocatedBytesForCurrentThread();
            var (steps, refusal) = DeploySteps.Plan(state, files, isRollback: false, maxUnavailable: 1, new HashSet<string>(), new());
            long work = GC.GetAllocatedBytesForCurrentThread() - before;

            Assert.Equal((count, null), (steps.Length, refusal));
            return work;
        }

        StoredUnit File(int version) => new($"{version}", $"[Service]\nExecStart=/v{version}\n{rules}");

        long few = Work(100);
        Assert.InRange(Work(1000), few, 12 * few);
    }

    private static Job RandomJob(Random random, string name, params string[] fixedRules)
    {
        string[] rules =
        [
            $"Conflicts={Pick(_patterns)}", $"Replaces={Pick(_patterns)}", $"MachineOf={Pick(_names)}", $"Memory={random.Next(100, 600)}M",
        ];
        var job = Job(name, demands: [.. rules.Where(_ => random.Next(4) == 0), .. fixedRules]);
        var resources = job.Requirements.Resources with { Cpus = random.Next(30) / 100.0 };
        ImmutableArray<string> needs = random.Next(2) == 0 ? [Pick(_names)] : [];
        return job with { Requirements = job.Requirements with { Needs = needs, Resources = resources } };

        string Pick(string[] words) => words[random.Next(words.Length)];
    }
}
