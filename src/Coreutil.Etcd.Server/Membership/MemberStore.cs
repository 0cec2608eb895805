using System.Globalization;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>Shows this member's store to the <see cref="IPeerRules"/>.</summary>
internal sealed class MemberStore(LocalMember member) : IMemberStore
{
    public bool HasJoined => member.HasJoined;

    public bool HasLeader => member.Loop.Status.HasLeader;

    public string MemberId => member.Self.IdText;

    public bool IsRemoved(string memberId) =>
        ulong.TryParse(memberId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id)
        && ClusterRecords.IsRemoved(member.Store.View, id);

    public string? Read(string key) => Find(key)?.Value;

    public IEnumerable<KeyValuePair<string, string>> ReadAll(string directory) =>
        Find(directory) is { } node ? FilesOf(directory, node) : [];

    public ulong VersionOf(string key) => Find(key)?.ChangedIndex ?? 0;

    public Task TrySwapAsync(string key, string before, string after, CancellationToken cancel)
    {
        var swap = new StoreCommand(StoreAction.CompareAndSwap, key, member.Loop.Time.GetUtcNow()) { PrevValue = before, Value = after };
        return member.Store.ProposeAsync(swap, cancel);
    }

    private static IEnumerable<KeyValuePair<string, string>> FilesOf(string key, StoreNode node) => node.Children is { } children
        ? children.SelectMany(child => FilesOf(KeyPath.Join(key, child.Name), child.Node))
        : [new(key, node.Value!)];

    private StoreNode? Find(string key) => member.Store.View.Keys.Find(KeyPath.Parse(key).Components);
}
