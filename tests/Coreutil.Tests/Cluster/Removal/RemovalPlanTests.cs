using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Tests.Fleet;

namespace Coreutil.Tests.Cluster.Removal;

// What the removal of the machine "w" says about its data.
public sealed class RemovalPlanTests
{
    private static readonly Host _own = new("a", "10.0.0.1", 2379, "YQ==");
    private static readonly DataUse _strict = new("w", "db.service", DataStanding.Current, DataRole.Owner, default, IsStrict: true);

    [Theory]
    [InlineData(false, HostState.Present, "^refused: .*which a strict unit needs")]
    [InlineData(true, HostState.Present, "^warning: .*the current copy")]
    [InlineData(false, HostState.Leaving, "^warning: .*the current copy")]
    public void Strict_data_needs_force_until_the_removal_has_begun(bool isForced, HostState state, string result) =>
        Assert.Matches(result, Plan(_strict, isForced: isForced, state: state));

    [Theory]
    [InlineData("w", DataStanding.BegunEmpty, "^refused: .*a second copy")]
    [InlineData("w", DataStanding.Older, "^$")]
    [InlineData("a", DataStanding.Current, "^$")]
    public void Only_a_copy_there_that_no_other_has_replaced_counts(string machine, DataStanding standing, string result) =>
        Assert.Matches(result, Plan(_strict with { Machine = machine, Standing = standing }));

    [Theory]
    [InlineData(false, "Sticky=strict", "^refused")]
    [InlineData(true, "Sticky=true", "^warning")]
    public void The_present_file_of_a_unit_elsewhere_says_whether_its_data_is_strict(bool wasStrict, string setting, string result) =>
        Assert.Matches(result, Plan(_strict with { IsStrict = wasStrict }, [Fleets.Job("db.service", on: "a", demands: [setting])]));

    [Fact]
    public void Data_that_is_about_to_move_is_no_obstacle() =>
        Assert.Equal("", Plan(_strict, [Fleets.Job("other.service", on: "w", demands: ["Sticky=true"])], movesData: true));

    [Fact]
    public void Shared_data_is_strict_and_current_if_it_is_so_for_one_of_its_units()
    {
        var guest = _strict with { Unit = "guest.service", IsStrict = false, Standing = DataStanding.BegunEmpty };
        var data = DataCatalog.Empty
            .With(new(DataKind.Volume, "a"), new(DataKind.Volume, "a", [_strict with { Machine = "a" }]))
            .With(new(DataKind.Volume, "db"), new(DataKind.Volume, "db", [guest, _strict]));

        var loss = Assert.Single(DataLoss.Find(new() { Data = data }, "w", "w"));

        Assert.True(loss.IsStrict);
        Assert.Matches("the current copy.*guest.service db.service", loss.Text);
    }

    private static string Plan(
        DataUse use, Job[]? jobs = null, bool isForced = false, HostState state = HostState.Present, bool movesData = false)
    {
        var roster = new Roster([_own, new("w", "10.0.0.2", 2379, "Yg==", IsWorker: true, state)], isClosed: true);
        var registry = new RegistrySnapshot
        {
            Jobs = Fleets.ClusterOf([], jobs ?? []).Jobs,
            Data = DataCatalog.Empty.With(new(DataKind.Volume, "db"), new(DataKind.Volume, "db", [use])),
        };
        try
        {
            var plan = RemovalPlan.Make(new(roster, registry, Members: []), "w", _own, isForced, "setup", movesData);
            return string.Concat(plan.Warnings.Select(warning => $"warning: {warning}"));
        }
        catch (JoinException refusal)
        {
            return $"refused: {refusal.Message}";
        }
    }
}
