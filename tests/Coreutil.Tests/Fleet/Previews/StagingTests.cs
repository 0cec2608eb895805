using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Tests.Fleet.Admission;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/application-rules.md, "What applications share".
public sealed class StagingTests
{
    private const string Login = "Connect=pg-db:15433\nCredential=pg-password";
    private const string Harm = "could change the same data";

    [Theory]
    [InlineData("shop", Login, Login, Ruling.Refused)]
    [InlineData(null, Login, Login, Ruling.Refused)]
    [InlineData(null, $"{Login}\nOnce=true", Login, Ruling.Accepted)]
    [InlineData("pg", Login, Login, Ruling.Accepted)]
    [InlineData("staging", Login, Login, Ruling.Accepted)]
    [InlineData("shop", Login, "Connect=pg-db:15433\nCredential=other", Ruling.Accepted)]
    [InlineData("shop", Login, "Credential=pg-password", Ruling.Accepted)]
    [InlineData("shop", "Credential=pg-password", Login, Ruling.Accepted)]
    public void Only_a_second_client_with_the_same_login_is_refused(string? firstApp, string first, string second, Ruling expected)
    {
        var cluster = WithDatabase();
        cluster.Set(Unit("first", Text("v", first), firstApp));

        Assert.Equal(expected, cluster.Judge(ProposalKind.Deployment, Unit("staging-web", Text("v", second), "staging")).About(Harm));
    }

    [Theory]
    [InlineData("pg", false, Ruling.Accepted)]
    [InlineData("blog", false, Ruling.Accepted)]
    [InlineData("staging", false, Ruling.Refused)]
    [InlineData("staging", true, Ruling.Noted)]
    public void The_owner_a_present_client_and_a_rollback_need_no_option(string app, bool isRollback, Ruling expected)
    {
        var cluster = WithDatabase();
        cluster.Set(Unit("shop-web", Text("v", Login), "shop"));
        cluster.Set(Unit("blog-web", Text("v", Login), "blog"));
        var proposal = new Proposal(cluster.Registry, [Unit($"{app}-new", Text("v2", Login), app)]) { Kind = ProposalKind.Deployment };

        Assert.Equal(expected, AdmissionRules.Judge(proposal with { App = app, IsRollback = isRollback }).About(Harm));
    }

    [Theory]
    [InlineData("pg-db")]
    [InlineData("pg-password")]
    public void Staging_gets_the_database_of_production_only_after_it_has_said_so_once(string name)
    {
        using var fleet = WithProduction();
        string staging = fleet.Deploy("staging", ("web", Text("v2", Login)));

        fleet.Expect(1, staging).Says("as the application shop does, so its code and its migrations could change the same data: "
            + "give staging its own, or add --share pg-db");
        fleet.Expect(1, $"{staging} --share other");
        Assert.Equal("pg-db=db shop-web=v1", fleet.Programs());

        fleet.Type($"{staging} --share {name}");
        fleet.Type(fleet.Deploy("staging", ("web", Text("v3"))));
        fleet.Type(fleet.Deploy("staging", ("web", Text("v4", Login))));
        fleet.Type(fleet.Deploy("shop", ("web", Text("v5", Login))));

        Assert.Equal("pg-db=db shop-web=v5 staging-web=v4", fleet.Programs());
    }

    [Fact]
    public void An_isolated_application_shares_only_what_it_names()
    {
        using var fleet = WithProduction();
        string staging = fleet.Deploy("staging", ("web", Text("v2", "Credential=pg-password")));

        fleet.Expect(1, $"{staging} --isolated").Says("add --share pg-password");
        fleet.Type($"{staging} --isolated --share pg-password");
        fleet.Type($"{staging} --isolated");
    }

    [Fact]
    public void A_preview_is_no_client_and_inherits_nothing_from_an_earlier_application_of_its_name()
    {
        using var fleet = WithProduction();
        string copy = fleet.Deploy("copy", ("web", Text("v2", Login)));
        fleet.Type($"{copy} --share pg-db,pg-password");
        fleet.Type("destroy --app copy");

        fleet.Expect(1, $"{copy} --expire 1h").Says("add --share 'pg-db,pg-password'");
        fleet.Type($"{copy} --expire 1h --share pg-db,pg-password");
        fleet.Type("destroy --app shop");

        fleet.Type(fleet.Deploy("shop", ("web", Text("v1", Login))));
    }

    private static SketchedCluster WithDatabase()
    {
        var cluster = new SketchedCluster();
        cluster.SetSecret("pg-password", "1");
        cluster.SetSecret("other", "1");
        cluster.Set(Unit("pg-db", Text("db", "Port=5433"), "pg"));
        return cluster;
    }

    private static ScriptedFleet WithProduction()
    {
        var fleet = new ScriptedFleet();
        fleet.SetSecret("pg-password", "one");
        fleet.Type(fleet.Deploy("pg", ("db", Text("db", "Port=5433\nCredential=pg-password"))));
        fleet.Type(fleet.Deploy("shop", ("web", Text("v1", Login))));
        return fleet;
    }
}
