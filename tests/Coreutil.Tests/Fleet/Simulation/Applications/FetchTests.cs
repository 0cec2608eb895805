using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/unit-settings.md, the setting Fetch=.
public sealed class FetchTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public FetchTests() => _fleet.Start(Web("v1"), "web");

    private SimulatedDownloads Downloads => _fleet.MachineOf("web").Downloads;

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_old_version_runs_until_the_download_is_there()
    {
        _fleet.Deploy("web", Web("large"));
        _fleet.Pass(35);
        Assert.Empty(_fleet.Stops);
        _fleet.Why("web").Says("waits for its download");

        Assert.Equal((OperationPhase.Done, "web/m1/large"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_wrong_checksum_fails_the_deployment_at_once_and_without_a_stop()
    {
        var begun = _fleet.Now;

        _fleet.Expect(1, $"deploy {_fleet.Files(("web", Web("wrong")))}").Says("another checksum");

        Assert.Equal((OperationPhase.Restored, "web/m1/v1", 0), (_fleet.Progress.Phase, _fleet.Running, _fleet.Stops.Count));
        Assert.InRange((_fleet.Now - begun).TotalSeconds, 0, 30);
    }

    [Theory]
    [InlineData(15, OperationPhase.Done, 1)]
    [InlineData(90, OperationPhase.Restored, 0)]
    public void A_deployment_waits_for_a_server_until_its_timeout(int seconds, OperationPhase phase, int stops)
    {
        Downloads.IsServerAway = true;
        _fleet.Deploy("web", Web("v2"));
        _fleet.Pass(10);
        _fleet.Why("web").Says("connection refused");

        _fleet.Pass(seconds - 10);
        Downloads.IsServerAway = false;

        Assert.Equal((phase, stops), (_fleet.Finish(), _fleet.Stops.Count));
    }

    [Fact]
    public void A_new_login_counts_at_once_and_stops_nothing()
    {
        _fleet.SetSecret("key", "one");
        _fleet.Start(Text("v1", $"{SimulatedDownloads.Line("v1")} login=key"), "private");
        var first = _fleet.Registry.CurrentSecret("key");

        _fleet.SetSecret("key", "two").Says("this is no deployment");

        Assert.NotEqual(first, _fleet.Registry.CurrentSecret("key"));
        Assert.Empty(_fleet.Stops);
        Assert.Empty(_fleet.MachineOf("private").Host.Units.SelectMany(unit => unit.Credentials));
        _fleet.Expect(1, "secret rm key").Says("private.service uses the secret key");
    }

    [Fact]
    public void A_deployment_needs_its_login_although_the_machine_has_the_download()
    {
        _fleet.Start(Text("v1", SimulatedDownloads.Line("v1")), "w@1");
        string line = $"deploy {_fleet.Files(("w@", Text("v1", $"{SimulatedDownloads.Line("v1")} login=key%i")))}";

        _fleet.Expect(1, line).Says("w@1.service: the secret key1 is not set");

        _fleet.SetSecret("key1", "one");
        _fleet.Type(line);
    }

    [Fact]
    public void A_stop_does_not_wait_for_a_download()
    {
        _fleet.Deploy("web", Web("large"));
        _fleet.Pass(5);

        _fleet.Type("stop --no-block web");
        _fleet.Pass(10);

        Assert.Equal("", _fleet.Running);
    }

    private static string Web(string version) => Text(version, SimulatedDownloads.Line(version));
}
