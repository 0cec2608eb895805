using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Deployments;

// A deployment reserves the units that its files can displace.
public sealed class RivalClaimsTests
{
    [Theory]
    [InlineData("", "Conflicts=db*", "", Reservation.Exclusive)]
    [InlineData("", "Conflicts=*b.service", "", Reservation.Exclusive)]
    [InlineData("", "Replaces=db.service", "", Reservation.Exclusive)]
    [InlineData("Conflicts=db*", "", "", Reservation.Exclusive)]
    [InlineData("", "Conflicts=web*", "Conflicts=w?b.service", Reservation.Exclusive)]
    [InlineData("", "Conflicts=web*", "Conflicts=db*", null)]
    public async Task A_pattern_of_either_unit_makes_a_rival(string oldRule, string newRule, string ruleOfOther, string? use)
    {
        var cluster = new SketchedCluster();
        cluster.Run("web.service", Text(version: 1, oldRule));
        cluster.Run("db.service", Text(version: 1, ruleOfOther), on: "m2");

        var plan = await cluster.PlanAsync(SketchedCluster.DryRun(("web.service", Text(version: 2, newRule))));

        Assert.Equal(use, plan.Reservation.Claims.GetValueOrDefault("unit db"));
    }

    // Allocated bytes stand for the work, because they do not depend on the load of the machine.
    [Fact]
    public void A_plan_for_ten_times_the_machines_takes_about_ten_times_the_work()
    {
        const string Rule = "Conflicts=%p@*";
        long few = Work(30);
        Assert.InRange(Work(300), few, 15 * few);

        static long Work(int machines)
        {
            var cluster = new SketchedCluster();
            for (int number = 1; number <= machines; number++)
            {
                cluster.Set(cluster.Registry.Machines["m1"] with { Id = $"m{number}" });
                cluster.Run($"web@{number}.service", Text(version: 1, Rule), on: $"m{number}");
                cluster.Run($"app{number}@1.service", Text(version: 1, Rule), on: $"m{number}");
            }

            long before = GC.GetAllocatedBytesForCurrentThread();
            var planning = cluster.PlanAsync(SketchedCluster.DryRun(("web@.service", Text(version: 2, Rule))));
            Assert.True(planning.IsCompletedSuccessfully, "the whole plan must be made on this thread");
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private static string Text(int version, string rule) => $"[Service]\nExecStart=/v{version}\n[X-Fleet]\n{rule}\n";
}
