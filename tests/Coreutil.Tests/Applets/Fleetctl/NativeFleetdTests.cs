using System.CommandLine.Invocation;
using Coreutil.Fleetctl;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/guides/from-fleet.md, "While both run".
public sealed class NativeFleetdTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("native").FullName;
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("submit", "Once=true", "Once=")]
    [InlineData("deploy", "CredentialEnvironment=PW=pw", "CredentialEnvironment=")]
    [InlineData("start", "Fetch=./app", "Fetch=")]
    [InlineData("start", "Port=auto", "Port=")]
    [InlineData("load", "Sticky=strict", "Sticky=")]
    public async Task Upstream_fleetd_gets_no_unit_if_it_would_ignore_a_setting_of_one(string command, string settings, string feature)
    {
        Assert.Equal(1, await RunAsync(command, settings));

        _screen.Error.Says($"this fleetd is too old for {feature}:");
        Assert.Empty(await _api.ListUnitsAsync(TestContext.Current.CancellationToken));
    }

    [Theory]
    [InlineData(false, "Sticky=true")]
    [InlineData(true, "Once=true")]
    public async Task A_fleetd_gets_the_settings_that_it_can_store(bool isNative, string settings)
    {
        _api.Availability = isNative ? new([], HasRestarts: false) : null;

        Assert.Equal(0, await RunAsync("submit", settings));

        Assert.Equal(2, (await _api.ListUnitsAsync(TestContext.Current.CancellationToken)).Length);
    }

    private Task<int> RunAsync(string command, string settings)
    {
        File.WriteAllText($"{_directory}/a.service", Text("a"));
        File.WriteAllText($"{_directory}/b.service", Text("b", settings));
        var parsed = FleetctlApplet.CreateCommand(new(_screen.Context) { Api = _api }).Parse($"{command} {_directory}/a {_directory}/b");
        return ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, TestContext.Current.CancellationToken);
    }
}
