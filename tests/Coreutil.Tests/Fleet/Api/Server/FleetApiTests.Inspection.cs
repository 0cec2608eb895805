using System.Text;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/fleet-api.md, "Commands and usage".
public sealed partial class FleetApiTests
{
    private Workloads Workloads => new(_machine.Manager, _machine.Units, _machine.Containers);

    [Theory]
    [InlineData("read.sock", Unit, "m1", "this listener is read-only")]
    [InlineData("fleet.sock", "ssh.service", "m1", "unit does not exist")]
    [InlineData("fleet.sock", Unit, "m9", "Machine(m9) is not registered")]
    public async Task A_command_needs_a_writable_address_and_a_unit_of_the_fleet(string socket, string unit, string machine, string reason)
    {
        await CreateAsync(Unit, TargetState.Launched);
        using var client = new FleetApiClient(new($"unix://{_directory}/{socket}"));

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => client.OpenExecAsync(unit, machine, user: null, Cancel));
        Assert.Equal(reason, refusal.Message);
    }

    [Theory]
    [InlineData("""{"command":["true"]}""", "it has no running process")]
    [InlineData("""{"command":[]}""", "must start a command")]
    [InlineData("""{"command":[null]}""", "must start a command")]
    [InlineData("""{"command":["rm","/a\u0000b"]}""", "without NUL")]
    [InlineData("{}", "command")]
    public async Task A_command_that_cannot_begin_gets_the_reason(string start, string reason)
    {
        await CreateAsync(Unit, TargetState.Launched);
        await using var channel = await _client.OpenExecAsync(Unit, "m1", user: null, Cancel);

        await channel.SendAsync(ExecMessage.Start, Encoding.UTF8.GetBytes(start), Cancel);

        var (kind, content) = await channel.ReceiveAsync(Cancel);
        Assert.Equal(ExecMessage.Failure, kind);
        Assert.Contains(reason, Encoding.UTF8.GetString(content), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_on_a_machine_of_fleet_1_0_is_refused()
    {
        await CreateAsync(Unit, TargetState.Launched);
        var upstream = Fleets.Machine("m2");
        await _machine.Registry.RegisterMachineAsync(upstream, TimeSpan.FromDays(1), Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.Machines.ContainsKey("m2"), "the machine does not arrive");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenExecAsync(Unit, "m2", user: null, Cancel));

        Assert.StartsWith("Machine(m2) runs fleet 1.0", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_machine_that_cannot_be_measured_fails_alone()
    {
        var usages = await _client.MeasureAsync(["m9", "m1"], Cancel);

        Assert.Equal([(true, null), (false, "is not registered")], usages.Select(usage => (usage.Memory > 0, usage.Error)));
    }

    [Theory]
    [InlineData("GET", "x-units/a.service/exec", 405)]
    [InlineData("GET", "x-units/a.service/forward", 405)]
    [InlineData("POST", "x-units/a.service/exec", 400)]
    [InlineData("POST", "x-usage", 405)]
    public async Task A_look_into_a_unit_needs_its_method_and_its_upgrade(string method, string path, int status)
    {
        await CreateAsync(Unit, TargetState.Launched);
        await using var server = await LoopbackServer.StartAsync(NewApi("m1", _machine.Manager).AnswerAsync);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(new(method), new Uri(server.Url, $"/fleet/v1/{path}"));

        using var answer = await http.SendAsync(request, Cancel);

        Assert.Equal(status, (int)answer.StatusCode);
    }

    [Fact]
    public async Task A_command_for_another_machine_is_relayed_in_both_directions()
    {
        await CreateAsync(Unit, TargetState.Launched);
        await using var second = await ServeAsSecondAsync(NewApi("m2", _machine.Manager).AnswerAsync);
        await using var channel = await _client.OpenExecAsync(Unit, "m2", user: null, Cancel);

        await channel.SendAsync(ExecMessage.Input, """{"command":["true"]}"""u8.ToArray(), Cancel);

        Encoding.UTF8.GetString((await channel.ReceiveAsync(Cancel).Soon()).Content).Says("the first message must start a command");
        Assert.Equal(1, _machine.Log.Count("exec, passed on"));
    }

    [Theory]
    [InlineData(404, """{"error":{"message":""}}""", "is not coreutil's")]
    [InlineData(409, """{"error":{"message":"m2 refuses"}}""", "m2 refuses")]
    [InlineData(503, "<html>", "HTTP status 503, and is not fleetd's")]
    public async Task The_port_of_another_machine_gets_the_refusal_of_that_machine(int status, string body, string reason)
    {
        await CreateDatabaseAsync();
        await using var second = await ServeAsSecondAsync(Answering(status, body));

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenPortAsync(Database, "m2", Cancel));

        refusal.Message.Says(reason);
    }

    [Theory]
    [InlineData(200, """[{"id":"m2","units":[null]}]""", null)]
    [InlineData(200, """[{"id":"m3","units":[]}]""", "publishes an address at which another machine answers")]
    [InlineData(404, "", "does not report its usage")]
    [InlineData(500, "", "answers with the HTTP status 500")]
    public async Task Only_the_figures_of_the_asked_machine_count(int status, string body, string? error)
    {
        await using var second = await ServeAsSecondAsync(Answering(status, body));

        var usage = Assert.Single(await _client.MeasureAsync([], Cancel));

        Assert.Equal(("m2", error, 0), (usage.Id, usage.Error, usage.Units.Length));
    }

    [Fact]
    public async Task A_silent_machine_is_measured_only_until_the_timeout()
    {
        await using var second = await ServeAsSecondAsync(http =>
        {
            _machine.Time.Advance(TimeSpan.FromSeconds(15));
            return Task.Delay(Timeout.Infinite, http.RequestAborted);
        });

        Assert.Equal("does not answer in time", Assert.Single(await _client.MeasureAsync(["m2"], Cancel).Soon()).Error);
    }

    [Fact]
    public async Task A_machine_that_another_one_asks_measures_only_itself()
    {
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m3"), TimeSpan.FromDays(1), Cancel);
        await using var second = await ServeAsSecondAsync(NewApi("m2", _machine.Manager).AnswerAsync);

        Assert.Null(Assert.Single(await _client.MeasureAsync(["m2"], Cancel)).Error);
    }

    private static RequestDelegate Answering(int status, string body) => http =>
    {
        http.Response.StatusCode = status;
        return http.Response.WriteAsync(body, http.RequestAborted);
    };

    /// <summary>Registers the machine m2, whose API gives these answers.</summary>
    private async Task<LoopbackServer> ServeAsSecondAsync(RequestDelegate answer)
    {
        var server = await LoopbackServer.StartAsync(answer);
        var second = Fleets.Machine("m2") with { IsNative = true, Instance = "1" };
        await _machine.Registry.RegisterMachineAsync(second, TimeSpan.FromDays(1), Cancel);
        await _machine.Registry.WriteNotesAsync("m2", server.Url.GetLeftPart(UriPartial.Authority), Cancel);
        await Eventually.IsTrueAsync(
            () => _machine.Registry.Snapshot.Machines.GetValueOrDefault("m2")?.ApiAddress is not null, "the address does not arrive");
        return server;
    }
}
