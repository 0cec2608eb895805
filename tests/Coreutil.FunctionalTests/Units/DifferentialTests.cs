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
        var comparison = run.Of(scenario);

        string? error = comparison.FindError();

        Assert.True(error is null, $"{error}\n{comparison}");
    }

    [Fact]
    public void A_seed_adds_random_scenarios()
    {
        NspawnHost.SkipUnlessPossible();
        Assert.SkipWhen(RandomScenarios.Create().IsEmpty, "./build.sh fuzz --target scenarios runs this test");

        Assert.Contains(Names, name => name.Data.StartsWith("random-", StringComparison.Ordinal));
    }
}
