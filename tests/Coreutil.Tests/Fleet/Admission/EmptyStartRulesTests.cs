using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: no unit starts without its data unnoticed, and no refusal is a false alarm.
public sealed class EmptyStartRulesTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("db wal", Ruling.Accepted)]
    [InlineData("wal", Ruling.Refused)]
    [InlineData("wal new", Ruling.Refused)]
    public void A_renamed_strict_unit_does_not_exchange_its_data_for_an_empty_place(string directories, Ruling expected)
    {
        _cluster.Add("db", Service("Sticky=strict", "db wal"), on: "m2");

        var verdict = _cluster.JudgeRename("db", Unit("pg", Service("Sticky=strict", directories)));

        Assert.Equal(expected, verdict.About("does not name its data"));
    }

    [Theory]
    [InlineData("state:old", DataRole.Owner, DataStanding.BegunEmpty, "Sticky=true", Ruling.Noted)]
    [InlineData("state:old", DataRole.Owner, DataStanding.Older, "Sticky=true", Ruling.Accepted)]
    [InlineData("state:old", DataRole.NonOwner, DataStanding.Current, "Sticky=true", Ruling.Accepted)]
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

    [Theory]
    [InlineData(ProposalKind.Deployment, "", "", Ruling.Refused)]
    [InlineData(ProposalKind.Deployment, "", "state:db", Ruling.Noted)]
    [InlineData(ProposalKind.Deployment, "", "state:other", Ruling.Refused)]
    [InlineData(ProposalKind.Deployment, "Sticky=false", "", Ruling.Noted)]
    [InlineData(ProposalKind.Command, "", "", Ruling.Noted)]
    [InlineData(ProposalKind.Command, "Port=auto", "", Ruling.Refused)]
    public void A_file_drops_all_data_if_it_or_the_command_says_so(ProposalKind kind, string demands, string abandoned, Ruling expected)
    {
        _cluster.Add("db", Service("Sticky=strict"), on: "m1");
        var proposal = new Proposal(_cluster.Registry, [Unit("db", Text("db", demands))]) { Kind = kind, Abandons = [abandoned] };

        Assert.Equal(expected, AdmissionRules.Judge(proposal).About("does not name its data state:db"));
    }

    [Theory]
    [InlineData(null, Ruling.Refused)]
    [InlineData(TargetState.Inactive, Ruling.Refused)]
    [InlineData(TargetState.Loaded, Ruling.Noted)]
    public void A_strict_instance_is_not_newly_loaded_in_the_place_of_another(TargetState? present, Ruling expected)
    {
        var instance = Unit("db@2", Service("Sticky=strict"));
        _cluster.RecordUse("state:db", "db@1");
        if (present is { } target)
        {
            _cluster.Set(instance with { TargetState = target });
        }

        Assert.Equal(expected, Deploy(instance).About("each instance has"));
    }

    [Fact]
    public void A_socket_is_no_empty_place()
    {
        _cluster.Add("db", Container("Volume=a:/a\nVolume=b:/b", "Sticky=strict"), on: "m1");

        var verdict = Deploy(Unit("db", Container("Volume=a:/a\nVolume=/run/s:/s", "Sticky=strict")));

        Assert.Equal(Ruling.Refused, verdict.About("its data volume:b, which stays"));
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
    [InlineData("db@2", TargetState.Loaded, Ruling.Noted)]
    [InlineData("db@2", TargetState.Launched, Ruling.Accepted)]
    [InlineData("db@3", TargetState.Loaded, Ruling.Accepted)]
    public void Only_a_new_instance_without_a_running_sibling_seems_to_take_its_place(string unit, TargetState first, Ruling expected)
    {
        _cluster.RecordUse("state:db", "db@3");
        _cluster.Add("db@1", Service("Sticky=true"), on: "m2", first);

        Assert.Equal(expected, Deploy(Unit(unit, Service("Sticky=true\nConflicts=db@*"))).About("each instance has"));
    }

    [Theory]
    [InlineData("other", null, true)]
    [InlineData("other", "blog", false)]
    [InlineData("shop-db", null, false)]
    public void Only_a_first_start_forgets_the_adoption_of_a_unit_without_an_application(string otherUser, string? app, bool isNamed)
    {
        _cluster.RecordUse("state:old", "db", app);
        _cluster.RecordUse("state:old", otherUser, "shop");

        Assert.Equal(isNamed, Names(Deploy(Unit("shop-db", Service("Sticky=true"), "shop")), "deploy with --adopt"));
    }

    [Theory]
    [InlineData("adopted", "volume:other", true)]
    [InlineData("shop-web", "volume:other", false)]
    [InlineData("adopted", "volume:shop-data", false)]
    public void The_volume_of_an_outsider_is_missed_only_by_an_adoption_without_its_own(string companion, string own, bool isNamed)
    {
        _cluster.RecordUse("volume:data", "db");
        _cluster.RecordUse(own, "shop-pg", "shop");

        var verdict = Deploy(Unit("shop-pg", Container("Volume=shop-data:/d"), "shop"), Unit(companion, Text("v"), "shop"));

        Assert.Equal(isNamed, Names(verdict, "gets the empty volume"));
    }

    /// <summary>One refusal has all data that a command leaves, whichever rule has found it.</summary>
    private static bool Names(Verdict verdict, string words) => verdict.Refusal?.Contains(words, StringComparison.Ordinal) == true;

    private Verdict Deploy(params Job[] units) => _cluster.Judge(ProposalKind.Deployment, units);
}
