using System.CommandLine.Invocation;
using System.Text.Json;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/compatibility.md, "Releases in one cluster".
public sealed class FleetdRevisionTests : IDisposable
{
    // The answers of the releases to GET x-availability.
    private const string Of02 = "null";
    private const string Of03 = """{"unavailable":[],"hasRestarts":true}""";
    private const string Of04 = """{"unavailable":[],"hasRestarts":true,"hasOperations":false}""";
    private const string Of05 = """{"unavailable":[],"hasRestarts":true,"hasOperations":true,"revision":6}""";

    private readonly string _directory = Directory.CreateTempSubdirectory("revision").FullName;
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(Of02, "submit", "Once=true", "Once=", "before 0.3.0")]
    [InlineData(Of02, "deploy --surge", "", "--surge", "before 0.3.0")]
    [InlineData(Of03, "deploy", "CredentialEnvironment=PW=pw", "CredentialEnvironment=", "0.3.0")]
    [InlineData(Of03, "deploy --app shop", "", "--app", "0.3.0")]
    [InlineData(Of03, "start", "Fetch=./app", "Fetch=", "0.3.0")]
    [InlineData(Of04, "start", "Check=tcp://:1\nCheckTimeoutSec=5", "CheckTimeoutSec=", "0.4.0")]
    public async Task A_fleetd_that_is_too_old_gets_no_unit(string answer, string command, string settings, string feature, string release)
    {
        Assert.Equal(1, await RunAsync(answer, command, settings));

        _screen.Error.Says($"this fleetd is too old for {feature}:");
        _screen.Error.Says($"{release}, and this needs");
        Assert.Empty(await _api.ListUnitsAsync(TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData(Of02, "Sticky=true")]
    [InlineData(Of03, "Once=true")]
    [InlineData(Of03, "Port=auto\nMachineMetadata=fleetd=revision-5")]
    [InlineData(Of04, "Port=auto")]
    public async Task A_release_gets_the_settings_that_it_can_store(string answer, string settings)
    {
        Assert.Equal(0, await RunAsync(answer, "submit", settings));

        Assert.Equal(2, (await _api.ListUnitsAsync(TestContext.Current.CancellationToken)).Length);
    }

    [Theory]
    [InlineData(6, true)]
    [InlineData(7, false)]
    public async Task A_stated_revision_counts(int needed, bool isMet)
    {
        _api.Availability = JsonSerializer.Deserialize(Of05, OperationsApiJson.Default.Availability);

        Assert.Equal(isMet, await new FleetdRevision(_api).HasAsync(needed, TestContext.Current.CancellationToken));
    }

    private Task<int> RunAsync(string answer, string command, string settings)
    {
        _api.Availability = JsonSerializer.Deserialize(answer, OperationsApiJson.Default.Availability);
        File.WriteAllText($"{_directory}/a.service", Text("a"));
        File.WriteAllText($"{_directory}/b.service", Text("b", settings));
        var parsed = FleetctlApplet.CreateCommand(new(_screen.Context) { Api = _api }).Parse($"{command} {_directory}/a {_directory}/b");
        return ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, TestContext.Current.CancellationToken);
    }
}
