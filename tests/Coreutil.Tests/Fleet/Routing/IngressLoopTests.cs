using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;
using Coreutil.Proxy.Control;

namespace Coreutil.Tests.Fleet.Routing;

// What an ingress is told, and what its machine reports: docs/reference/ingress.md and sites.md.
public sealed class IngressLoopTests : IAsyncLifetime
{
    private const int StopDelay = 7;
    private const string Plain = "Route=http://a.test";
    private const string Secure = "Route=https://a.test";
    private const string Guarded = $"{Plain}\nRoutePassword=team";
    private const string ForeignKey = "the key of another cluster's secrets";
    private readonly RoutingBench _bench = new(ProxyProcess.IngressRole);
    private IngressLoop _loop;
    private int _changes;

    public IngressLoopTests() => _loop = NewLoop(new() { IsEnabled = true });

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private FakeMachine Machine => _bench.Machine;

    private FakeProxy Proxy => _bench.Proxy;

    private ProxyRoute Served => Proxy.Table.Routes.Single(route => route.Host == "a.test");

    public ValueTask InitializeAsync() => new(_bench.StartAsync());

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task The_table_has_the_settings_of_the_unit_and_of_the_machine()
    {
        _loop = NewLoop(new() { IsEnabled = true, LogsRequests = true, TrustedProxies = [IPNetwork.Parse("10.0.0.0/8")] });
        await _bench.AddAsync("web", $"{Secure}/api\nRouteHeader=X-A: 1\nRouteCompression=true\nRouteAffinity=true");

        await PassAsync();

        Assert.True(Served is { Prefix: "/api", AllowsHttp: false, Compresses: true, HasAffinity: true, Guard: null }, $"{Served}");
        Assert.Equal([new("X-A", "1")], Served.Headers);
        Assert.Equal([_bench.Endpoint], Served.Endpoints);
        Assert.True(Proxy.Table is { LogsRequests: true, TrustedProxies: ["10.0.0.0/8"] });
    }

    [Theory]
    [InlineData("\uFEFF\r\n<!doctype html>Sorry", true)]
    [InlineData("PASSWORD=<!DOCTYPE html>", false)]
    [InlineData("<configuration password='a'/>", false)]
    public async Task Only_HTML_becomes_the_page_of_a_route(string value, bool isPage)
    {
        await _bench.AddAsync("web", $"{Plain}\nRouteErrorPage=sorry");
        await _bench.StoreWith().WriteAsync("sorry", value, Cancel);

        await PassAsync();

        Assert.Equal(isPage, Proxy.Table.ErrorPages.ContainsKey(Served.ErrorPage!));
    }

    [Fact]
    public async Task A_maintenance_closes_the_routes_of_its_application_and_the_report_has_the_word_of_the_proxy()
    {
        await _bench.AddAsync("web", Plain);
        await _bench.AddAsync("other", "Route=http://b.test");
        await Machine.Registry.SetOwnerAsync(["web.service"], "shop", Cancel);
        await Machine.Registry.ChangeAppAsync("shop", _ => new("shop", "1") { ClosedSince = DateTimeOffset.UnixEpoch }, Cancel);
        Proxy.Status = Proxy.Status with { InMaintenance = [new("a.test", HasRequests: true)] };

        await PassAsync();

        Assert.Equal(["a.test"], Proxy.Table.Routes.Where(route => route.IsInMaintenance).Select(route => route.Host));
        Assert.Equal(Proxy.Status.InMaintenance, _loop.Report.InMaintenance);
    }

    [Fact]
    public async Task Only_a_change_is_sent_and_published()
    {
        await _bench.AddAsync("web", Plain);

        await PassAsync();
        await PassAsync();

        Assert.Equal((1, 1, null), (Proxy.Received.Count, _changes, _loop.Error));
    }

    [Fact]
    public async Task The_instances_of_a_protected_route_are_only_behind_its_current_password()
    {
        await _bench.AddAsync("web", $"{Guarded}\nRouteRedirect=www.a.test");
        foreach (string users in (string[])["ann:old", "ann:new"])
        {
            await _bench.StoreWith().WriteAsync("team", users, Cancel);

            await PassAsync();

            Assert.Equal((users, _bench.Endpoint), (Served.Guard?.Users, Assert.Single(Served.Instances)));
            Assert.Empty(Served.Endpoints);
            Assert.Single(Proxy.Table.Routes, route => route is { Host: "www.a.test", RedirectsTo: "a.test", Instances: [] });
        }
    }

