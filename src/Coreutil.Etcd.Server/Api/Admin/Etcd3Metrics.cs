using Coreutil.Core.Metrics;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Peers;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>
/// The metrics that the alerts and the dashboard of etcd's mixin need, while the v3 API is on. There is no <c>etcd_server_version</c>,
/// because fleetd recognizes an upstream etcd by it.
/// </summary>
internal sealed class Etcd3Metrics(LocalMember member, MemberMetrics metrics, Func<CallCounts[]> listCalls)
{
    public void WriteTo(PrometheusText output)
    {
        var view = member.Store.View;
        if (view.V3 is null)
        {
            return;
        }

        output.Gauge("etcd_mvcc_db_total_size_in_bytes", "Memory of the store that counts for the quota.", view.Bytes);
        output.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "The same memory, because the store has no fragments.", view.Bytes);
        output.Gauge("etcd_server_quota_backend_bytes", "Memory of the store above which writes are refused.", member.Store.Quota.Maximum);
        output.Gauge("etcd_server_is_learner", "1 while this member has no vote.", member.IsLearner ? 1 : 0);
        output.Gauge("etcd_server_proposals_pending", "Writes that wait for their commit.", member.Loop.PendingCount);
        output.Counter("etcd_server_proposals_failed_total", "Writes that timed out or found no room.", metrics.FailedProposals);
        output.Counter("etcd_server_proposals_committed_total", "Entries that are known to be committed.", member.Loop.CommittedIndex);
        output.Counter("etcd_server_proposals_applied_total", "Entries that are applied here.", member.Loop.AppliedIndex);
        metrics.WalSync.WriteAs(output, "etcd_disk_wal_fsync_duration_seconds");
        metrics.Applies.WriteAs(output, "etcd_disk_backend_commit_duration_seconds");
        CallCounts.Write(output, listCalls());
        WritePeers(output, [.. member.Transport.Peers.OrderBy(peer => peer.Id.Value)]);
    }

    private static void WritePeers(PrometheusText output, Peer[] peers)
    {
        Write("etcd_network_peer_sent_bytes_total", "Bytes sent to a member.", "To", peer => peer.SentBytes.Value);
        Write("etcd_network_peer_received_bytes_total", "Bytes received from a member.", "From", peer => peer.ReceivedBytes.Value);
        Write("etcd_network_peer_sent_failures_total", "Messages that could not be sent to a member.", "To", peer => peer.Latency.Fails);
        peers.FirstOrDefault()?.Statistics.RoundTrips.WriteFamily(output);
        foreach (var peer in peers)
        {
            peer.Statistics.RoundTrips.WriteSamples(output, ("To", peer.Id.ToString()));
        }

        void Write(string name, string help, string label, Func<PeerStatistics, long> read)
        {
            output.Family(name, MetricType.Counter, help);
            foreach (var peer in peers)
            {
                output.Sample(name, read(peer.Statistics), (label, peer.Id.ToString()));
            }
        }
    }
}
