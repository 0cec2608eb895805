using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/operations.md, "Killed units". The program "stubborn" ignores the signal of a stop.
public sealed class KilledUnitTests : IDisposable
{
    private const string Killed = "was killed";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("deploy FILE")]
    [InlineData("deploy --app a --prune FOLDER")]
    [InlineData("rollback --app a")]
    [InlineData("restart a-w@1")]
    [InlineData("scale a-w@ 0")]
    [InlineData("drain MACHINE")]
    [InlineData("secret set key VALUE")]
    [InlineData("stop a-w@1")]
    [InlineData("unload a-w@1")]
    public void Each_operation_names_the_unit_that_it_had_to_kill_once(string command)
    {
        const string Settings = "Instances=1\nCredential=key";
        _fleet.SetSecret("key", "one");
        _fleet.Release(("w@", Text("v1", Settings)));
        Assert.DoesNotContain(Killed, _fleet.Release(("w@", Text("stubborn", Settings))), StringComparison.Ordinal);
        var words = command.Split(' ').Select(word => word switch
        {
            "FILE" => $"--app a {_fleet.Files(("w@", Text("v2", Settings)))}",
            "FOLDER" => _fleet.Folder(("other", Text("v1"))),
            "MACHINE" => _fleet.MachineOf("a-w@1").Id,
            "VALUE" => _fleet.Write("value", "two"),
            _ => word,
        });

        string note = Assert.Single(_fleet.Type(string.Join(' ', words)).Split('\n'), IsOfKill);

        Assert.Matches(@"^Note: a-w@1.service on m\d.* raise TimeoutStopSec= in \[Service\]", note);
    }

    [Theory]
    [InlineData("", "TimeoutStopSec= in [Service]")]
    [InlineData("StopTimeout=3\n", "StopTimeout= in [Container]")]
    public void A_container_gets_the_setting_that_limits_its_stop(string setting, string advice)
    {
        _fleet.Type($"deploy {_fleet.Write("w.container", ContainerText("stubborn", "data") + setting)}");

        _fleet.Type($"deploy {_fleet.Write("w.container", ContainerText("v2", "data"))}").Says($"raise {advice}");
    }

    [Fact]
    public void A_container_that_asks_for_its_kill_is_not_named()
    {
        _fleet.Type($"deploy {_fleet.Write("w.container", ContainerText("stubborn", "data") + "StopTimeout=0\n")}");

        Assert.DoesNotContain(Killed, _fleet.Type("stop w"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_unit_that_stops_before_the_one_that_it_needs_is_named_too()
    {
        // The simulation does not order stops by After=, so the short timeout does.
        const string NeedsDatabase = "TimeoutStopSec=0\n[Unit]\nRequires=db.service\nAfter=db.service\n";
        _fleet.Release(("db", Text("v1")), ("w", Text("stubborn", "MachineOf=db.service", NeedsDatabase)));

        Assert.Single(_fleet.Type("restart a-db").Split('\n'), IsOfKill).Says("w.service");
    }

    [Fact]
    public void The_kill_of_an_earlier_command_is_not_named_again()
    {
        _fleet.Start(Text("stubborn"), "w");
        _fleet.Type("stop w").Says(Killed);

        Assert.DoesNotContain(Killed, _fleet.Type("unload w"), StringComparison.Ordinal);
    }

    private static bool IsOfKill(string line) => line.Contains(Killed, StringComparison.Ordinal);
}
