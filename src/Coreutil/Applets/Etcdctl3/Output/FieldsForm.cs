using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>The form "fields" of the output, with one line for each value.</summary>
internal static class FieldsForm
{
    public static string Line(string name, object value) => $"\"{name}\" : " + value switch
    {
        ByteString bytes => TextForm.Quote(bytes),
        string text => GoQuote.Quote(text),
        bool truth => TextForm.Truth(truth),
        Enum named => TextForm.Name(named),
        _ => $"{value}",
    };

    /// <summary>It does no work before its result is read, because each answer has this form too.</summary>
    public static IEnumerable<string> Of(IMessage? message)
    {
        var header = (IMessage?)message?.Descriptor.FindFieldByName("header")?.Accessor.GetValue(message);
        foreach (string line in ContentOf(header).Concat(ContentOf(message)))
        {
            yield return line;
        }
    }

    private static IEnumerable<string> ContentOf(IMessage? message) => message switch
    {
        ResponseHeader header =>
        [
            Line("ClusterID", header.ClusterId), Line("MemberID", header.MemberId),
            Line("Revision", header.Revision), Line("RaftTerm", header.RaftTerm),
        ],
        RangeResponse range => [.. range.Kvs.SelectMany(key => OfKey("", key)), Line("More", range.More), Line("Count", range.Count)],
        PutResponse put => OfKey("Prev", put.PrevKv),
        DeleteRangeResponse delete => delete.PrevKvs.SelectMany(key => OfKey("Prev", key)).Prepend(Line("Deleted", delete.Deleted)),
        TxnResponse txn => txn.Responses.SelectMany(ContentOf).Prepend(Line("Succeeded", txn.Succeeded)),
        ResponseOp part => Of(part.ResponseRange).Concat(Of(part.ResponsePut)).Concat(Of(part.ResponseDeleteRange)),
        WatchResponse watch => watch.Events.SelectMany(ContentOf),
        Event change => [Line("Type", change.Type), .. OfKey("Prev", change.PrevKv), .. OfKey("", change.Kv)],
        LeaseGrantResponse lease => [Line("ID", lease.ID), Line("TTL", lease.TTL)],
        LeaseKeepAliveResponse lease => [Line("ID", lease.ID), Line("TTL", lease.TTL)],
        LeaseTimeToLiveResponse lease =>
            [Line("ID", lease.ID), Line("TTL", lease.TTL), Line("GrantedTTL", lease.GrantedTTL), .. Each("Key", lease.Keys)],
        LeaseLeasesResponse list => list.Leases.Select(lease => Line("ID", lease.ID)),
        MemberListResponse list => list.Members.SelectMany(ContentOf),
        MemberAddResponse added => ContentOf(added.Member),
        ClusterMember member =>
        [
            Line("ID", member.ID), Line("Name", member.Name), .. Each("PeerURL", member.PeerURLs),
            .. Each("ClientURL", member.ClientURLs), Line("IsLearner", member.IsLearner), "",
        ],
        StatusResponse status =>
        [
            Line("Version", status.Version), Line("DBSize", status.DbSize), Line("Leader", status.Leader),
            Line("IsLearner", status.IsLearner), Line("RaftIndex", status.RaftIndex), Line("RaftTerm", status.RaftTerm),
            Line("RaftAppliedIndex", status.RaftAppliedIndex), $"\"Errors\" : [{string.Join(' ', status.Errors)}]",
        ],
        AlarmResponse list => list.Alarms.SelectMany(ContentOf),
        AlarmMember alarm => [Line("MemberID", alarm.MemberID), Line("AlarmType", alarm.Alarm), ""],
        AuthRoleGetResponse role => role.Perm.SelectMany(ContentOf),
        KeyPermission right =>
            [$"\"PermType\" :  {TextForm.Name(right.PermType)}", Line("Key", right.Key), Line("RangeEnd", right.RangeEnd)],
        AuthRoleListResponse list => [Names("Roles", list.Roles)],
        AuthUserListResponse list => [Names("Users", list.Users)],
        AuthStatusResponse status => [Line("Enabled", status.Enabled), Line("AuthRevision", status.AuthRevision)],
        _ => [],
    };

    private static IEnumerable<string> Each(string name, IEnumerable<object> values) => values.Select(value => Line(name, value));

    private static string Names(string of, IEnumerable<string> names) =>
        string.Join(' ', names.Select(GoQuote.Quote).Prepend($"\"{of}\" :"));

    private static string[] OfKey(string prefix, KeyValue? key) => key is null ? [] :
    [
        Line(prefix + "Key", key.Key), Line(prefix + "CreateRevision", key.CreateRevision), Line(prefix + "ModRevision", key.ModRevision),
        Line(prefix + "Version", key.Version), Line(prefix + "Value", key.Value), Line(prefix + "Lease", key.Lease),
    ];
}
