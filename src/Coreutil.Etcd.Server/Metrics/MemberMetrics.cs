using System.Collections.Concurrent;
using System.Globalization;
using Coreutil.Core.Metrics;

namespace Coreutil.Etcd.Server.Metrics;

/// <summary>The metrics of a member. They have upstream etcd's names where upstream has the same metric (etcd.md §2).</summary>
internal sealed class MemberMetrics
{
    private static readonly string[] _methods = ["DELETE", "GET", "HEAD", "POST", "PUT"];

    private readonly long[] _received = new long[_methods.Length];
    private readonly ConcurrentDictionary<(int Status, string Method), long> _failed = new();
    private readonly Histogram[] _successful =
    [
        .. _methods.Select(_ => new Histogram(
            "etcd_http_successful_duration_second", "Bucketed histogram of processing time (s) of successfully handled events (non-watches), by method.", 0.0005, 13)),
    ];

    private long _failedProposals;
    private long _watches;
    private long _slowWatches;
    private long _leaderChanges;
    private long _unsentMessages;
    private int _hasLeader;

    public Histogram WalSync { get; } = new("etcd_wal_fsync_durations_seconds", "The latency distributions of fsync called by wal.", 0.001, 14);

    public Histogram SnapshotSave { get; } = new("etcd_snapshot_save_total_durations_seconds", "The total latency distributions of save called by snapshot.", 0.001, 14);

    public Histogram PeerLatency { get; } = new(
        "etcd_rafthttp_message_sent_latency_seconds", "The time from an append to another member until that member confirms it on its disk.", 0.0005, 14);

    public Histogram Applies { get; } = new("etcd_server_apply_durations_seconds", "The latency distributions of applying a batch of committed entries.", 0.00005, 14);

    public Histogram Proposals { get; } = new("etcd_server_proposal_durations_seconds", "The latency distributions of committing proposal.", 0.001, 14);

    public long FailedProposals => Interlocked.Read(ref _failedProposals);

    public void CountReceived(string method) => Interlocked.Increment(ref _received[Array.IndexOf(_methods, method)]);

    public void CountFailed(int status, string method) => _failed.AddOrUpdate((status, method), 1, (_, count) => count + 1);

    public void ObserveSuccess(string method, TimeSpan took) => _successful[Array.IndexOf(_methods, method)].Observe(took);

    public void CountFailedProposal() => Interlocked.Increment(ref _failedProposals);

    public void CountLeaderChange(bool hasLeader)
    {
        Volatile.Write(ref _hasLeader, hasLeader ? 1 : 0);
        if (hasLeader)
        {
            Interlocked.Increment(ref _leaderChanges);
        }
    }

    public void CountUnsentMessage() => Interlocked.Increment(ref _unsentMessages);

    public void CountWatch() => Interlocked.Increment(ref _watches);

    public void CountSlowWatch() => Interlocked.Increment(ref _slowWatches);

    public void WriteTo(PrometheusText output)
    {
        output.Family(
            "etcd_http_received_total",
            MetricType.Counter,
            "Counter of requests received into the system (successfully parsed and authd).");
        foreach (var (i, method) in _methods.Index())
        {
            output.Sample("etcd_http_received_total", Interlocked.Read(ref _received[i]), ("method", method));
        }

        output.Family(
            "etcd_http_failed_total",
            MetricType.Counter,
            "Counter of handle failures of requests (non-watches), by method (GET/PUT etc.) and code (400, 500 etc.).");
        foreach (var ((status, method), count) in _failed.OrderBy(failed => failed.Key))
        {
            output.Sample("etcd_http_failed_total", count, ("code", status.ToString(CultureInfo.InvariantCulture)), ("method", method));
        }

        _successful[0].WriteFamily(output);
        foreach (var (i, method) in _methods.Index())
        {
            _successful[i].WriteSamples(output, ("method", method));
        }

        output.Gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", Volatile.Read(ref _hasLeader));
        output.Counter("etcd_server_leader_changes_seen_total", "The number of leader changes seen.", Interlocked.Read(ref _leaderChanges));
        Proposals.WriteTo(output);
        Applies.WriteTo(output);
        PeerLatency.WriteTo(output);
        output.Counter(
            "etcd_rafthttp_message_sent_failed_total",
            "The total number of messages to other members that could not be sent.",
            Interlocked.Read(ref _unsentMessages));
        output.Counter(
            "etcd_server_proposal_failed_total", "The total number of failed proposals.", Interlocked.Read(ref _failedProposals));
        output.Counter(
            "etcd_store_watch_requests_total",
            "Total number of incoming watch requests (new or reestablished).",
            Interlocked.Read(ref _watches));
        output.Counter(
            "etcd_store_slow_watchers_ended_total",
            "Total number of watches ended because their reader fell behind.",
            Interlocked.Read(ref _slowWatches));
        WalSync.WriteTo(output);
        SnapshotSave.WriteTo(output);
    }
}
