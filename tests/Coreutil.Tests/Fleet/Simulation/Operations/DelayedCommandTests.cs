using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

// docs/reference/errors.md, a write gets no answer.
public sealed class DelayedCommandTests
{
    [Theory]
    [InlineData("start", "loaded")]
    [InlineData("stop", "launched")]
    public void A_command_that_finds_its_state_still_outdates_the_delayed_write_of_an_earlier_one(string verb, string delayedState)
    {
        using var fleet = new ScriptedFleet();
        string key = new RegistryKeys("/_coreos.com/fleet/").TargetState("a.service");
        fleet.Start(ScriptedFleet.Text("v", ""), "a");
        Assert.Equal(0, fleet.Fleetctl($"{verb} a").Exit);
        ulong index = 0;
        fleet.Do(async cancel => index = (await fleet.Store.FindAsync(key, cancel))!.ModifiedIndex);

        Assert.Equal(0, fleet.Fleetctl($"{verb} a").Exit);

        fleet.Do(cancel => Assert.ThrowsAsync<EtcdException>(() => fleet.Store.SetAsync(key, delayedState, new(PrevIndex: index), cancel)));
        Assert.NotEqual(delayedState, fleet.Store[key]);
    }
}
