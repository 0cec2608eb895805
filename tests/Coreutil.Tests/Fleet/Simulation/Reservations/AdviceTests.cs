using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/data.md: each advised command is accepted.
public sealed class AdviceTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public AdviceTests()
    {
        _fleet.Type($"secret set vault {_fleet.WriteVault()}");
        _fleet.Type(Pinned("m2"));
        _fleet.Type("data backup a-db");
    }

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_pinned_database_on_a_dead_machine_comes_back_by_the_only_advice()
    {
        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Pass(150);

        _fleet.Paste(_fleet.Why("a-db"), "data");

        Assert.Equal("a-db/m1/db", _fleet.Running);
        _fleet.Do(_fleet.Machines[1].Start);
        _fleet.Pass(30);
        _fleet.Type(Pinned("m2", "newer")).Says("has left MachineID=m2 together with its data: write MachineID=m1");
        _fleet.Type("unload a-db");
        _fleet.Type("start a-db");
        Assert.Equal("a-db/m1/newer", _fleet.Running);
    }

    [Fact]
    public void A_new_pin_asks_for_the_move_and_then_works()
    {
        _fleet.Paste(_fleet.Expect(1, Pinned("m3")), "data move");

        Assert.DoesNotContain("has left", _fleet.Type(Pinned("m3")), StringComparison.Ordinal);
        Assert.Equal("a-db/m3/db", _fleet.Running);
        _fleet.Expect(1, Pinned("m1")).Says("data move");
    }

    [Fact]
    public void A_drain_leaves_a_pin_alone() => _fleet.Expect(1, "drain --with-data m2").Says("does not match required");

    private string Pinned(string machine, string program = "db") =>
        _fleet.Deploy("a", ("db", Text(program, $"Backup=vault\nMachineID={machine}", "StateDirectory=db\n")));
}