    [Theory]
    [InlineData("other", "ann:hush", "secret team")]
    [InlineData("team", "# nobody", "no line has USER:PASSWORD")]
    [InlineData("team", "hush", "line 1 is not USER:PASSWORD")]
    public async Task A_route_without_users_is_reported_as_closed_until_it_has_some(string secret, string users, string reason)
    {
        await _bench.AddAsync("web", Guarded);
        await _bench.StoreWith().WriteAsync(secret, users, Cancel);

        await PassAsync();
        Assert.NotNull(Served.Guard);
        Assert.Matches(reason, Assert.Single(_loop.Report.Closed, closed => closed.Address == "a.test").Reason);

        await _bench.StoreWith().WriteAsync("team", "ann:hush", Cancel);
        await PassAsync();
        Assert.Empty(_loop.Report.Closed);
    }

    [Fact]
    public async Task A_password_that_cannot_be_read_closes_its_route_until_it_can()
    {
        await _bench.AddAsync("web", Guarded);
        await _bench.StoreWith().WriteAsync("team", "ann:hush", Cancel);

        await PassWithoutReadsAsync();
        Assert.Equal("", Served.Guard?.Users);
        Assert.Matches("cannot read the secret team", Assert.Single(_loop.Report.Closed).Reason);

        await PassAsync();
        Assert.Equal("ann:hush", Served.Guard?.Users);
    }

    [Fact]
    public async Task A_host_is_pending_until_its_certificate_and_then_gets_each_renewal()
    {
        await _bench.AddAsync("web", Secure);
        await PassAsync();
        Assert.Equal(["a.test"], _loop.Report.Pending);

        foreach (string pem in (string[])["first", "renewed"])
        {
            await IssueAsync(pem, _bench.StoreWith());
            await PassAsync();
            Assert.Equal(pem, Proxy.Table.Certificates["a.test"]);
            Assert.Empty(_loop.Report.Pending);
        }
    }

    [Fact]
    public async Task A_damaged_renewal_is_reported_and_costs_neither_the_certificate_nor_other_routes()
    {
        await IssueAsync("first", _bench.StoreWith());
        await PassAsync();

        await IssueAsync("renewed", _bench.StoreWith(ForeignKey));
        await _bench.AddAsync("other", "Route=http://b.test");
        await PassAsync();

        Assert.Equal(("first", "b.test"), (Proxy.Table.Certificates["a.test"], Assert.Single(Proxy.Table.Routes).Host));
        Assert.Matches("acme-cert.a.test", _loop.Error);
    }

    [Fact]
    public async Task A_new_fleetd_sends_no_table_while_it_cannot_read_the_certificates()
    {
        await IssueAsync("first", _bench.StoreWith());

        await PassWithoutReadsAsync();
        Assert.Equal((0, "no answer"), (Proxy.Received.Count, _loop.Error));

        await PassAsync();
        Assert.Equal(("first", null), (Proxy.Table.Certificates["a.test"], _loop.Error));
    }

    [Theory]
    [InlineData(Secure, false)]
    [InlineData($"{Secure}\nRouteCertificate=own", true)]
    [InlineData(Plain, true)]
    public async Task The_proxy_answers_the_challenges_of_ordered_hosts_without_the_private_key(string settings, bool passesThemOn)
    {
        string account = await _bench.StoreWith().ReadAccountAsync(Cancel);
        await _bench.AddAsync("web", settings);

        await PassAsync();

        Assert.Equal((passesThemOn, AcmeAccount.ThumbprintOf(account)), (Served.GetsChallenges, Proxy.Table.Thumbprint));
        Assert.Empty(Proxy.Table.Certificates);
    }

    [Theory]
    [InlineData(WithdrawalReason.Stopping, 1, 0)]
    [InlineData(WithdrawalReason.Frozen, 0, 1)]
    public async Task The_proxy_learns_why_an_instance_is_withdrawn(WithdrawalReason reason, int stopping, int frozen)
    {
        await AddWithdrawnAsync(reason);

        await PassAsync();

        Assert.Empty(Served.Endpoints);
        Assert.Equal((stopping, frozen, stopping > 0), (Proxy.Table.Stopping.Count, Proxy.Table.Frozen.Length, Served.IsDraining));
        Assert.All(Proxy.Table.Stopping.Values, streamTimeout => Assert.Equal(StopDelay + 1, streamTimeout.TotalSeconds));
    }

