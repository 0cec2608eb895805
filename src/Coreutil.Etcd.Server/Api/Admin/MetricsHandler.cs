using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/metrics in the format of Prometheus, and /debug/vars in the format of Go's expvar.</summary>
internal sealed class MetricsHandler(
    LocalMember member, WatcherHub watchers, StoreStatistics statistics, MemberMetrics metrics, Etcd3Metrics ofEtcd3,
    CorruptionCheck corruption, string logDirectory, string snapshotDirectory)
{
    public Task MetricsAsync(HttpContext context)
    {
        var output = new PrometheusText();
        metrics.WriteTo(output);
        WriteStore(output);
        WriteServer(output);
        ofEtcd3.WriteTo(output);
        WriteProcess(output);
        return Reply.WriteAsync(context, StatusCodes.Status200OK, PrometheusText.ContentType, output.ToUtf8());
    }

    public Task VariablesAsync(HttpContext context) => context.Request.Method != "GET" ? Reply.MethodNotAllowedAsync(context, "GET") : Reply.WriteAsync(
        context, StatusCodes.Status200OK, "application/json; charset=utf-8", EtcdJson.Write(writer =>
        {
            var memory = GC.GetGCMemoryInfo();
            writer.WriteStartObject();
            writer.WriteStrings("cmdline", Environment.GetCommandLineArgs());
            writer.WriteNumber("file_descriptor_limit"u8, ProcessStatus.DescriptorLimit());
            writer.WriteStartObject("memstats"u8);
            writer.WriteNumber("Alloc"u8, GC.GetTotalMemory(forceFullCollection: false));
            writer.WriteNumber("TotalAlloc"u8, GC.GetTotalAllocatedBytes());
            writer.WriteNumber("Sys"u8, memory.TotalCommittedBytes);
            writer.WriteNumber("HeapAlloc"u8, memory.HeapSizeBytes);
            writer.WriteNumber("NumGC"u8, GC.CollectionCount(0));
            writer.WriteEndObject();
            writer.WriteStartObject("raft.status"u8);
            writer.WriteString("id"u8, member.Self.IdText);
            writer.WriteNumber("term"u8, member.Loop.Term);
            writer.WriteNumber("commit"u8, member.Loop.CommittedIndex);
            writer.WriteString("lead"u8, member.Loop.Status.Leader?.ToString() ?? "0");
            writer.WriteString("raftState"u8, StatusHandlers.StateOf(member.Loop.Status.Role));
            writer.WriteStartObject("progress"u8);
            foreach (var peer in member.Loop.Progress)
            {
                writer.WriteStartObject(peer.Id.ToString());
                writer.WriteNumber("match"u8, peer.Match);
                writer.WriteNumber("next"u8, peer.Next);
                writer.WriteString("state"u8, $"ProgressState{peer.Mode}");
                writer.WriteEndObject();
            }

            writer.WriteEndObject();
            writer.WriteEndObject();
            writer.WriteEndObject();
        }, endsLine: true));

    private void WriteStore(PrometheusText output)
    {
        foreach (var (name, help, isRead, isFailure) in ((string, string, bool, bool)[])
        [
            ("etcd_store_reads_total", "Total number of reads action by (get/getRecursive), local to this member.", true, false),
            ("etcd_store_reads_failed_total", "Failed read actions by (get/getRecursive), local to this member.", true, true),
            ("etcd_store_writes_total", "Total number of writes (e.g. set/compareAndDelete) seen by this member.", false, false),
            ("etcd_store_writes_failed_total", "Failed write actions (e.g. set/compareAndDelete), seen by this member.", false, true),
        ])
        {
            output.Family(name, MetricType.Counter, help);
            foreach (var (action, succeeded, failed) in statistics.Counts().Where(count => count.Action == "get" == isRead))
            {
                output.Sample(name, isFailure ? failed : succeeded, ("action", action));
            }
        }

        output.Counter("etcd_store_expires_total", "Total number of expired keys.", statistics.Expired);
        output.Gauge("etcd_store_memory_bytes", "Approximate memory of the store.", member.Store.View.Bytes);
        output.Gauge("etcd_store_quota_bytes", "Memory of the store above which writes are refused.", member.Store.Quota.Maximum);
        var (events, bytes) = watchers.HistorySize;
        output.Gauge("etcd_store_history_events", "Number of past events that waitIndex can reach.", events);
        output.Gauge("etcd_store_history_bytes", "Approximate memory of these events.", bytes);
        output.Gauge("etcd_store_watchers", "Count of currently active watchers.", watchers.Count);
        if (member.Store.View.V3 is { } v3)
        {
            output.Gauge("etcd_v3_revision", "The present revision.", v3.Revision);
            output.Gauge("etcd_v3_compacted_revision", "The oldest revision that can be read.", Math.Max(0, v3.History.CompactedRevision));
            output.Gauge("etcd_v3_history_bytes", "Approximate memory of the past revisions.", v3.History.Bytes);
            output.Gauge("etcd_v3_keys", "Number of keys.", v3.Keys.Count);
            output.Gauge("etcd_v3_leases", "Number of leases.", v3.Leases.Count);
            output.Gauge("etcd_v3_watches", "Number of watches on this member.", member.Store.V3Watches.Count);
        }
    }

    private void WriteServer(PrometheusText output)
    {
        output.Gauge(
            "etcd_server_is_leader",
            "Whether or not this member is the leader. 1 if it is, 0 otherwise.",
            member.Loop.Status.IsLeader ? 1 : 0);
        output.Gauge("etcd_server_committed_index", "The index of the last entry known to be committed.", member.Loop.CommittedIndex);
        output.Gauge("etcd_server_applied_index", "The index of the last entry applied here.", member.Loop.AppliedIndex);
        output.Gauge("etcd_server_pending_proposal_total", "The total number of pending proposals.", member.Loop.PendingCount);
        output.Gauge(
            "etcd_server_file_descriptors_used_total", "The total number of file descriptors used.", ProcessStatus.DescriptorsUsed());
        output.Gauge(
            "etcd_server_data_differs",
            "Whether the members hold different data. 1 if they do, 0 otherwise.",
            corruption.Alarm is null ? 0 : 1);
        output.Gauge(
            "etcd_server_data_compared_index", "The index of the entry at which the members were last compared.", corruption.ComparedIndex);
        output.Gauge(
            "etcd_server_disk_full",
            "Whether the disk of the log has no space left. 1 if it has none, 0 otherwise.",
            member.Loop.IsDiskFull ? 1 : 0);
        output.Gauge(
            "etcd_wal_write_waiting_seconds", "How long the present write of the log has lasted.", member.Loop.DiskWait.TotalSeconds);
        if (member.Loop.Progress is { Count: > 0 } followers)
        {
            const string Lag = "etcd_server_follower_lag_entries";
            output.Family(Lag, MetricType.Gauge, "Committed entries that a follower does not have on its disk, as its leader knows it.");
            foreach (var follower in followers)
            {
                ulong committed = member.Loop.CommittedIndex;
                output.Sample(Lag, committed - Math.Min(committed, follower.Match), ("follower", follower.Id.ToString()));
            }
        }

        WriteFiles(output);
        output.Gauge("etcd_wal_last_index_saved", "The index of the last entry saved by wal.", member.Loop.AppliedIndex);
    }

    /// <summary>The sizes of the files. The number and duration of snapshots are in etcd_snapshot_save_total_durations_seconds.</summary>
    private void WriteFiles(PrometheusText output)
    {
        output.Gauge("etcd_wal_size_bytes", "Size of the log on the disk.", new DirectoryInfo(logDirectory).EnumerateFiles().Sum(SizeOf));
        if (SnapshotFile.Files(snapshotDirectory).FirstOrDefault() is { } newest)
        {
            output.Gauge("etcd_snapshot_last_index", "The index of the last entry in the newest snapshot.", SnapshotFile.IndexOf(newest));
            output.Gauge("etcd_snapshot_last_size_bytes", "Size of the newest snapshot.", SizeOf(new FileInfo(newest)));
        }
    }

    /// <summary>0 for a file that has just been removed.</summary>
    private static long SizeOf(FileInfo file) => file.Exists ? file.Length : 0;

    private void WriteProcess(PrometheusText output)
    {
        output.Counter(
            "process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", Environment.CpuUsage.TotalTime.TotalSeconds);
        output.Gauge("process_resident_memory_bytes", "Resident memory size in bytes.", Environment.WorkingSet);
        output.Gauge("process_open_fds", "Number of open file descriptors.", ProcessStatus.DescriptorsUsed());
        output.Gauge("process_max_fds", "Maximum number of open file descriptors.", ProcessStatus.DescriptorLimit());
        output.Gauge(
            "process_start_time_seconds",
            "Start time of the process since unix epoch in seconds.",
            member.StartTime.ToUnixTimeMilliseconds() / 1000.0);
    }
}
