using System.CommandLine.Invocation;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl;
using Coreutil.Tests.Applets.Fleetctl;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/alerts.md, "Without a quorum".
public sealed partial class FleetApiTests
{
    private static readonly EtcdHealth _withoutQuorum = EtcdHealth.Of(
    [
        new("1", "one", "10.0.0.1", "", MemberRow.Unhealthy, "the leader does not answer, or has no quorum"),
        new("2", "two", "10.0.0.2", "", MemberRow.Unhealthy, "member 2 does not answer member 1"),
    ]);

    [Theory]
    [InlineData("status", 1, @"(?s)Missing members: two \(10.0.0.2\)\n.*\na.service.*overview: googleapi: Error 503")]
    [InlineData("status -o json", 1, "^Error retrieving the overview: googleapi: Error 503")]
    [InlineData("alerts", 1, "Missing members: two")]
    [InlineData("logs a", 0, "a.service says 10")]
    [InlineData("logs *", 1, "a.service says 10")]
    [InlineData("logs ssh", 1, "^Error retrieving logs: googleapi: Error 503")]
    [InlineData("logs --machine m2 a", 1, "^Error retrieving logs: googleapi: Error 503")]
    [InlineData("exec --app shop a true", 1, "googleapi: Error 503")]
    public async Task Without_a_quorum_commands_reach_only_the_local_units(string line, int exit, string pattern)
    {
        await LoseQuorumAsync();
        var screen = new Screen();
        var parsed = FleetctlApplet.CreateCommand(new(screen.Context) { Api = _client }).Parse(line);

        Assert.Equal(exit, await ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, Cancel));
        Assert.Matches(pattern, screen.Output + screen.Error);
    }

    [Fact]
    public async Task Without_a_quorum_other_units_and_read_only_addresses_stay_closed()
    {
        await LoseQuorumAsync();
        using var reader = new FleetApiClient(new($"unix://{_directory}/read.sock"));

        await using var admitted = await _client.OpenExecAsync(Unit, "m1", user: null, Cancel);
        await Assert.ThrowsAsync<FleetApiException>(() => reader.OpenExecAsync(Unit, "m1", user: null, Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenExecAsync(Unit, "m2", user: null, Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenExecAsync("ssh.service", "m1", user: null, Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => _client.OpenJournalAsync("ssh.service", "m1", new(1, false), Cancel));
    }

    [Theory]
    [InlineData("CN=the company", 200)]
    [InlineData(Roster.AuthorityName, 503)]
    [InlineData(null, 503)]
    public async Task Without_a_quorum_no_machine_key_counts_because_it_may_be_revoked(string? authority, int status)
    {
        await LoseQuorumAsync();
        using var key = ECDsa.Create();
        var request = new CertificateRequest("CN=m2", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(99));
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = "/fleet/v1/x-local" } };
        http.Connection.ClientCertificate = certificate;
        http.Features.Set(new ShownKey("00", Refusal: null) { Authority = authority });

        await NewApi("m1", _machine.Manager).AnswerAsync(http);

        Assert.Equal(status, http.Response.StatusCode);
    }

    private LocalSurvey NewLocalSurvey(string machineId) => new(
        machineId, _machine.Manager, _machine.Units, new(_ => Task.FromResult(_withoutQuorum), _machine.Time),
        _machine.Keys, _machine.Layout);

    private async Task LoseQuorumAsync()
    {
        await _machine.Manager.LoadAsync(Unit, FakeMachine.Text, Cancel);
        _isAvailable = false;
    }
}