    [Fact]
    public async Task An_instance_is_drained_when_the_proxy_says_so_and_its_predecessor_has_ended()
    {
        const string Earlier = "fleet-ingress-earlier.service";
        await _bench.StartPredecessorAsync(Earlier, ProxyUnit.Heading);
        await AddWithdrawnAsync(WithdrawalReason.Stopping);

        await PassAsync();
        Assert.True(_loop.Report is { Draining: [_], Drained: [] });

        Proxy.Status = Proxy.Status with { Drained = [_bench.Endpoint] };
        await PassAsync();
        Assert.True(_loop.Report is { Draining: [], Drained: [] });

        Machine.Manager.Become(Earlier, "inactive", "dead");
        _changes = 0;
        await PassAsync();
        Assert.Equal((_bench.Endpoint, 1), (Assert.Single(_loop.Report.Drained), _changes));
    }

    [Theory]
    [InlineData(Plain)]
    [InlineData(Guarded)]
    public async Task An_instance_that_accepts_no_connection_is_reported(string settings)
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        await _bench.PublishAsync(await _bench.AddAsync("web", settings) with { Endpoint = $"{closed.LocalEndPoint}" });

        await PassAsync();

        Assert.Equal([$"{closed.LocalEndPoint}"], _loop.Report.Unreachable);
    }

    [Theory]
    [InlineData("failed heartbeat")]
    [InlineData("old heartbeat")]
    [InlineData("another registry")]
    [InlineData("lost data")]
    public async Task While_the_registry_is_in_doubt_even_a_new_proxy_gets_the_last_routes(string doubt)
    {
        await _bench.AddAsync("web", Plain);
        await PassAsync();

        await CauseAsync(doubt);
        await Machine.Registry.DestroyJobAsync("web.service", Cancel);
        Proxy.Status = Proxy.Status with { Process = 2 };
        await PassAsync();

        Assert.Equal((2, _bench.Endpoint), (Proxy.Received[^1].Process, Assert.Single(Served.Endpoints)));
    }

    [Fact]
    public async Task After_an_outage_a_missing_machine_keeps_its_clients_for_one_TTL()
    {
        await _bench.AddAsync("web@1", Plain);
        await _bench.AddAsync("web@2", Plain, machine: "missing");
        await PassAsync();
        await CauseAsync("old heartbeat");
        await PassAsync();

        foreach (var (seconds, instances) in ((int, int)[])[(29, 2), (1, 1)])
        {
            Machine.Time.Advance(TimeSpan.FromSeconds(seconds));
            Machine.Watch.OnBeat(Machine.Time.GetTimestamp());
            await PassAsync();
            Assert.Equal(instances, Served.Endpoints.Length);
        }
    }

    [Fact]
    public async Task A_route_that_begins_to_fail_is_published_at_once()
    {
        var (time, interval) = (new SteppedTime(), TimeSpan.FromSeconds(5));
        var loop = NewLoop(new() { IsEnabled = true }, time);
        Machine.Run(loop.CountAsync);

        foreach (int errors in (int[])[0, 10, 20, 30, 40])
        {
            VisitTotals[] visits = [new("a", ArePages: false, 0, 10, 0)];
            Proxy.Status = Proxy.Status with { Totals = [new("a.test", errors, errors, 0, HasInstance: true) { Visits = visits }] };
            time.Advance(interval);
            await time.UntilAwaitedAsync(interval);
        }

        Assert.Equal(("a.test", 1), (Assert.Single(loop.Traffic.Failing).Address, _changes));
    }

    [Fact]
    public async Task A_fleetd_without_the_option_ends_the_ingress_of_its_predecessor()
    {
        Machine.Run(NewLoop(new()).RunAsync);

        await Eventually.IsTrueAsync(() => !Machine.Manager.IsActive(Proxy.Status.Name), "the ingress goes on");
    }

    [Fact]
    public async Task A_route_has_the_headers_of_a_wanted_instance_and_the_affinity_of_any()
    {
        var stopped = SketchedCluster.Unit("web@1", $"[X-Fleet]\nPort=auto\n{Plain}\nRouteHeader=X-A: old\nRouteAffinity=true\n");
        await Machine.Registry.CreateJobAsync(stopped.Name, stopped.Unit, TargetState.Loaded, Cancel);
        await _bench.AddAsync("web@2", $"{Plain}\nRouteHeader=X-A: new");

        await PassAsync();

        Assert.Equal(("new", true, true), (Assert.Single(Served.Headers).Value, Served.HasAffinity, Served.AllowsHttp));
    }

    [Fact]
    public async Task The_key_of_a_forgotten_host_leaves_the_proxy()
    {
        await IssueAsync("first", _bench.StoreWith());
        await PassAsync();

        await _bench.StoreWith().SwapAsync("a.test", Machine.Registry.Snapshot.Certificates["a.test"], wanted: null, Cancel);
        await PassAsync();

        Assert.Empty(Proxy.Table.Certificates);
    }

    [Fact]
    public async Task Opened_secrets_are_not_read_again()
    {
        await _bench.AddAsync("web", Guarded);
        await _bench.StoreWith().WriteAsync("team", "ann:hush", Cancel);
        await IssueAsync("first", _bench.StoreWith());
        await PassAsync();

        await PassWithoutReadsAsync();

        Assert.Equal(("ann:hush", null), (Served.Guard?.Users, _loop.Error));
    }

    [Fact]
    public async Task A_password_with_another_key_closes_its_route()
    {
        await _bench.AddAsync("web", Guarded);
        await _bench.StoreWith(ForeignKey).WriteAsync("team", "ann:hush", Cancel);

        await PassAsync();

        Assert.Equal("", Served.Guard?.Users);
    }

    [Fact]
    public async Task A_failed_proxy_is_reported_once_and_holds_no_stop_back()
    {
        await using var failed = new FakeProxy(ProxyProcess.IngressRole, Machine.Manager, Machine.Time);
        await Machine.Manager.UnloadAsync(Proxy.Status.Name, Cancel);
        _loop = new(new() { IsEnabled = true }, await failed.StartUnitAsync(), _bench.View, _bench.Secrets, Machine.Time, Machine.Log);
        Machine.Manager.Become(failed.Status.Name, "failed", "failed");
        await AddWithdrawnAsync(WithdrawalReason.Stopping);

        await PassAsync();
        await PassAsync();

        Assert.True(_loop.Report is { Draining: [], Drained: [_] });
        Assert.Equal(1, Machine.Log.Count("the proxy has ended"));
        Assert.Matches("the proxy has ended", (await Assert.ThrowsAsync<IOException>(_loop.ReadMetricsAsync)).Message);
    }

    private IngressLoop NewLoop(IngressConfig config, SteppedTime? time = null) =>
        new(config, Proxy.NewProcess(), _bench.View, _bench.Secrets, time ?? Machine.Time, Machine.Log) { OnChanged = () => _changes++ };

    private Task PassAsync() => _bench.PassAsync(_loop);

    private async Task PassWithoutReadsAsync()
    {
        Machine.Keys.Read = _ => throw new IOException("no answer");
        await PassAsync();
        Machine.Keys.Read = null;
    }

    private async Task AddWithdrawnAsync(WithdrawalReason reason)
    {
        var state = await _bench.AddAsync("web", Plain);
        var withdrawal = new Withdrawal(_bench.Endpoint, reason, TimeSpan.FromSeconds(StopDelay));
        await _bench.PublishAsync(state with { Endpoint = null, Withdrawal = withdrawal });
    }

    private async Task IssueAsync(string pem, CertificateStore store)
    {
        var present = Machine.Registry.Snapshot.Certificates.GetValueOrDefault("a.test", CertificateRecord.None);
        var version = await store.WriteAsync(CertificateRules.SecretOf("a.test"), pem, Cancel);
        Assert.True(await store.SwapAsync("a.test", present, new() { Secret = $"{version}" }, Cancel));
    }

    private async Task CauseAsync(string doubt)
    {
        switch (doubt)
        {
            case "failed heartbeat":
                Machine.Watch.OnBeatLost();
                break;
            case "old heartbeat":
                Machine.Time.Advance(FakeMachine.Ttl);
                break;
            case "another registry":
                Machine.Known.Follow("another epoch");
                break;
            default:
                await Machine.Keys.SetAsync($"{Machine.Layout.Tree}x-registry/settling", "1", new(), Cancel);
                break;
        }
    }
}
