using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/fleet-api.md: the changes that coreutil adds, and their record.
public sealed partial class FleetApiTests
{
    [Theory]
    [InlineData("start", TargetState.Loaded, TargetState.Launched)]
    [InlineData("stop", TargetState.Launched, TargetState.Loaded)]
    [InlineData("stop", TargetState.Inactive, TargetState.Inactive)]
    public async Task A_button_starts_and_stops_a_unit_but_a_stop_loads_none(string button, TargetState before, TargetState after)
    {
        await CreateAsync(Unit, before);

        Assert.Equal(204, await PostAsPageAsync($"x-units/{Unit}/{button}"));

        Assert.Equal(after, _machine.Keys.ReadRegistry(_machine.Layout).Jobs[Unit].TargetState);
    }

    [Fact]
    public async Task The_start_button_gives_data_no_second_writer()
    {
        var file = SketchedCluster.Unit("db@", "[Service]\nStateDirectory=db\n[X-Fleet]\nSticky=strict\n").Unit;
        await _machine.Registry.CreateJobAsync("db@1.service", file, TargetState.Launched, Cancel);
        await _machine.Registry.CreateJobAsync("db@2.service", file, TargetState.Inactive, Cancel);

        Assert.Equal(409, await PostAsPageAsync("x-units/db@2.service/start"));
    }

    [Theory]
    [InlineData("Scale", true)]
    [InlineData("Rebalance", true)]
    [InlineData("Restart", false)]
    [InlineData("Drain", false)]
    public async Task A_web_page_may_only_restart_and_drain(string kind, bool isForbidden) =>
        Assert.Equal(isForbidden, await PostAsPageAsync("x-operations", $$"""{"kind":"{{kind}}"}""") == 403);

    [Fact]
    public async Task A_stop_tells_whether_fleetd_has_taken_it()
    {
        await CreateAsync(Unit, TargetState.Launched);

        Assert.True(await _client.StopLoadedAsync(Unit, Cancel));
        Assert.False(await _client.StopLoadedAsync("other.service", Cancel));
    }

    [Fact]
    public async Task A_unit_whose_upload_no_member_has_is_not_stored()
    {
        var options = UnitText.Read($"{FakeMachine.Text}[X-Fleet]\nFetch=cluster:app sha256:{new string('a', 64)}\n");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.PutUnitAsync(Unit, "launched", options, Cancel));

        refusal.Message.Says("Error 409");
        Assert.Empty(_machine.Keys.ReadRegistry(_machine.Layout).Jobs);
    }

    [Fact]
    public async Task A_client_learns_that_its_deployment_only_has_to_wait_for_its_turn()
    {
        await RegisterEngineAsync();
        var request = new DeployRequest([new(Unit, FakeMachine.Text)], SketchedCluster.Pace) { App = "shop" };
        await _client.DeployAsync(request, Cancel);

        var busy = await Assert.ThrowsAsync<FleetApiException>(() => _client.DeployAsync(request, Cancel));

        Assert.Equal(("busy", 1), (busy.Code, busy.Blocker?.Deployment));
        Assert.Single(_machine.Keys.ReadRegistry(_machine.Layout).Tickets);
    }

    [Theory]
    [InlineData("GET", "x-deployments/9", "", 409, "not-found")]
    [InlineData("GET", "x-units/none.service/why", "", 404, "not-found")]
    [InlineData("POST", "x-operations", """{"kind":"Restart"}""", 409, "invalid")]
    [InlineData("POST", "x-operations", """{"kind":"Restart","units":["none.service"]}""", 409, "not-found")]
    [InlineData("POST", "x-operations", """{"kind":"Scale","units":["a@.service"],"count":-1}""", 409, "invalid")]
    [InlineData("POST", "x-data/forget", """{"name":"a.service","dryRun":true}""", 400, "invalid")]
    [InlineData("POST", "x-operations", """{"kind":"Drain","machines":["m1"],"dryRun":"yes"}""", 400, "invalid")]
    [InlineData("POST", "x-operations", """{"kind":"Drain","machines":["m1"],"dryRun":true}""", 200, null)]
    [InlineData("POST", "x-operations?dryRun=true", """{"kind":"Drain","machines":["m1"]}""", 400, "invalid")]
    [InlineData("DELETE", "x-secrets/key", """{"dryRun":true}""", 400, "invalid")]
    [InlineData("GET", "units/none.service", "", 404, null)]
    public async Task Only_our_own_errors_have_codes_and_a_dry_run_changes_nothing(
        string method, string path, string body, int status, string? code)
    {
        await RegisterEngineAsync();
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(new(method), new Uri(server.Url, $"/fleet/v1/{path}"));
        request.Content = new StringContent(body, Encoding.UTF8, "application/json");

        using var reply = await http.SendAsync(request, Cancel);

        var answer = JsonNode.Parse(await reply.Content.ReadAsStringAsync(Cancel))!;
        Assert.Equal((status, code), ((int)reply.StatusCode, (string?)answer["error"]?["x-code"]));
        Assert.Empty(_machine.Keys.ReadRegistry(_machine.Layout).Drains);
    }

    [Theory]
    [InlineData(0, "destroy Unit(web@1.service)")]
    [InlineData(2, "start Unit(web@2.service)")]
    public async Task A_scale_is_recorded_once_and_its_dry_run_never(int count, string change)
    {
        await RegisterEngineAsync();
        await CreateAsync("web@.service", TargetState.Inactive);
        await CreateAsync("web@1.service", TargetState.Launched);
        var scale = new OperationRequest(OperationKind.Scale) { Id = "1", Units = ["web@.service"], Count = count };

        await _client.BeginAsync(scale with { IsDryRun = true }, Cancel);
        await _client.BeginAsync(scale, Cancel);
        await _client.BeginAsync(scale, Cancel);

        Assert.Equal(1, _machine.Log.Count(change));
    }

    private async Task RegisterEngineAsync()
    {
        var machine = Fleets.Machine("m1") with { IsNative = true, Instance = "1" };
        await _machine.Registry.RegisterMachineAsync(machine, TimeSpan.FromDays(1), Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Layout == RegistryLayout.Native, "the machine does not arrive");
    }

    /// <summary>Returns the status of the answer.</summary>
    private async Task<int> PostAsPageAsync(string path, string json = "")
    {
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient { DefaultRequestHeaders = { { "Origin", server.Url.GetLeftPart(UriPartial.Authority) } } };
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using var answer = await http.PostAsync(new Uri(server.Url, $"/fleet/v1/{path}"), body, Cancel);
        return (int)answer.StatusCode;
    }
}
