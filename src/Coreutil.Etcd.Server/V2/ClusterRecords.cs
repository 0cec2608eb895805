using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// The members and the version of the cluster, in the store's cluster space. As in upstream etcd, each change is an event and uses an index. After a restart
/// from a snapshot, the raft core takes its voters from this tree.
/// </summary>
internal static class ClusterRecords
{
    public const string Version = "2.3.0";
    private const string VersionKey = "/version";
    private const string MembersKey = "/members/";
    private const string RemovedKey = "/removed_members/";
    private const string KeptLearners = "kept_learners";
    private const string LearnerMark = "isLearner";

    /// <summary>
    /// The records that a started member must still write: its attributes, and the version if it is the leader. Together with the change that added the member,
    /// they bring a new single member to index 3.
    /// </summary>
    public static IEnumerable<StoreCommand> Announcements(
        StoreView view, Member self, ReadableFormats formats, bool isLeader, DateTimeOffset now)
    {
        (string Key, string Value)[] records = [(AttributesKey(self), AttributesJson(self, formats)), (VersionKey, Version)];
        return records
            .Where(record => isLeader || record.Key != VersionKey)
            .Where(record => view.Cluster.Find(KeyPath.Parse(record.Key).Components)?.Value != record.Value)
            .Select(record => new StoreCommand(StoreAction.Set, record.Key, now) { Space = StoreSpace.Cluster, Value = record.Value });
    }

    /// <summary>Why a membership change is refused, or null. The rules and their order are upstream etcd's.</summary>
    public static MembershipRefusal? Refuse(StoreView view, MembershipRecord change)
    {
        if (IsRemoved(view, change.Member))
        {
            return MembershipRefusal.IdRemoved;
        }

        var members = Members(view);
        bool isKnown = members.Any(member => member.Id == change.Member);
        bool isUrlTaken = members.Any(member => member.Id != change.Member && member.PeerUrls.Intersect(change.PeerUrls, StringComparer.Ordinal).Any());
        return change.Kind switch
        {
            MembershipChangeKind.AddVoter when IsLearner(members, change.Member) => null,
            MembershipChangeKind.AddVoter or MembershipChangeKind.AddLearner when isKnown => MembershipRefusal.IdExists,
            MembershipChangeKind.Remove or MembershipChangeKind.Update when !isKnown => MembershipRefusal.IdNotFound,
            MembershipChangeKind.Remove when members.All(member => member.IsLearner || member.Id == change.Member) => MembershipRefusal.LastMember,
            not MembershipChangeKind.Remove when isUrlTaken => MembershipRefusal.PeerUrlExists,
            _ => null,
        };
    }

    /// <summary>The store commands that record a membership change in the tree.</summary>
    public static IEnumerable<StoreCommand> Commands(StoreView view, MembershipRecord change, DateTimeOffset now)
    {
        string id = change.Member.ToString("x", CultureInfo.InvariantCulture);
        if (change.Kind == MembershipChangeKind.Remove)
        {
            return
            [
                new(StoreAction.Delete, MembersKey + id, now) { Space = StoreSpace.Cluster, IsRecursive = true },
                new(StoreAction.Set, RemovedKey + id, now) { Space = StoreSpace.Cluster, Value = "removed" },
            ];
        }

        var learner = Members(view).FirstOrDefault(member => member.Id == change.Member && member.IsLearner);
        bool isPromoted = learner is not null && change.Kind == MembershipChangeKind.AddVoter;
        string attributes = EtcdJson.FormatObject(writer =>
        {
            writer.WriteStrings("peerURLs", isPromoted ? learner!.PeerUrls : change.PeerUrls);
            if (change.Kind == MembershipChangeKind.AddLearner || (learner is not null && !isPromoted))
            {
                writer.WriteBoolean(LearnerMark, true);
            }
        });
        return [new(StoreAction.Set, $"{MembersKey}{id}/raftAttributes", now) { Space = StoreSpace.Cluster, Value = attributes }];
    }

