using Coreutil.Fleet.Releases;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/failover.md, "Siblings". The address of a simulated machine is its ID.
public sealed class SiblingTests : IDisposable
{
    private const string Lines = "Siblings=true\nInstances=2\nConflicts=db@*.service";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_list_follows_a_scale_and_a_move_without_a_restart()
    {
        _fleet.Release(("db@", Text("v", Lines)), ("other@", Text("v", "Siblings=true\nInstances=1\nMachineID=m3")));
        Assert.Equal("a-db@1.service m1, a-db@2.service m2", ListOf("m1"));

        _fleet.Type("drain m2");
        Assert.Equal("a-db@1.service m1, a-db@2.service m3", ListOf("m1"));
        Assert.Equal("", ListOf("m2"));

        _fleet.Type("scale --app a db 1");
        _fleet.Pass(1);
        Assert.Equal("a-db@1.service m1", ListOf("m1"));
        Assert.Single(_fleet.RunsOf("a-db@1"));
    }

    [Theory]
    [InlineData("Siblings=true")]
    [InlineData("Port=6379\nPrivatePorts=26379")]
    public void The_previous_release_would_ignore_these_lines_so_they_wait_for_its_upgrade(string lines)
    {
        _fleet.Machines[2].Release = PreviousRelease.Version;
        _fleet.RestartFleetd(_fleet.Machines[2]);
        _fleet.Pass(40);

        _fleet.Expect(1, $"deploy {_fleet.Files(("db", Text("v", lines)))}").Says("upgrade it first");
    }

    [Theory]
    [InlineData("PrivatePorts=26379", "needs Port=")]
    [InlineData("Port=auto\nPrivatePorts=70000", "is not a port")]
    [InlineData("Port=auto\nPrivatePorts=1234 6379", "PrivatePorts=6379")]
    public void A_further_port_needs_a_first_one_and_belongs_to_one_service(string lines, string refusal)
    {
        _fleet.Start(Text("v", "Port=6379"), "cache");

        _fleet.Expect(1, $"deploy {_fleet.Files(("db", Text("v", lines)))}").Says(refusal);
    }

    private string ListOf(string machine) =>
        string.Join(", ", _fleet.Registry.Assignments[machine].Orders!.Siblings.Select(one => $"{one.Unit} {one.Address}"));
}
