using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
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
    [InlineData("shop", "new", Ruling.Warned)]
    [InlineData(null, "somebody", Ruling.Refused)]
    [InlineData(null, "new", Ruling.Warned)]
    public void A_start_reaches_the_data_of_another_application_only_if_the_unit_has_had_it(string? app, string user, Ruling expected)
    {
        _cluster.Run("blog-db", Database(), app: "blog");
        _cluster.RecordUse("state:db", user, app);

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
    [InlineData("other", "/srv/files", Ruling.Warned)]
    [InlineData("web", "/run/app.sock", Ruling.Warned)]
    [InlineData("web", "/srv/files", Ruling.Refused)]
    public void A_path_of_an_application_is_refused_only_to_a_twin_and_only_if_it_lasts(string unit, string path, Ruling expected)
    {
        string text = Container($"Volume={path}:/mnt");
        _cluster.Run("shop-web", text, app: "shop");

        Assert.Equal(expected, Deploy(Unit(unit, text)).About(InUse));
    }

    [Theory]
    [InlineData("db", Ruling.Refused)]
    [InlineData("heir", Ruling.Warned)]
    public void Only_another_name_takes_over_the_data_of_a_destroyed_application(string unit, Ruling expected)
    {
        _cluster.RecordUse("state:db", "shop-db", "shop");

        Assert.Equal(expected, Deploy(Unit(unit, Database())).About("has the data of the application shop"));
    }

    [Theory]
    [InlineData("shop", Ruling.Accepted)]
    [InlineData("blog", Ruling.Warned)]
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
    [InlineData("state:old", Ruling.Warned)]
    public void A_forgotten_adoption_is_named_only_if_it_leaves_data_behind(string data, Ruling expected)
    {
        _cluster.RecordUse(data, "db");

        Assert.Equal(expected, Deploy(Unit("shop-db", Database(), "shop")).About("starts empty"));
    }

    [Theory]
    [InlineData("shop", Ruling.Warned)]
    [InlineData("blog", Ruling.Accepted)]
    public void A_new_volume_is_named_if_the_application_has_had_it_without_the_prefix(string owner, Ruling expected)
    {
        _cluster.RecordUse("volume:data", "db", owner);

        var verdict = Deploy(Unit("shop-pg", Container("Volume=shop-data:/d"), "shop"), Unit("adopted", Text("v"), "shop"));

        Assert.Equal(expected, verdict.About("gets the empty volume:shop-data"));
    }

    private static string Database(string demands = "") => Text("db", $"Sticky=true\n{demands}", "StateDirectory=db\n");

    private Verdict Deploy(params Job[] units) => _cluster.Judge(ProposalKind.Deployment, units);
}