    /// <summary>The formats that a member has announced, or null.</summary>
    public static ReadableFormats? FormatsOf(StoreView view, Member member)
    {
        using var attributes = JsonDocument.Parse(view.Cluster.Find(KeyPath.Parse(AttributesKey(member)).Components)?.Value ?? "{}");
        return ReadableFormats.Read(attributes.RootElement);
    }

    /// <summary>
    /// The command formats that all members read. Learners and members that are down count too, because they get every entry.
    /// </summary>
    public static FormatRange CommonCommandFormats(StoreView view)
    {
        bool isSwitching = V3Records.SecretOf(view) is not null;
        var announced = Members(view).Where(member => !isSwitching || member.Name.Length > 0)
            .Select(member => (FormatsOf(view, member) ?? ReadableFormats.Unannounced).Command)
            .Aggregate(new FormatRange(0, int.MaxValue), (common, range) => common.Intersect(range));

        // No release without v3 can take part once it is on, so a new member must not stop its writes until its first start.
        return view.V3 is null ? announced : new(StoreCommandCodec.Format, Math.Max(V3Command.Format, announced.Newest));
    }

    public static string? VersionOf(StoreView view) => view.Cluster.Find(KeyPath.Parse(VersionKey).Components)?.Value;

    public static bool IsRemoved(StoreView view, ulong id) => view.Cluster.Find(["removed_members", id.ToString("x", CultureInfo.InvariantCulture)]) is not null;

    /// <summary>
    /// Tells each leader not to promote this learner by itself. It is an ordinary write, so every release stores it alike. The record
    /// stays, like that of a removed member.
    /// </summary>
    public static StoreCommand KeepLearner(Member learner, DateTimeOffset now) =>
        new(StoreAction.Set, $"/{KeptLearners}/{learner.IdText}", now) { Space = StoreSpace.Cluster, Value = "kept" };

    public static bool IsKeptLearner(StoreView view, ulong id) =>
        view.Cluster.Find([KeptLearners, id.ToString("x", CultureInfo.InvariantCulture)]) is not null;

    /// <summary>The members in the form that the raft core uses.</summary>
    public static MemberSet MemberSetOf(StoreView view)
    {
        var byRole = Members(view).ToLookup(member => member.IsLearner, member => new NodeId(member.Id));
        return MemberSet.Of(byRole[false], byRole[true]);
    }

    /// <summary>The members, ordered by id.</summary>
    public static ImmutableArray<Member> Members(StoreView view)
    {
        if (view.Cluster.Find(["members"])?.Children is not { } records)
        {
            return [];
        }

        // An announcement can reach the log after its member's removal. It is stored, because all releases must use the same indexes.
        var members = records.Select(record => Read(record.Name, record.Node)).Where(member => !IsRemoved(view, member.Id));
        return [.. members.OrderBy(member => member.Id)];
    }

    private static Member Read(string id, StoreNode node)
    {
        using var raft = JsonDocument.Parse(node.Find(["raftAttributes"])?.Value ?? "{}");
        using var attributes = JsonDocument.Parse(node.Find(["attributes"])?.Value ?? "{}");
        return new Member(
            ulong.Parse(id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            attributes.RootElement.TryGetProperty("name", out var name) ? name.GetString() ?? "" : "",
            Urls(raft, "peerURLs"),
            Urls(attributes, "clientURLs"))
        {
            IsLearner = raft.RootElement.TryGetProperty(LearnerMark, out var mark) && mark.GetBoolean(),
        };
    }

    private static ImmutableArray<string> Urls(JsonDocument document, string name) =>
        document.RootElement.TryGetProperty(name, out var urls) ? [.. urls.EnumerateArray().Select(url => url.GetString() ?? "")] : [];

    private static bool IsLearner(ImmutableArray<Member> members, ulong id) => members.Any(member => member.Id == id && member.IsLearner);

    private static string AttributesKey(Member member) => $"{MembersKey}{member.IdText}/attributes";

    private static string AttributesJson(Member self, ReadableFormats formats) => EtcdJson.FormatObject(writer =>
    {
        writer.WriteString("name"u8, self.Name);
        writer.WriteStrings("clientURLs", self.ClientUrls);
        formats.WriteTo(writer);
    });
}
