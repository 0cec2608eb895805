using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Operations;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/ingress.md, "What deploy reports".
public sealed class RouteReportTests
{
    private static readonly RouteRow _route = new("https://a.test", "web.service", Healthy: 1, DateTimeOffset.MaxValue, Error: null);
    private static readonly IngressRow _ingress = new("m1", "192.0.2.1", 8080, 8443, Error: null);

    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();
    private readonly OneThread _thread = new();
    private Task<RouteVerdict>? _judging;

    private RouteVerdict Verdict => _judging is { IsCompleted: true } ? _judging.GetAwaiter().GetResult() : throw new TimeoutException();

    [Theory]
    [InlineData("https://a.test/shop", "https://a.test:8443/shop")]
    [InlineData("http://*.a.test", "http://*.a.test:8080")]
    public void An_address_has_the_port_of_its_scheme_and_only_working_ingresses(string url, string shown)
    {
        Show(_route with { Url = url }, _ingress, new("m2", "192.0.2.2", 8080, 8443, "its port is taken"));

        Begin();

        Assert.Equal((shown, "192.0.2.1"), Assert.Single(Verdict.Served));
        Assert.Equal("the ingress on 192.0.2.2 fails: its port is taken", Assert.Single(Verdict.Notes));
        Assert.Empty(Verdict.Faults);
    }

    [Fact]
    public void The_report_waits_for_the_certificate_an_instance_and_the_ingress()
    {
        Show(_route with { Expires = null }, _ingress);
        Begin();
        Pass(30);

        Show(_route with { Healthy = 0 }, _ingress);
        Pass(2);
        Show(_route with { ServedBy = [] }, _ingress);
        Pass(2);
        Show(_route, _ingress);
        Pass(2);

        Assert.Equal(("https://a.test:8443", "192.0.2.1"), Assert.Single(Verdict.Served));
        Assert.Empty(Verdict.Faults.Concat(Verdict.Notes));
    }

    [Fact]
    public void A_certificate_that_does_not_come_is_a_fault_after_a_minute()
    {
        Show(_route with { Expires = null }, _ingress);

        Begin();
        Pass(65);

        Assert.Equal("https://a.test does not work: its certificate has not come yet", Assert.Single(Verdict.Faults));
    }

    [Theory]
    [InlineData(0, 1, "m1", null, "no instance of web.service is healthy")]
    [InlineData(1, -1, "m1", null, "its certificate has expired")]
    [InlineData(1, -1, "m1", "the CA refuses", "the CA refuses")]
    [InlineData(1, 1, "m2", null, "does not serve it yet")]
    public void A_route_that_does_not_work_is_a_fault_without_an_address(int healthy, int days, string by, string? error, string fault)
    {
        Show(_route with { Healthy = healthy, Expires = _screen.Time.GetUtcNow().AddDays(days), ServedBy = [by], Error = error }, _ingress);

        Begin();
        Pass(20);

        Assert.Empty(Verdict.Served);
        Assert.Single(Verdict.Faults).Says(fault);
    }

    [Fact]
    public void One_running_ingress_that_does_not_serve_the_route_is_a_fault()
    {
        Show(_route with { ServedBy = ["m1"] }, _ingress, new("m2", "192.0.2.2", 8080, 8443, Error: null));

        Begin();
        Pass(20);

        Assert.Single(Verdict.Faults).Says("the ingress on 192.0.2.2 does not serve it");
    }

    [Fact]
    public void The_only_ingress_is_awaited_while_it_starts_and_is_a_fault_if_it_fails()
    {
        Show(_route, _ingress with { Error = IngressState.Starting });
        Begin();
        Pass(5);

        Show(_route, _ingress with { Error = "its port is taken" });
        Pass(2);

        Assert.Single(Verdict.Faults).Says("its port is taken");
    }

    [Fact]
    public void A_failed_renewal_and_a_weak_check_are_notes_while_the_route_works()
    {
        Show(_route with { Error = "the CA refuses", Warnings = ["a redirect passes"] }, _ingress);

        Begin();

        Assert.Equal(["https://a.test: the CA refuses", "https://a.test: a redirect passes"], Verdict.Notes);
        Assert.Empty(Verdict.Faults);
    }

    [Fact]
    public void Without_an_ingress_all_reasons_come_at_once()
    {
        Show(_route with { Expires = null, Warnings = ["its name points elsewhere"] });

        Begin();

        Assert.Matches("no machine has an ingress.*points elsewhere", Assert.Single(Verdict.Faults));
    }

    private void Show(RouteRow route, params IngressRow[] ingresses) =>
        _api.Overview = new([], [], []) { Routes = [route], Ingresses = ingresses };

    private void Begin()
    {
        var unit = new LocalUnit(_route.Service, "", new UnitFile([new("X-Fleet", "Route", _route.Url)]));
        _thread.Run(() => _judging = RouteReport.JudgeAsync(_api, _screen.Context, [unit], CancellationToken.None));
    }

    private void Pass(int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            _thread.Run(() => _screen.Time.Advance(TimeSpan.FromSeconds(1)));
        }
    }
}
