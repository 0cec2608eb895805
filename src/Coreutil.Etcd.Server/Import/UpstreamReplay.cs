using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// Applies the commands of upstream etcd's log as upstream etcd does at its start. The log has refused requests too, and no indexes of the
/// store. A change of the members must therefore use as many indexes as there, or later writes with <c>prevIndex</c> get another result.
/// </summary>
/// <param name="version">The last version of the cluster. Its program has applied all entries after the snapshot.</param>
internal sealed class UpstreamReplay(UpstreamSnapshot start, Version version, BackupGaps gaps, UpstreamDeadlines deadlines)
{
    private readonly KeyStore _store = new(start.View with { Index = (ulong)((long)start.View.Index + gaps.AtStart) });

    /// <summary>etcd 3.5 refuses to change the TTL of a directory.</summary>
    private readonly bool _updatesDirectories = version < new Version(3, 5);

    /// <summary>Term 1 has only the first members, and no leader.</summary>
    private ulong _term = Math.Max(start.Position.Term, 1);

    public StoreView View => _store.View;

    /// <summary>The refused writes that name an index, as their condition or as the name of an entry of a queue.</summary>
    public int RefusedByIndex { get; private set; }

    public void Apply(ulong term, UpstreamCommand? command)
    {
        if (gaps.HasOneInEachTerm && term > _term)
        {
            _term = term;
            Record("/gap", "");
        }

        switch (command)
        {
            case UpstreamCommand.Write write:
                Write(write.Command);
                break;
            case UpstreamCommand.Sync sync:
                Expire(deadlines.PassedAt(sync.Time));
                break;
            case UpstreamCommand.ClusterVersion next:
                Record("/version", next.Version.ToString());
                break;
            case UpstreamCommand.Announcement announced when View.Cluster.Find(["members", announced.Member]) is not null:
                Record($"/members/{announced.Member}/attributes", "{}");
                break;
            case UpstreamCommand.MemberChange change when !ClusterRecords.IsRemoved(View, change.Member):
                ChangeMembers(change);
                break;
            default:
                break;
        }
    }

    private void Write(StoreCommand command)
    {
        var path = KeyPath.Parse(command.Key);
        if (!_updatesDirectories && command.Action == StoreAction.Update && View.Find(command.Space, path).Node is { IsDirectory: true })
        {
            return;
        }

        bool namesIndex = command.PrevIndex > 0 || QueueEntry.NumberOf(command.Key) is not null;
        if (_store.Apply(command).Refusal is not null && namesIndex)
        {
            RefusedByIndex++;
        }
    }

    private void Expire(DateTimeOffset now)
    {
        while (_store.NextDeadline <= now)
        {
            _store.Apply(new StoreCommand(StoreAction.Expire, "/", now));
        }
    }

    /// <summary>Upstream etcd's rules. Unlike coreutil, it removes the last member too, and allows only one learner.</summary>
    private void ChangeMembers(UpstreamCommand.MemberChange change)
    {
        var members = ClusterRecords.Members(View);
        var known = members.FirstOrDefault(member => member.Id == change.Member);
        if (change.Type == UpstreamChangeType.Remove)
        {
            RecordIf(known is not null, MembershipChangeKind.Remove, change.Member);
            return;
        }

        var context = JsonElement.Parse(change.Context.Span);
        if (IsSet(context, "isPromote"))
        {
            RecordIf(known is { IsLearner: true }, MembershipChangeKind.AddVoter, change.Member);
            return;
        }

        var urls = JsonFields.Texts(context, "peerURLs");
        bool isUrlTaken = members.Any(member => member != known && member.PeerUrls.Intersect(urls, StringComparer.Ordinal).Any());
        bool isSecondLearner = IsSet(context, "isLearner") && members.Any(member => member.IsLearner);
        bool isValid = change.Type == UpstreamChangeType.Update ? known is not null : known is null && !isSecondLearner;
        if (isValid && !isUrlTaken)
        {
            Record($"/members/{change.Member:x}/raftAttributes", context.GetRawText());
        }
    }

    private static bool IsSet(JsonElement context, string name) => JsonFields.Member(context, name)?.GetBoolean() == true;

    private void RecordIf(bool isValid, MembershipChangeKind kind, ulong member)
    {
        if (!isValid)
        {
            return;
        }

        foreach (var command in ClusterRecords.Commands(View, new MembershipRecord(default, kind, member, []), DateTimeOffset.UnixEpoch))
        {
            _store.Apply(command);
        }
    }

    private void Record(string key, string value) =>
        _store.Apply(new StoreCommand(StoreAction.Set, key, DateTimeOffset.UnixEpoch) { Space = StoreSpace.Cluster, Value = value });
}
