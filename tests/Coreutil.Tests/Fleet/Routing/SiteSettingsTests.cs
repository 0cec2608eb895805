using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/sites.md
public sealed class SiteSettingsTests
{
    [Theory]
    [InlineData("Route=https://*.a.test", "needs RouteCertificate=")]
    [InlineData("RouteRedirect=A.test", "is also the host of")]
    [InlineData("RouteRedirect=https://www.a.test", "is not a host")]
    [InlineData("RouteRedirect=*.a.test", "is not a host")]
    [InlineData("Route=\nRoute=http://*.a.test\nRouteRedirect=b.test", "needs a Route= without a wildcard")]
    [InlineData("RouteHeader=X-Frame-Options DENY", "is not NAME: VALUE")]
    [InlineData("RouteHeader=X-Name: é", "is not NAME: VALUE")]
    [InlineData("RouteHeader=content-length: 1", "is not NAME: VALUE")]
    [InlineData("RouteCompression=gzip", "is not true or false")]
    [InlineData("RoutePassword=ann:hidden", "RoutePassword= in a.service is neither")]
    [InlineData("Route=http://[::1]", "is not https://HOST")]
    [InlineData("Route=http://a.test/a%0Ab", "is not https://HOST")]
    public void A_mistake_is_refused(string setting, string error) =>
        Assert.Contains(error, JobOf(setting).Requirements.FindContradiction(), StringComparison.Ordinal);

    [Theory]
    [InlineData("Content-Security-Policy", "default-src 'self'; img-src https://a.test/a%20b data:")]
    [InlineData("Clear-Site-Data", "\"cache\", \"cookies\"")]
    public void A_header_keeps_its_value_without_a_warning(string name, string value)
    {
        var job = JobOf($"RouteHeader={name}: {value}");

        Assert.Equal(new RouteHeader(name, value), Assert.Single(job.Application.Site.Headers));
        Assert.Empty(XFleetWarnings.Find(job.Name, job.Unit.Text));
    }

    [Fact]
    public void An_empty_password_that_an_older_fleetd_has_stored_opens_nothing() =>
        Assert.Equal(SiteSettings.InvalidPassword, JobOf("RoutePassword=").Application.Site.Password);

    [Theory]
    [InlineData("Route=http://*.a.test", "fleet-check.a.test")]
    [InlineData("Route=http://*.a.test http://a.test", "a.test")]
    public void A_check_sends_a_real_host(string routes, string host) =>
        Assert.Equal(host, JobOf($"Check=/\nRoute=\n{routes}").Requirements.Service.CheckRoute?.Host);

    [Theory]
    [InlineData("RoutePassword=none", true, "users", 1)]
    [InlineData("RoutePassword=none", false, null, 0)]
    [InlineData("RoutePassword=other", false, "other", 0)]
    [InlineData("", false, null, 1)]
    public void An_instance_keeps_the_password_of_the_file_that_it_still_runs(string next, bool isFileStored, string? secret, int endpoints)
    {
        var (old, job) = (JobOf("RoutePassword=users").Unit, JobOf(next) with { TargetMachine = "m" });
        var state = new PublishedState(job.Name, "m", default, old.Hash) { Endpoint = "m:1" };
        var empty = RegistrySnapshot.Empty;
        var table = new RoutingTable(empty with
        {
            Jobs = empty.Jobs.Add(job.Name, job),
            StatesByUnit = empty.StatesByUnit.Add(job.Name, RegistrySnapshot.Sorted<PublishedState>().Add("m", state)),
            UnitFiles = isFileStored ? empty.UnitFiles.Add(old.Hash, RegistryJson.WriteUnit(old)) : empty.UnitFiles,
        });

        var access = RouteAccess.Of(table.Routes.Single(), table);

        Assert.Equal((secret, endpoints), (access.Secret, access.Endpoints.Length));
    }

    private static Job JobOf(string settings)
    {
        string text = $"[X-Fleet]\nPort=auto\nRoute=https://a.test\n{settings}\n";
        return Job.Planned("a.service", new(UnitText.HashOf(text), text), TargetState.Launched);
    }
}
