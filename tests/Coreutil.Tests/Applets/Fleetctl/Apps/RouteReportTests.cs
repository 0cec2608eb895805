using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Operations;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// deploy prints an address only if it works.
public sealed class RouteReportTests
{
    private static readonly RouteRow _route = new("https://a.test", "web.service", Healthy: 1, DateTimeOffset.MaxValue, Error: null);
    private static readonly IngressRow _ingress = new("m1", "192.0.2.1", 8080, 8443, Error: null);

    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();
    private readonly OneThread _thread = new();

    [Theory]
    [InlineData("https://a.test/shop", "https://a.test:8443/shop")]
    [InlineData("http://*.a.test", "http://*.a.test:8080")]
    public void An_address_has_the_port_of_its_scheme_and_only_working_ingresses(string url, string shown)
    {
        Show(_route with { Url = url }, _ingress, new("m2", "192.0.2.2", 8080, 8443, "its port is taken"));

        Begin();

        Assert.Equal($"{shown} is served by 192.0.2.1\n", _screen.Output);
        Assert.Equal("WARNING: the ingress on 192.0.2.2: its port is taken\n", _screen.Error);
    }

    [Fact]
    public void The_report_waits_for_the_certificate_and_then_for_the_ingress()
    {
        Show(_route with { Expires = null }, _ingress);
        Begin();
        Pass(30);

        Show(_route with { ServedBy = [] }, _ingress);
        Pass(2);
        Show(_route, _ingress);
        Pass(2);

        Assert.Equal(("https://a.test:8443 is served by 192.0.2.1\n", ""), (_screen.Output, _screen.Error));
    }

    [Fact]
    public void A_certificate_that_does_not_come_is_a_warning_after_a_minute()
    {
        Show(_route with { Expires = null }, _ingress);

        Begin();
        Pass(65);

        Assert.Equal(("", "WARNING: https://a.test: its certificate has not come yet\n"), (_screen.Output, _screen.Error));
    }

    [Theory]
    [InlineData(0, 1, "m1", null, "no instance of web.service is healthy")]
    [InlineData(1, -1, "m1", null, "its certificate has expired")]
    [InlineData(1, -1, "m1", "the CA refuses", "the CA refuses")]
    [InlineData(1, 1, "m2", null, "does not serve it yet")]
    public void A_route_that_does_not_work_gets_a_warning_and_no_address(int healthy, int days, string by, string? error, string warning)
    {
        Show(_route with { Healthy = healthy, Expires = _screen.Time.GetUtcNow().AddDays(days), ServedBy = [by], Error = error }, _ingress);

        Begin();
        Pass(10);

        Assert.Empty(_screen.Output);
        _screen.Error.Says(warning);
    }

    [Fact]
    public void Without_an_ingress_all_warnings_come_at_once()
    {
        Show(_route with { Expires = null, Warnings = ["its name points elsewhere"] });

        Begin();

        Assert.Matches("no machine has an ingress.*\n.*points elsewhere", _screen.Error);
    }

    private void Show(RouteRow route, params IngressRow[] ingresses) =>
        _api.Overview = new([], [], []) { Routes = [route], Ingresses = ingresses };

    private void Begin()
    {
        var file = new UnitFile([new("X-Fleet", "Route", _route.Url)]);
        _thread.Run(() => _ = RouteReport.TellAsync(_api, _screen.Context, [new(_route.Service, "", file)], CancellationToken.None));
    }

    private void Pass(int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            _thread.Run(() => _screen.Time.Advance(TimeSpan.FromSeconds(1)));
        }
    }
}
