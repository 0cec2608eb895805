using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/compatibility.md, "Settings of a later release": the records that remain after a downgrade.
public sealed class LaterReleaseTests : IDisposable
{
    private const int Later = RevisionMark.Current + 1;

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Sticky=true")]
    [InlineData("Sticky=strict")]
    [InlineData("")]
    public void A_machine_stops_a_unit_that_needs_a_later_release_and_starts_it_after_its_upgrade(string demand)
    {
        _fleet.Start(Text("db", $"Port=5432\n{demand}"), "db");
        var job = _fleet.Registry.Jobs["db.service"];
        string stored = _fleet.Registry.UnitFiles[job.Unit.Hash];
        string marked = $"{job.Unit.Text}MachineMetadata=fleetd=revision-{Later}\n";

        Store(job, new JsonObject { ["x-text"] = marked, ["x-revision"] = Later, ["x-source"] = job.Unit.Text }.ToJsonString());

        Assert.Equal("", _fleet.Running);

        Store(job, stored);
        Assert.Contains("db", _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void Why_names_the_machine_that_is_too_old_for_its_sticky_unit()
    {
        var cluster = new SketchedCluster();
        var job = cluster.Set(cluster.Run("db", "[X-Fleet]\nSticky=true\n") with { StoredRevision = Later });

        Assert.Contains("a later release than Machine(m1)", PlacementReports.Of(cluster.Registry, job).Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void A_proxy_gives_no_clients_to_such_a_unit_on_another_machine()
    {
        var cluster = new SketchedCluster();
        cluster.Serve("db", "m1", 5432);
        Assert.Equal(["m1:5432"], EndpointsOf(cluster.Registry));

        cluster.Set(cluster.Registry.Jobs["db.service"] with { StoredRevision = Later });
        Assert.Empty(EndpointsOf(cluster.Registry));

        static string[] EndpointsOf(RegistrySnapshot registry) => new RoutingTable(registry).EndpointsOf([.. registry.Jobs.Values]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_preview_that_a_release_without_previews_has_deployed_since_is_permanent(bool isOfEarlierRelease)
    {
        _fleet.Type($"{_fleet.Deploy("pr", ("web", Text("v1")))} --expire 2m");
        var plan = _fleet.Registry.Deployments[1].Plan;
        var text = JsonSerializer.SerializeToNode(plan, OperationJson.Default.DeployPlan)!.AsObject();
        text["time"] = plan.Time.AddMinutes(1);
        text.Remove("isOfPreview");
        text.Remove(isOfEarlierRelease ? "reservation" : "");

        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.DeployPlan(1), text.ToJsonString(), new(), cancel));
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop()));
        _fleet.Pass(200);

        Assert.Equal(isOfEarlierRelease, _fleet.Registry.Jobs.ContainsKey("pr-web.service"));
        Assert.Null(_fleet.Registry.FindPreview("pr"));
    }

    /// <summary>A downgrade begins with a new fleetd, which reads all files anew.</summary>
    private void Store(Job job, string value)
    {
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.Unit(job.Unit.Hash), value, new(), cancel));
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Start()));
        _fleet.Pass(90);
    }
}
