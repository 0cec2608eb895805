using System.Text;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

public sealed class StoreStatisticsTests
{
    private static readonly DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private readonly KeyStore _store = new(StoreView.Empty);
    private readonly StoreStatistics _statistics = new();

    // etcd.md §2: the creation of a key below another key also counts as a failed set.
    [Fact]
    public void Each_kind_of_request_has_its_own_counters()
    {
        Do(1, StoreAction.Set, "/a");
        Do(1, StoreAction.Set, "/");
        Do(2, StoreAction.Create, "/b");
        Do(1, StoreAction.Create, "/a/x");
        Do(1, StoreAction.CreateInOrder, "/q");
        Do(3, StoreAction.Update, "/a");
        Do(2, StoreAction.Update, "/none");
        Do(4, StoreAction.CompareAndSwap, "/a");
        Do(1, StoreAction.CompareAndSwap, "/none");
        Do(4, StoreAction.CompareAndDelete, "/b");
        Do(5, StoreAction.Delete, "/a");
        Do(1, StoreAction.Set, "/short", _now);
        Do(1, StoreAction.Expire, "");
        _statistics.CountGet(succeeded: true);
        _statistics.CountGet(succeeded: true);
        _statistics.CountGet(succeeded: false);

        Assert.Equal(
            "{\"getsSuccess\":2,\"getsFail\":1,\"setsSuccess\":2,\"setsFail\":2,\"deleteSuccess\":1,\"deleteFail\":4,\"updateSuccess\":3,\"updateFail\":2,\"createSuccess\":2,\"createFail\":2,"
            + "\"compareAndSwapSuccess\":4,\"compareAndSwapFail\":1,\"compareAndDeleteSuccess\":1,\"compareAndDeleteFail\":3,\"expireCount\":1,\"watchers\":7}",
            Encoding.UTF8.GetString(_statistics.ToJson(watchers: 7)));
        Assert.Equal(("delete", 1L, 4L), _statistics.Counts().ElementAt(2));
    }

    private void Do(int times, StoreAction action, string key, DateTimeOffset? deadline = null)
    {
        for (int time = 0; time < times; time++)
        {
            var command = new StoreCommand(action, key, _now) { Value = "v", Deadline = deadline };
            _statistics.Count(command, _store.Apply(command));
        }
    }
}
