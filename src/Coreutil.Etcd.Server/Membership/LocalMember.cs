using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>This member, and its connections to the other members of the cluster.</summary>
internal sealed class LocalMember(Member self, ulong clusterId, ReplicatedStore store, PeerTransport transport)
{
    private ulong _appliedAtSnapshotFailure;

    /// <summary>The formats that this release reads.</summary>
    public static ReadableFormats Formats { get; } =
        new(CommandEnvelope.Formats, SnapshotFile.Formats, Wire: new(MessageCodec.WireVersion, MessageCodec.WireVersion));

    public Member Self => self;

    public ulong ClusterId => clusterId;

    public string ClusterIdText { get; } = clusterId.ToString("x", CultureInfo.InvariantCulture);

    public ReplicatedStore Store => store;

    public ConsensusLoop Loop => store.Loop;

    public PeerTransport Transport => transport;

    public DateTimeOffset StartTime { get; } = store.Loop.Time.GetUtcNow();

    /// <summary>All members of the cluster, also this one.</summary>
    public ImmutableArray<Member> All => ClusterRecords.Members(store.View);

    /// <summary>The leader's entry in the member list. Null while there is no leader.</summary>
    public Member? Leader => Loop.Status.Leader is { } id ? All.FirstOrDefault(known => known.Id == id.Value) : null;

    /// <inheritdoc cref="Settings.IMemberStore.HasJoined"/>
    public bool HasJoined => field = field || All.Any(known => known.Id == self.Id);

    public bool IsLearner => All.Any(known => known.Id == self.Id && known.IsLearner);

    /// <summary>Why the leader's last snapshot could not be saved. Null again as soon as the member has applied anything.</summary>
    public string? SnapshotFailure
    {
        get => _appliedAtSnapshotFailure == Loop.AppliedIndex ? field : null;
        set => (field, _appliedAtSnapshotFailure) = (value, Loop.AppliedIndex);
    }

    /// <summary>The IDs of the members that could take a vote now, with commas. Only a leader knows any.</summary>
    public string CaughtUpText => string.Join(',', Loop.CaughtUp.Where(id => IsConnectedTo(id.Value)));

    /// <summary>Returns false if the member has not joined within the time limit of a request.</summary>
    public async Task<bool> WaitForJoinAsync(CancellationToken cancel)
    {
        for (long started = Loop.Time.GetTimestamp(); !HasJoined; await Task.Delay(Loop.Times.Tick, Loop.Time, cancel))
        {
            if (Loop.Time.GetElapsedTime(started) >= Loop.Times.Request)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns the ID for a member that is added now. It is never that of a removed one, which all members would refuse.</summary>
    public ulong NewMemberId(ImmutableArray<string> peerUrls, string token = "")
    {
        for (var added = Loop.Time.GetUtcNow(); ; added = added.AddSeconds(1))
        {
            ulong id = MemberIdentity.MemberId(peerUrls, token, added);
            if (!ClusterRecords.IsRemoved(store.View, id))
            {
                return id;
            }
        }
    }

    /// <summary>True for a member that has started, and that this member reaches.</summary>
    public bool IsAvailable(Member known) => known.Id == self.Id || (known.Name.Length > 0 && IsConnectedTo(known.Id));

    /// <summary>True for this member, and for each member that has an open stream to it.</summary>
    public bool IsConnectedTo(ulong id) => id == self.Id || transport.Find(new NodeId(id))?.ActiveSince is not null;
}
