using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: who may name the data of an application.
public sealed class DataOwnerRulesTests
{
    private const string InUse = "is in use by";

    private readonly SketchedCluster _cluster = new();

    [Fact]
    public void A_present_unit_of_an_application_does_not_gain_the_data_of_an_outsider()
    {
        _cluster.Run("other", Database());
        _cluster.Run("shop-web", Text("v"), app: "shop");

        Assert.Equal(Ruling.Refused, Deploy(Unit("shop-web", Database(), "shop")).About(InUse));
    }

    [Theory]
    [InlineData("shop", "somebody", Ruling.Refused)]
    [InlineData("shop", "new", Ruling.Noted)]
    [InlineData(null, "somebody", Ruling.Refused)]
    [InlineData(null, "new", Ruling.Noted)]
    public void A_start_reaches_the_data_of_another_application_only_if_the_unit_has_had_it(string? app, string user, Ruling expected)
    {
        _cluster.Run("blog-db", Database(), app: "blog");
        _cluster.RecordUse("state:db", user, app, sharesWith: "blog-db.service");

        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, Unit("new", Database(), app)).About(InUse));
    }

    [Theory]
    [InlineData("Conflicts=shop-db.service", Ruling.Accepted)]
    [InlineData("MachineID=m2", Ruling.Accepted)]
    [InlineData("", Ruling.Refused)]
    public void An_outsider_that_never_meets_the_application_may_have_the_same_directory(string place, Ruling expected)
    {
        _cluster.Run("shop-db", Database("MachineID=m1"), app: "shop");

        Assert.Equal(expected, Deploy(Unit("other", Database(place))).About(InUse));
    }

    [Theory]
    [InlineData("other", "/srv/files", "Sticky=false", Ruling.Noted)]
    [InlineData("other", "/srv/files", "", Ruling.Refused)]
    [InlineData("web", "/run/app.sock", "", Ruling.Noted)]
    [InlineData("web", "/srv/files", "Sticky=false", Ruling.Refused)]
    public void A_lasting_path_of_an_application_is_refused_if_strict_or_to_a_twin(string unit, string path, string line, Ruling expected)
    {
        string text = Container($"Volume={path}:/mnt", line);
        _cluster.Run("shop-web", text, app: "shop");

        Assert.Equal(expected, Deploy(Unit(unit, text)).About(InUse));
    }

    [Theory]
    [InlineData("db", Ruling.Refused)]
    [InlineData("heir", Ruling.Noted)]
    public void Only_another_name_takes_over_the_data_of_a_destroyed_application(string unit, Ruling expected)
    {
        _cluster.RecordUse("state:db", "shop-db", "shop");

        Assert.Equal(expected, Deploy(Unit(unit, Database())).About("has the data of the application shop"));
    }

    [Theory]
    [InlineData("shop", Ruling.Accepted)]
    [InlineData("blog", Ruling.Noted)]
    public void A_dump_gets_no_warning_while_the_application_has_its_data_under_a_new_name(string owner, Ruling expected)
    {
        _cluster.RecordUse("state:db", "shop-db", "shop");
        _cluster.Run($"{owner}-pg", Database(), app: owner);

        Assert.Equal(expected, Deploy(Unit("dump", Database("Once=true"))).About("has the data of the application shop"));
    }

    [Theory]
    [InlineData("Volume=data:/d", Ruling.Accepted)]
    [InlineData("Volume=shop-data:/d", Ruling.Refused)]
    public void An_adopted_unit_may_drop_its_announced_key_but_not_its_volume(string volume, Ruling expected)
    {
        _cluster.Run("db", Container("Volume=data:/d", "Announce=/db"));

        Assert.Equal(expected, Deploy(Unit("db", Container(volume), "shop")).About("has its data in Volume=data"));
    }

    [Theory]
    [InlineData("state:db", Ruling.Accepted)]
    [InlineData("state:old", Ruling.Refused)]
    public void A_forgotten_adoption_is_named_only_if_it_leaves_data_behind(string data, Ruling expected)
    {
        _cluster.RecordUse(data, "db");

        Assert.Equal(expected, Deploy(Unit("shop-db", Database(), "shop")).About("starts empty"));
    }

    [Theory]
    [InlineData("shop", Ruling.Refused)]
    [InlineData("blog", Ruling.Accepted)]
    public void A_new_volume_is_named_if_the_application_has_had_it_without_the_prefix(string owner, Ruling expected)
    {
        _cluster.RecordUse("volume:data", "db", owner);

        var verdict = Deploy(Unit("shop-pg", Container("Volume=shop-data:/d"), "shop"), Unit("adopted", Text("v"), "shop"));

        Assert.Equal(expected, verdict.About("gets the empty volume:shop-data"));
    }

    [Fact]
    public void A_renamed_unit_goes_on_sharing_with_an_outsider()
    {
        _cluster.Run("other", Database());
        _cluster.Run("shop-db", Database(), app: "shop");
        _cluster.RecordUse("state:db", "shop-db", "shop", sharesWith: "other.service");

        Assert.Null(_cluster.JudgeRename("shop-db", Unit("shop-pg", Database(), "shop")).Refusal);
    }

    [Theory]
    [InlineData("Sticky=true", TargetState.Loaded, Ruling.Refused)]
    [InlineData("Sticky=true", TargetState.Inactive, Ruling.Accepted)]
    [InlineData("Port=auto", TargetState.Launched, Ruling.Refused)]
    [InlineData("", TargetState.Launched, Ruling.Refused)]
    public void A_command_is_judged_if_it_loads_the_unit(string demands, TargetState target, Ruling expected)
    {
        _cluster.Run("shop-db", Database(), app: "shop");
        var unit = Unit("other", Service(demands, "own db/inner")) with { TargetState = target };

        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, unit).About(InUse));
    }

    [Theory]
    [InlineData("db", Ruling.Noted)]
    [InlineData("db wal", Ruling.Refused)]
    public void Two_applications_that_share_one_directory_get_no_second_one(string directories, Ruling expected)
    {
        _cluster.Run("blog-db", Service("", "db wal"), app: "blog");
        _cluster.Run("shop-db", Service(""), app: "shop");
        _cluster.RecordUse("state:wal", "shop-db", "shop");

        Assert.Equal(expected, Deploy(Unit("shop-db", Service("", directories), "shop")).About(InUse));
    }

    [Theory]
    [InlineData("db@2", null, Ruling.Refused)]
    [InlineData("db@2", "blog", Ruling.Noted)]
    [InlineData("shop-db@2", "shop", Ruling.Accepted)]
    [InlineData("db@3", null, Ruling.Accepted)]
    public void The_data_of_a_destroyed_instance_is_open_to_its_application_and_its_former_users(string unit, string? app, Ruling expected)
    {
        _cluster.RecordUse("state:db/inner", "shop-db@1", "shop");
        _cluster.RecordUse("state:db", "db@3");
        var proposal = new Proposal(_cluster.Registry, [Unit(unit, Database(), app)]) { Kind = ProposalKind.Deployment, App = app };

        var verdict = AdmissionRules.Judge(proposal with { Abandons = ["state:db"] });

        Assert.Equal(expected, verdict.About("has the data of the application shop"));
    }

    [Theory]
    [InlineData("second", Ruling.Noted)]
    [InlineData("shop-db", Ruling.Accepted)]
    public void The_volume_of_a_destroyed_outsider_is_named_until_the_unit_has_used_it(string user, Ruling expected)
    {
        _cluster.RecordUse("volume:shop-data", "files");
        _cluster.RecordUse("volume:shop-data", user, "shop");

        Assert.Equal(expected, Deploy(Unit("shop-db", Container("Volume=shop-data:/d"), "shop")).About("of the destroyed files"));
    }

    private static string Database(string demands = "") => Text("db", $"Sticky=true\n{demands}", "StateDirectory=db\n");

    private Verdict Deploy(params Job[] units) => _cluster.Judge(ProposalKind.Deployment, units);
}
