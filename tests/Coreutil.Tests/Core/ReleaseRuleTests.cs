using Coreutil.Core.CommandLine;
using Coreutil.Core.Releases;
using Coreutil.Fleet.Releases;

namespace Coreutil.Tests.Core;

// docs/reference/compatibility.md, "Releases in one cluster".
public sealed class ReleaseRuleTests
{
    [Theory]
    [InlineData("0.8.0")]
    [InlineData("0.8.0", "0.8.3")]
    [InlineData("0.8.2", "0.7.0", "0.7.1")]
    [InlineData("0.9.0", "0.10.0")]
    [InlineData("0.10.0", "0.9.0")]
    [InlineData("0.8.0", "0.4.0", "0.8.0")]
    public void A_release_works_alone_beside_an_adjacent_one_and_where_it_runs_already(string own, params string[] others) =>
        Assert.Null(FindObstacle(own, others));

    [Theory]
    [InlineData("beside 0.6.0 on n0 and n1, .* to 0.7, .* install 0.8$", "0.8.0", "0.6.0", "0.6.1")]
    [InlineData("beside 0.6.0 on n1, .* to 0.7", "0.8.0", "0.7.0", "0.6.0")]
    [InlineData("beside 0.7.0 on n0, .* to 0.8, .* install 0.9$", "0.8.0", "0.7.0", "0.9.0")]
    [InlineData("beside 0.10.0 on n1, .*: install 0.10 here$", "0.8.0", "0.9.0", "0.10.0")]
    [InlineData("beside the old release on n0, .* to 0.7", "0.8.0", "")]
    [InlineData("beside 1.8.0 on n0", "0.8.0", "1.8.0")]
    public void A_refusal_names_the_machines_and_the_steps(string refusal, string own, params string[] others) =>
        Assert.Matches(refusal, FindObstacle(own, others));

    [Fact]
    public void The_previous_release_is_the_last_recorded_one_before_this_tree()
    {
        var before = ReleaseRule.Before(Version.Parse(ProgramVersion.Current));

        Assert.Equal(before, ReleaseRule.ReleaseOf(PreviousRelease.Version));
        Assert.True(Directory.Exists($"{Repository.Root}/tests/releases/{PreviousRelease.Version}"));
    }

    private static string? FindObstacle(string own, string[] others) =>
        ReleaseRule.FindObstacle(own, others.Select((version, index) => new RunningRelease($"n{index}", version)));
}
