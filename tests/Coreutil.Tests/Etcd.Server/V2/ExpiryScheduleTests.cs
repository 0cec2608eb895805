using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class ExpiryScheduleTests
{
    // Each command expires a limited number of keys. The rest follows with the next ticks, so that many keys expire within a short time.
    [Fact]
    public void Keys_left_over_by_one_command_expire_with_the_next_tick()
    {
        var machine = new SteppedTime();
        var store = new KeyStore(StoreView.Empty);
        var schedule = new ExpirySchedule(store, new ClusterClock(machine, default));
        for (int key = 0; key <= KeyStore.MaximumExpired; key++)
        {
            store.Apply(Set($"/{key}") with { Deadline = machine.GetUtcNow() });
        }

        store.Apply(schedule.TryTake()!);
        Assert.Single(store.View.Keys.Children!);
        machine.Advance(Times.Tick);
        store.Apply(schedule.TryTake()!);

        Assert.Empty(store.View.Keys.Children!);
    }
}
