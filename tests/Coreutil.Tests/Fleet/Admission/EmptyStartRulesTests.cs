using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: no unit starts without its data unnoticed, and no warning is a false alarm.
public sealed class EmptyStartRulesTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("db wal", Ruling.Accepted)]
    [InlineData("wal", Ruling.Warned)]
    [InlineData("wal new", Ruling.Refused)]
    public void A_renamed_strict_unit_does_not_exchange_its_data_for_an_empty_place(string directories, Ruling expected)
    {
        _cluster.Add("db", Service("Sticky=strict", "db wal"), on: "m2");

        var verdict = _cluster.JudgeRename("db", Unit("pg", Service("Sticky=strict", directories)));

        Assert.Equal(expected, verdict.About("does not name its data"));
    }

    [Theory]
    [InlineData("state:old", DataRole.Owner, DataStanding.BegunEmpty, "Sticky=true", Ruling.Warned)]
    [InlineData("state:old", DataRole.Owner, DataStanding.Older, "Sticky=true", Ruling.Accepted)]
    [InlineData("state:old", DataRole.Guest, DataStanding.Current, "Sticky=true", Ruling.Accepted)]
    [InlineData("state:old", DataRole.Owner, DataStanding.Current, "", Ruling.Accepted)]
    [InlineData("unit:db.service", DataRole.Owner, DataStanding.Current, "Sticky=true", Ruling.Accepted)]
    public void A_unit_leaves_only_data_that_it_owns(string data, DataRole role, DataStanding standing, string demands, Ruling expected)
    {
        _cluster.RecordUse(data, "other");
        _cluster.RecordUse(data, new DataUse("m2", "db.service", standing, role, default));

        Assert.Equal(expected, Deploy(Unit("db", Service(demands))).About("does not name its data"));
    }

    [Fact]
    public void A_strict_unit_may_gain_a_directory_after_an_earlier_release_has_dropped_one()
    {
        _cluster.RecordUse("state:old", "db");
        _cluster.Add("db", Service("Sticky=strict"), on: "m1");

        Assert.Equal(Ruling.Accepted, Deploy(Unit("db", Service("Sticky=strict", "db new"))).About("does not name its data"));
    }

    [Fact]
    public void A_socket_is_no_empty_place()
    {
        _cluster.Add("db", Container("Volume=a:/a\nVolume=b:/b", "Sticky=strict"), on: "m1");

        Assert.Equal(Ruling.Warned, Deploy(Unit("db", Container("Volume=a:/a\nVolume=/run/s:/s", "Sticky=strict"))).About("which stays"));
    }

    [Theory]
    [InlineData("db", "db", Ruling.Accepted)]
    [InlineData("db", "db new", Ruling.Refused)]
    [InlineData("other", "other", Ruling.Accepted)]
    public void Absent_data_refuses_only_a_deployment_that_gives_its_unit_more(string unit, string directories, Ruling expected)
    {
        _cluster.RecordUse("state:db", "db");
        _cluster.Add("db", Service("Sticky=strict"));
        _cluster.Lose("m1");

        Assert.Equal(expected, Deploy(Unit(unit, Service("Sticky=strict", directories))).About("waits for its data"));
    }

    [Theory]
    [InlineData("db@2", TargetState.Loaded, Ruling.Warned)]
    [InlineData("db@2", TargetState.Launched, Ruling.Accepted)]
    [InlineData("db@3", TargetState.Loaded, Ruling.Accepted)]
    public void Only_a_new_instance_without_a_running_sibling_seems_to_take_its_place(string unit, TargetState first, Ruling expected)
    {
        _cluster.RecordUse("state:db", "db@3");
        _cluster.Add("db@1", Service("Sticky=true"), on: "m2", first);

        Assert.Equal(expected, Deploy(Unit(unit, Service("Sticky=true"))).About("each instance has"));
    }

    [Theory]
    [InlineData("other", null, Ruling.Warned)]
    [InlineData("other", "blog", Ruling.Accepted)]
    [InlineData("shop-db", null, Ruling.Accepted)]
    public void Only_a_first_start_forgets_the_adoption_of_a_unit_without_an_application(string otherUser, string? app, Ruling expected)
    {
        _cluster.RecordUse("state:old", "db", app);
        _cluster.RecordUse("state:old", otherUser, "shop");

        Assert.Equal(expected, Deploy(Unit("shop-db", Service("Sticky=true"), "shop")).About("deploy with --adopt"));
    }

    [Theory]
    [InlineData("adopted", "volume:other", Ruling.Warned)]
    [InlineData("shop-web", "volume:other", Ruling.Accepted)]
    [InlineData("adopted", "volume:shop-data", Ruling.Accepted)]
    public void The_volume_of_an_outsider_is_missed_only_by_an_adoption_without_its_own(string companion, string own, Ruling expected)
    {
        _cluster.RecordUse("volume:data", "db");
        _cluster.RecordUse(own, "shop-pg", "shop");

        var verdict = Deploy(Unit("shop-pg", Container("Volume=shop-data:/d"), "shop"), Unit(companion, Text("v"), "shop"));

        Assert.Equal(expected, verdict.About("gets the empty volume"));
    }

    private Verdict Deploy(params Job[] units) => _cluster.Judge(ProposalKind.Deployment, units);
}
