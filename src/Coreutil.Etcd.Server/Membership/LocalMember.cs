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

    public bool IsLearner => All.Any(known => known.Id == self.Id && known.IsLearner);

    /// <summary>The IDs of the members that could take a vote now, with commas. Only a leader knows any.</summary>
    public string CaughtUpText => string.Join(',', Loop.CaughtUp.Where(id => IsConnectedTo(id.Value)));

    /// <summary>True for a member that has started, and that this member reaches.</summary>
    public bool IsAvailable(Member known) => known.Id == self.Id || (known.Name.Length > 0 && IsConnectedTo(known.Id));

    /// <summary>True for this member, and for each member that has an open stream to it.</summary>
    public bool IsConnectedTo(ulong id) => id == self.Id || transport.Find(new NodeId(id))?.ActiveSince is not null;
}
