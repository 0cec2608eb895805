using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// Runs the same unit files under systemd 252 and under unitd. The exit codes of the commands, the properties, the traces of the services, the surviving
/// processes and the order of states must be equal. A scenario may declare a difference with its reason.
/// </summary>
public sealed class DifferentialTests(DifferentialRun run) : IClassFixture<DifferentialRun>
{
    public static TheoryData<string> Names => [.. DifferentialRun.Scenarios.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void Unitd_behaves_like_systemd(string name)
    {
        NspawnHost.SkipUnlessPossible();
        var scenario = DifferentialRun.Scenarios.Single(scenario => scenario.Name == name);
        Assert.SkipUnless(scenario.IsPossible, $"this machine has no {scenario.Needed}");
        var (systemd, unitd) = run.Of(scenario);

        Assert.False(systemd.IsTimedOut, systemd.ToString());
        if (scenario.Difference is { } reason)
        {
            Assert.False(unitd.IsTimedOut, unitd.ToString());
            Assert.True(systemd != unitd, $"no longer different ({reason}): take the line out\n{systemd}");
            Assert.NotEmpty(scenario.Ours);
            Assert.All(scenario.Ours, line => Assert.Contains($"\n{line}\n", unitd.ToString(), StringComparison.Ordinal));
            return;
        }

        Assert.True(systemd == unitd, $"---- systemd\n{systemd}---- unitd\n{unitd}");
        if (run.RunsOf(name) is > 1 and var runs)
        {
            string first = $"---- systemd\n{run.FirstOf("systemd", name)}---- unitd\n{run.FirstOf("unitd", name)}";
            string warning = string.Create(CultureInfo.InvariantCulture, $"the same only after {runs} runs; the first:\n{first}");
            TestContext.Current.AddWarning(warning);
        }
    }

    [Fact]
    public void A_seed_adds_random_scenarios()
    {
        NspawnHost.SkipUnlessPossible();
        Assert.SkipWhen(RandomScenarios.Create().IsEmpty, "no random scenarios without a seed: COREUTIL_SEED=7 adds forty of them");

        Assert.Contains(Names, name => name.Data.StartsWith("random-", StringComparison.Ordinal));
    }
}
