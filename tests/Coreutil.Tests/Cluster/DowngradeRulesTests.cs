using Coreutil.Cluster.Downgrades;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Machines;
using Coreutil.Tests.Fleet;

namespace Coreutil.Tests.Cluster;

// docs/guides/upgrade.md, "Downgrade". DowngradeTests goes back on real hosts.
public sealed class DowngradeRulesTests
{
    private readonly SketchedCluster _cluster = new();

    [Fact]
    public void The_rules_are_for_the_release_before_this_one()
    {
        var recorded = Directory.GetDirectories($"{Repository.Root}/tests/releases").Select(path => Version.Parse(Path.GetFileName(path)));
        var present = Version.Parse(ProgramVersion.Current);
        var previous = recorded.Where(one => one < new Version(present.Major, present.Minor)).Max()!;

        Assert.Null(DowngradeRules.WhyUnknown(previous));
        Assert.Contains("goes back only to", DowngradeRules.WhyUnknown(new(0, 5, 0)), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_unit_that_needs_the_later_release_is_named()
    {
        _cluster.Run("db", "[X-Fleet]\nPort=5432\nCheckPrimary=/primary\n");
        _cluster.Run("web", "[X-Fleet]\nPort=80\n");

        Assert.Empty(DowngradeRules.OfCluster(_cluster.Registry, Revisions.Release06));
        Assert.StartsWith(
            "db.service needs a later release for CheckPrimary=",
            Assert.Single(DowngradeRules.OfCluster(_cluster.Registry, Revisions.Release05)),
            StringComparison.Ordinal);
    }
}
