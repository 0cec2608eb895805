using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Tests.Etcd.Server.V2;

/// <summary>A store that has used its quota and its reserve accepts only commands that free memory or need none.</summary>
public sealed class StoreQuotaTests
{
    [Theory]
    [InlineData(StoreAction.Set, StoreSpace.Keys, "/new", "v", false)]
    [InlineData(StoreAction.CreateInOrder, StoreSpace.Keys, "/queue", "v", false)]
    [InlineData(StoreAction.Set, StoreSpace.Keys, "/k", "short", true)]
    [InlineData(StoreAction.Delete, StoreSpace.Keys, "/k", "", true)]
    [InlineData(StoreAction.Create, StoreSpace.Auth, "/2/users/ann", "{}", false)]
    [InlineData(StoreAction.Set, StoreSpace.Auth, "/2/enabled", "false", true)]
    [InlineData(StoreAction.Delete, StoreSpace.Auth, "/2/users/ann", "", true)]
    [InlineData(StoreAction.Set, StoreSpace.Cluster, "/members/1/attributes", "{}", true)] // no member could start without this write
    internal void Only_what_can_grow_is_refused(StoreAction action, StoreSpace space, string key, string value, bool isTaken)
    {
        var store = new KeyStore(StoreView.Empty);
        store.Apply(new(StoreAction.Set, "/k", default) { Value = new string('v', 10_000) });
        store.Apply(new(StoreAction.Set, "/2/enabled", default) { Space = StoreSpace.Auth, Value = "true" });
        var quota = new StoreQuota(store, maximum: 1000);

        Assert.Equal(isTaken, quota.Refuse(new(action, key, default) { Space = space, Value = value }) is null);
    }
}
