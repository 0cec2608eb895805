using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md
public sealed class RoutingTests
{
    private const string InContainer = "\n[Service]\nExecStart=docker run image";

    [Theory]
    [InlineData("HTTPS://Shop.Example.com./api/", "https://shop.example.com/api")]
    [InlineData("http://bücher.example/", "http://xn--bcher-kva.example")]
    [InlineData("shop.example.com", null)]
    [InlineData("https://*.Example.com/a/", "https://*.example.com/a")]
    [InlineData("https://*.*.example.com", null)]
    [InlineData("https://a*.example.com", null)]
    [InlineData("https://*.10.0.0.1", null)]
    [InlineData("https://*", null)]
    [InlineData("https://example.com/api/*", null)]
    [InlineData("https://example.com:8443", null)]
    [InlineData("https://@HOST@", null)]
    public void A_route_has_one_form(string typed, string? expected) => Assert.Equal(expected, Route.Parse(typed)?.ToString());

    [Theory]
    [InlineData("Route=https://a/x", "Route=http://A/x/", true)]
    [InlineData("Route=https://a/x", "Route=https://a", false)]
    [InlineData("Route=https://a/x\nRouteCertificate=one", "Route=https://a\nRouteCertificate=two", true)]
    [InlineData("Route=https://a\nRouteRedirect=w", "Route=https://w", true)]
    [InlineData("Route=https://a\nRouteRedirect=w", "Route=https://b\nRouteRedirect=w", true)]
    [InlineData("Route=https://a\nRouteRedirect=w", "Route=https://a/x\nRouteRedirect=w", false)]
    [InlineData("Route=http://*.a", "Route=http://w.a", false)]
    [InlineData("Connect=db:5432", "Connect=db.service:5432", false)]
    [InlineData("Connect=shop-db:5432", "Connect=test-db:5432", true)]
    [InlineData("Port=5432", "Connect=a:5432", true)]
    [InlineData("Port=5432", "Port=5432", true)]
    [InlineData("Port=auto", "Port=auto", false)]
    [InlineData("Connect=shop-db:5432" + InContainer, "Connect=test-db:5432" + InContainer, false)]
    [InlineData("Connect=shop-db:5432", "Connect=test-db:5432" + InContainer, false)]
    [InlineData("Port=5432", "Connect=a:5432" + InContainer, true)]
    [InlineData("Port=5432" + InContainer, "Port=5432" + InContainer, false)]
    public void An_address_and_a_port_lead_to_one_service(string present, string added, bool isRefused)
    {
        Job[] jobs = [JobOf("a", present), JobOf("b@1", added), JobOf("b@2", added)];
        var edge = Fleets.Machine("edge") with { IsNative = true, Ingress = new(80, 443, HasAcme: true) };
        var cluster = RegistrySnapshot.Empty with { Machines = RegistrySnapshot.Empty.Machines.Add(edge.Id, edge) };

        Assert.Equal(isRefused, AdmissionRules.Judge(new(cluster, jobs)).Refusal is not null);
    }

