using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Scheduling;

// docs/reference/data.md: the copies that concern one unit.
public sealed class DataViewTests
{
    private readonly SketchedCluster _fleet = new();

    [Theory]
    [InlineData("Volume=a:/a:ro\nVolume=b:/b", "Sticky=true", "volume:a/NonOwner volume:b/Owner")]
    [InlineData("Volume=a:/a:ro\nVolume=/run/b:/b", "Sticky=true", "volume:a/NonOwner unit:db.service/Owner")]
    [InlineData("[Service]\nStateDirectory=db:link", "Sticky=true\nOnce=true", "state:db/Command")]
    [InlineData("Volume=%S/db:/a\nVolume=/srv/../var/lib/wal:/b", "Sticky=true", "state:db/Owner state:wal/Owner")]
    public void A_unit_owns_what_it_writes(string lines, string demands, string roles)
    {
        var job = Unit("db", Container(lines, demands));

        Assert.Equal(roles, string.Join(' ', DataView.PlacesOf(job).Select(place => $"{place}/{DataView.RoleOf(job, place)}")));
    }

    [Theory]
    [InlineData("state:shop", DataRole.Owner, 1)]
    [InlineData("state:shop/a/db/b/c", DataRole.Owner, 1)]
    [InlineData("state:shop", DataRole.NonOwner, 0)]
    public void A_directory_around_or_inside_counts_if_a_sticky_unit_has_had_it(string data, DataRole role, int homes)
    {
        _fleet.RecordUse(data, new DataUse("m2", "other.service", DataStanding.Current, role, default));

        Assert.Equal(homes, ViewOf("db", Service("Sticky=true", "shop/a/db")).Homes.Length);
    }

    [Theory]
    [InlineData("db.service", DataRole.NonOwner, "Sticky=true", true)]
    [InlineData("db.service", DataRole.NonOwner, "", false)]
    [InlineData("other.service", DataRole.NonOwner, "Sticky=true", false)]
    [InlineData("other.service", DataRole.Command, "", true)]
    public void Data_is_kept_if_its_user_was_or_has_become_sticky(string user, DataRole role, string demands, bool isKept)
    {
        Record(user, "m2", role);

        Assert.Equal(isKept, ViewOf("db", Service(demands)).IsAwayOn("m1"));
    }

    [Fact]
    public void The_dump_of_a_sibling_does_not_draw_an_instance_to_that_copy()
    {
        Record("db@1.service", "m2", DataRole.Owner);
        Record("dump.service", "m2", DataRole.Command);

        Assert.Empty(ViewOf("db@2", Service("Sticky=strict")).Homes);
    }

    [Fact]
    public void Two_instances_that_have_shared_a_machine_both_return_to_it()
    {
        Record("db@1.service", "m2", DataRole.Owner);
        Record("db@2.service", "m2", DataRole.Owner);

        _fleet.Add("db@2", Service("Sticky=true"));

        Assert.Equal(["+db@2.service@m2"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void The_empty_start_of_a_sibling_is_its_own_data()
    {
        Record("db@1.service", "m2", DataRole.Owner, DataStanding.BegunEmpty);

        Assert.Equal(["m2"], ViewOf("db@2", Service("Sticky=true")).Foreign);
    }

    [Theory]
    [InlineData("m1", DataRole.Owner, DataStanding.BegunOlder, 1)]
    [InlineData("m2", DataRole.Owner, DataStanding.BegunEmpty, 0)]
    [InlineData("m1", DataRole.Command, DataStanding.BegunEmpty, 0)]
    [InlineData("m1", DataRole.Command, DataStanding.Current, 0)]
    public void Only_the_start_of_a_service_elsewhere_needs_a_choice(string machineId, DataRole role, DataStanding standing, int unchosen)
    {
        Record("old.service", "m2", DataRole.Owner);
        Record("other.service", machineId, role, standing);

        var view = ViewOf("db", Service("Sticky=strict"));

        Assert.Equal(("m2", unchosen), (Assert.Single(view.Homes), view.Unchosen.Length));
    }

    [Theory]
    [InlineData(DataRole.Command, true)]
    [InlineData(DataRole.NonOwner, false)]
    public void Only_the_old_files_of_a_sticky_unit_spoil_an_empty_start(DataRole role, bool isSpoiled)
    {
        Record("db.service", "m2", role, DataStanding.Older);

        Assert.Equal(isSpoiled, ViewOf("db", Service("")).IsSpoiledOn("m2"));
    }

    [Theory]
    [InlineData("strict", "Sticky=true", false)]
    [InlineData("strict", "Sticky=true\nOnce=true", true)]
    [InlineData("true", "Once=true", false)]
    public void A_job_is_strict_if_one_of_its_services_is_but_not_if_only_one_is_silent(string sticky, string demands, bool isStrict)
    {
        _fleet.Add("db@1", Service($"Sticky={sticky}"), on: "m2");
        _fleet.Add("db@2", Service("Sticky=true"), on: "m3");
        _fleet.Lose("m3");

        Assert.Equal(isStrict, ViewOf("other", Service(demands)).IsStrict);
    }

    [Fact]
    public void A_job_waits_for_a_silent_machine_only_until_its_service_is_unloaded()
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m3");
        _fleet.Lose("m3");
        Assert.True(ViewOf("dump", Service("Once=true")).IsStrict);

        _fleet.Unload("db");

        Assert.False(ViewOf("dump", Service("Once=true")).IsStrict);
    }

    [Fact]
    public void A_dump_that_demands_another_machine_gets_no_copy_of_its_own()
    {
        _fleet.Add("db", Service("Sticky=strict\nMachineID=m2"), on: "m2");

        Assert.True(ViewOf("dump", Dump("MachineID=m1")).IsAwayOn("m1"));
    }

    [Theory]
    [InlineData(TargetState.Inactive, OperationPhase.Running, 1)]
    [InlineData(TargetState.Inactive, OperationPhase.Done, 0)]
    [InlineData(TargetState.Launched, OperationPhase.Running, 0)]
    public void A_conflicting_unit_yields_its_copy_only_when_a_deployment_unloads_it(TargetState target, OperationPhase phase, int homes)
    {
        _fleet.Set(_fleet.Add("old", Service("Sticky=true"), on: "m2") with { TargetState = target });
        var step = new DeployStep("db.service", "hash", Healthy: [], TargetState.Launched, RunsOnce: false);
        _fleet.AddDeployment(phase, step with { Renames = new("old.service", TargetState.Launched) });

        Assert.Equal(homes, ViewOf("db", Service("Sticky=true\nConflicts=old.service")).Homes.Length);
    }

    private void Record(string unit, string machineId, DataRole role, DataStanding standing = DataStanding.Current) =>
        _fleet.RecordUse("state:db", new DataUse(machineId, unit, standing, role, default));

    private DataView ViewOf(string unit, string text) => Assert.Single(DataView.Of(_fleet.Add(unit, text), _fleet.State));
}
