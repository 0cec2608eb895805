using System.Text;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// Addresses for which several units disagree, as in a deployment: docs/reference/sites.md.
public sealed class SharedRouteTests
{
    private const string Open = "Route=http://a.test";
    private const string Admin = "Route=http://a.test/admin";
    private const string Password = "\nRoutePassword=team";
    private readonly SketchedCluster _cluster = new();

    private RoutingTable Table => new(_cluster.Registry);

    [Fact]
    public void A_route_has_each_scheme_and_the_certificate_of_any_instance()
    {
        Run("web@1", $"{Open} http://plain.test");
        Run("web@2", "Route=https://a.test http://a.test\nRouteCertificate=own");

        Assert.True(Table.Routes.First() is { Route.IsSecure: true, AllowsHttp: true, Units.Length: 2 });
        Assert.Equal(new("a.test", "own"), Assert.Single(Table.FindSecureHosts()));
    }

    [Fact]
    public void A_redirect_gets_a_certificate_and_yields_to_a_route()
    {
        Run("web@1", "Route=https://a.test\nRouteRedirect=b.test\nRouteRedirect=c.test");
        Run("web@2", "Route=https://b.test");

        Assert.Equal(["a.test>", "b.test>", "c.test>a.test"], Table.Addresses.Select(one => $"{one.Route.Host}>{one.RedirectsTo}"));
        Assert.Equal(3, Table.FindSecureHosts().Count);
    }

    [Theory]
    [InlineData("shop", false)]
    [InlineData(null, true)]
    public void The_older_service_keeps_its_address(string? app, bool isStopped)
    {
        var older = _cluster.Run("older", TextOf(Open), app: app);
        _cluster.Run("newer", TextOf(Open), app: app);

        _cluster.Set(isStopped ? older with { TargetState = TargetState.Loaded, StopId = "1" } : older);

        Assert.Equal(older.Name, Assert.Single(Assert.Single(Table.Routes).Units).Name);
    }

    [Theory]
    [InlineData(Admin + Password, Open, 2)]
    [InlineData(Admin + Password, "Route=http://*.test", 2)]
    [InlineData(Admin + Password, "Route=http://b.test", 1)]
    [InlineData(Admin, Open, 1)]
    public void An_unloaded_unit_keeps_only_a_protected_address_from_a_wider_route(string unloaded, string running, int addresses)
    {
        _cluster.Submit("admin", TextOf(unloaded));
        Run("web", running);

        Assert.Equal(addresses, Table.Addresses.Count());
    }

    [Theory]
    [InlineData("", true, "m1:1 m1:2")]
    [InlineData("", false, "m1:1")]
    [InlineData("RoutePassword=visitors", true, "m1:2")]
    public void One_password_protects_the_route_and_opens_no_instance_with_another(string first, bool isSecondUp, string endpoints)
    {
        Run("web@1", $"{Open}\n{first}", "m1:1");
        Run("web@2", Open + Password, isSecondUp ? "m1:2" : null);

        var access = RouteAccess.Of(Table.Routes.Single(), Table);

        Assert.Equal(("team", endpoints), (access.Secret, string.Join(' ', access.Endpoints)));
    }

    [Fact]
    public void A_new_password_counts_only_when_its_instance_serves()
    {
        Run("web@1", $"{Open}\nRoutePassword=visitors", "m1:1");
        Run("web@2", Open + Password);

        Assert.Equal("visitors", RouteAccess.Of(Table.Routes.Single(), Table).Secret);
    }

    [Theory]
    [InlineData(Open + Password, "Route=https://b.test https://a.test", 1)]
    [InlineData(Open + Password, Open + Password, 0)]
    [InlineData(Open + Password, "Route=http://b.test", 0)]
    [InlineData(Open, Open, 0)]
    public void A_password_is_lost_if_its_address_has_none_under_any_name(string present, string changed, int lost) =>
        Assert.Equal(lost, LostPasswords.Find([Planned("old", present)], [Planned("new", changed)]).Count());

    [Theory]
    [InlineData(Open, Open, Admin + Password, 1)]
    [InlineData(Open, Open, Admin, 0)]
    [InlineData(Open, Open + Password, Admin + Password, 0)]
    [InlineData(Open, Admin + Password, Admin + Password, 0)]
    [InlineData(Open + Password, Admin, Admin + Password, 1)]
    [InlineData("Route=http://b.test\nRouteRedirect=a.test", "", Admin + Password, 0)]
    public void A_planned_password_is_missing_while_the_closest_route_has_none(string first, string second, string planned, int open)
    {
        Run("web@1", first);
        Run("web@2", second);

        Assert.Equal(open, LostPasswords.FindStillOpen([Planned("admin", planned)], Table).Count());
    }

    [Theory]
    [InlineData("team", "hush", true)]
    [InlineData("team", "", false)]
    [InlineData("other", "hush", false)]
    public void A_new_value_must_list_users_if_any_route_uses_it(string secret, string value, bool isRefused)
    {
        Run("web", Open);
        Run("admin", Admin + Password);

        Assert.Equal(isRefused, SecretValues.WhyRefused(secret, Encoding.UTF8.GetBytes(value), _cluster.Registry) is not null);
    }

    [Fact]
    public void Clients_wait_if_any_instance_has_a_successor()
    {
        Run("web@1", Open);
        var stopping = _cluster.Publish(_cluster.Run("web@2", TextOf(Open)), "active", "running");

        _cluster.Set(stopping with { Withdrawal = new("m1:2", WithdrawalReason.Stopping, TimeSpan.Zero) });

        Assert.True(Table.IsDraining(Table.UnitsOf("web")));
    }

    [Fact]
    public void A_busy_instance_goes_before_one_on_a_vanished_machine()
    {
        Run("web@1", Open, "m1:1");
        var busy = _cluster.Publish(_cluster.Run("web@2", TextOf(Open), on: "m2"), "active", "running");
        _cluster.Set(busy with { Withdrawal = new("m2:1", WithdrawalReason.Busy, TimeSpan.Zero) });

        _cluster.Lose("m1");

        Assert.Equal(["m2:1"], Table.EndpointsOf(Table.UnitsOf("web")));
    }

    [Fact]
    public void A_name_reaches_neither_a_longer_one_nor_a_unit_without_a_port()
    {
        Run("db", "");
        Run("db-test", "");
        _cluster.Run("db.timer", "[Timer]\nOnCalendar=daily\n");

        Assert.Equal("db.service", Assert.Single(Table.UnitsOf("db")).Name);
    }

    private static string TextOf(string settings) => $"[X-Fleet]\nPort=auto\n{settings}\n";

    private static Job Planned(string name, string settings) => SketchedCluster.Unit(name, TextOf(settings));

    private void Run(string name, string settings, string? endpoint = null) =>
        _cluster.Set(_cluster.Publish(_cluster.Run(name, TextOf(settings)), "active", "running") with { Endpoint = endpoint });
}
