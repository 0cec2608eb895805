using Coreutil.Etcd.Client;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/internals/formats.md, x-registry/unsettled.
public sealed class SettlingTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_second_outage_after_a_loss_of_data_does_not_use_up_the_time_for_machines_to_report()
    {
        _fleet.StartOn("m3", Text("v"), "a");
        _fleet.Do(_fleet.Machines[2].Kill);
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Do(_fleet.Store.LoseEverything);
        _fleet.Pass(5);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Until(() => _fleet.Registry.Epoch is not null);
        _fleet.Do(_fleet.User.AdoptAsync);

        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Pass(60);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Start(Text("v"), "a", "b");
        _fleet.Pass(10);
        _fleet.Do(_fleet.Machines[2].Start);
        _fleet.Until(() => _fleet.RunsOf("b").Length > 0);

        Assert.Equal("m3", Assert.Single(_fleet.RunsOf("a")).Machine);
        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void A_machine_that_has_registered_is_awaited_until_it_has_reported_its_units()
    {
        _fleet.StartOn("m3", Text("v"), "a");
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Do(_fleet.Store.LoseEverything);
        _fleet.Store.FailingKey = (_fleet.Paths.State("a.service", "m3"), new EtcdUnavailableException(["no answer"]));
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Until(() => _fleet.Registry.Epoch is not null);
        _fleet.Do(_fleet.User.AdoptAsync);
        _fleet.Start(Text("v"), "a", "b");

        _fleet.Pass(120);
        _fleet.Store.FailingKey = null;
        _fleet.Until(() => _fleet.RunsOf("b").Length > 0);

        Assert.Equal("m3", Assert.Single(_fleet.RunsOf("a")).Machine);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("""{"MachineID":"m1","Version":1,"x-revision":7}""", false)]
    [InlineData("""{"MachineID":"m1","Version":1}""", true)]
    public void An_adoption_does_not_wait_for_a_leader_that_cannot_end_the_settling(string? lease, bool isAdopted)
    {
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Pass(1);
        _fleet.Restore(_fleet.Paths.Lease, lease);
        _fleet.Restore(_fleet.Paths.Unsettled, "7");
        _fleet.Do(_fleet.User.AdoptAsync);

        _fleet.Do(async cancel => Assert.Equal(isAdopted, await _fleet.User.IsAdoptedAsync(cancel)));
    }
}