    [Theory]
    [InlineData("ExecStart=/usr/bin/docker run^ --rm node npm run start")]
    [InlineData("ExecStart=sh -c 'exec podman --log-level info --syslog container run^ --network hostile image'")]
    [InlineData("ExecStartPre=docker create^ --name web image\nExecStart=docker start -a web")]
    [InlineData("ExecStart=docker run --net=host image")]
    [InlineData("ExecStart=docker compose run web")]
    [InlineData("ExecStartPre=docker run image\nExecStart=/bin/web")]
    public void Only_a_container_with_its_own_network_gets_host_names(string commands)
    {
        string text = $"Connect=db=shop-db:5432\n[Service]\n{commands.Replace("^", "", StringComparison.Ordinal)}";

        string loaded = LoadedText.Of($"[X-Fleet]\n{text}", JobOf("web", text).Application, new([], null, ""));

        string expected = commands.Replace("^", " --add-host=db:169.254.77.2", StringComparison.Ordinal);
        Assert.EndsWith($"\n{expected}\n", loaded, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db", "would reach the application shop")]
    [InlineData("none", "names no service with Port=")]
    [InlineData("shop-cache", "^$")]
    public void An_application_reaches_another_one_only_by_its_full_name(string service, string reason)
    {
        Job[] shop = [JobOf("db", "Port=auto") with { App = "shop" }, JobOf("shop-cache", "Port=auto") with { App = "shop" }];
        var web = JobOf("web", $"Connect={service}:2000") with { App = "test" };

        string? refusal = AdmissionRules.Judge(new(RegistrySnapshot.Empty, [web, .. shop]) { Kind = ProposalKind.Deployment }).Refusal;

        Assert.Matches(reason, refusal ?? "");
    }

    [Theory]
    [InlineData("Healthy Busy", "m:1")]
    [InlineData("Busy Stopping Busy", "m:1 m:3")]
    [InlineData("Frozen Stopping", "")]
    public void A_busy_instance_gets_clients_only_if_none_is_healthy(string conditions, string expected)
    {
        var snapshot = RegistrySnapshot.Empty with { Machines = RegistrySnapshot.Empty.Machines.Add("m", new() { Id = "m" }) };
        foreach (var (index, condition) in conditions.Split(' ').Index())
        {
            var job = JobOf($"web@{index}", "Port=auto") with { TargetMachine = "m" };
            var state = new PublishedState(job.Name, "m", default, "") { Endpoint = $"m:{index + 1}" };
            if (Enum.TryParse(condition, out WithdrawalReason reason))
            {
                state = state with { Endpoint = null, Withdrawal = new(state.Endpoint, reason, TimeSpan.Zero) };
            }

            var states = RegistrySnapshot.Sorted<PublishedState>().Add("m", state);
            snapshot = snapshot with { Jobs = snapshot.Jobs.Add(job.Name, job) };
            snapshot = snapshot with { StatesByUnit = snapshot.StatesByUnit.Add(job.Name, states) };
        }

        var table = new RoutingTable(snapshot);

        Assert.Equal(expected, string.Join(' ', table.EndpointsOf(table.UnitsOf("web"))));
    }

    [Theory]
    [InlineData("m1 m2 m3", false, "m1:1 m2:1")]
    [InlineData("m1", false, "m1:1")]
    [InlineData("m1", true, "m1:1 m2:1")]
    [InlineData("m3", false, "m1:1 m2:1")]
    public void A_vanished_machine_counts_only_after_an_outage_or_as_the_last_hope(string present, bool isRecovering, string expected)
    {
        var snapshot = RegistrySnapshot.Empty;
        foreach (string id in new[] { "m1", "m2" })
        {
            var job = JobOf($"web@{id}", "Port=auto") with { TargetMachine = id };
            var states = RegistrySnapshot.Sorted<PublishedState>().Add(id, StateOn(id)).Add("m3", StateOn("m3"));
            snapshot = snapshot with { Jobs = snapshot.Jobs.Add(job.Name, job) };
            snapshot = snapshot with { StatesByUnit = snapshot.StatesByUnit.Add(job.Name, states) };
        }

        var machines = present.Split(' ').Aggregate(snapshot.Machines, (all, id) => all.Add(id, new() { Id = id }));

        var table = new RoutingTable(snapshot with { Machines = machines }, isRecovering);

        Assert.Equal(expected.Split(' '), table.EndpointsOf(table.UnitsOf("web")));

        static PublishedState StateOn(string id) => new("", id, default, "") { Endpoint = $"{id}:1" };
    }

    [Fact]
    public void Failing_orders_stay_within_the_limits_of_Lets_Encrypt()
    {
        var record = CertificateRecord.None;
        var source = new AcmeSource(new("https://ca.test"), Email: null);
        var orders = new List<int>();
        for (int minute = 0; minute < 30 * 24 * 60; minute++)
        {
            var now = DateTimeOffset.UnixEpoch.AddMinutes(minute);
            if (CertificateRules.IsDue(record, isStored: false, source, now))
            {
                record = CertificateRules.BeginOrder(record, source, now);
                orders.Add(minute);
            }
        }

        Assert.All(orders.Zip(orders.Skip(5)), pair => Assert.True(pair.Second - pair.First > 60));
        Assert.Equal(24 * 60, orders[^1] - orders[^2]);
        Assert.True(CertificateRules.IsDue(record, isStored: false, new(new("https://other.test"), null), DateTimeOffset.UnixEpoch));
    }

    [Fact]
    public void An_ingress_alone_calls_no_CA() => Assert.Null(new IngressConfig { IsEnabled = true }.AcmeDirectory);

    private static Job JobOf(string name, string settings)
    {
        var file = new StoredUnit("", $"[X-Fleet]\n{settings}\n");
        return Job.Planned($"{name}.service", file, TargetState.Launched);
    }
}
