using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>How often snapshots are written, and how many snapshots and covered log segments are kept. 0 keeps all.</summary>
internal sealed record SnapshotPolicy(ulong Count, int SnapshotsKept, int SegmentsKept)
{
    /// <summary>A snapshot is also due when the entries since the last one take this much memory, and a quarter of the store's.</summary>
    public long Bytes { get; init; } = 64 << 20;

    /// <summary>The limit for any size of the store: an eighth of the memory.</summary>
    public long MaximumBytes { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8;

    /// <summary>
    /// True: <see cref="Count"/> entries are enough only if they have an eighth of the store's size. The cost of a write then does not grow with the store.
    /// </summary>
    public bool FollowsStoreSize { get; init; }

    public bool IsDue(bool isCountReached, long entryBytes, long storeBytes) =>
        entryBytes >= BytesBeside(storeBytes / 4) || (isCountReached && (!FollowsStoreSize || entryBytes >= storeBytes / 8));

    /// <summary>How many bytes of entries may be in memory beside a store of this size.</summary>
    public long BytesBeside(long storeBytes) => Math.Min(Math.Max(Bytes, storeBytes), MaximumBytes);
}

/// <summary>
/// Writes a snapshot after a number of applied entries. A separate thread writes it from an immutable view, so entries are applied meanwhile.
/// When the file is on the disk, the keeper says which entries are no longer needed.
/// </summary>
internal sealed partial class SnapshotKeeper(
    string directory, SnapshotPolicy policy, ulong coveredIndex, HeapGauge heap, MemberMetrics metrics, TimeProvider time, ILogger logger)
{
    /// <summary>A new cluster keeps its whole log, so that its first members join without a snapshot.</summary>
    private const int BytesBeforeFirstTrim = 1 << 20;

    /// <summary>An entry that leaves this soon is still young, and costs the garbage collector little.</summary>
    private const int BytesBetweenTrims = 64 << 10;
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromSeconds(10);

    private ulong _coveredIndex = coveredIndex;
    private ulong _dueIndex = coveredIndex + policy.Count;
    private long _bytes;
    private long _bytesUntilTrim = BytesBeforeFirstTrim;

    // The writing thread sets it, so it may be read only while that one rests.
    private long? _failedAt;
    private Task<SnapshotMetadata?> _writing = Task.FromResult<SnapshotMetadata?>(null);

    /// <summary>How many bytes of entries a leader keeps for slow members. While one loads a snapshot, clients may write the store's size again.</summary>
    public long BytesForPeers(long storeBytes) => IsCrowded(storeBytes) ? heap.Limit / 32 : policy.BytesBeside(storeBytes);

    public int SegmentsKept => policy.SegmentsKept > 0 ? policy.SegmentsKept : int.MaxValue;

    /// <summary>Counts an applied entry of this size.</summary>
    public void OnApplied(int bytes)
    {
        _bytes += bytes;
        _bytesUntilTrim -= bytes;
    }

    /// <summary>
    /// True from time to time, when applied entries should leave the memory before the next snapshot. They stay where memory is short or
    /// snapshots fail, because a start reads them all, and the heap's gauge must keep room for that.
    /// </summary>
    public bool TakeTrim(long storeBytes)
    {
        if (_bytesUntilTrim > 0 || !_writing.IsCompleted || _failedAt is not null || IsCrowded(storeBytes))
        {
            return false;
        }

        _bytesUntilTrim = BytesBetweenTrims;
        return true;
    }

    /// <summary>Starts a snapshot if one is due. Returns the position of a snapshot that was finished since the last call, or null.</summary>
    /// <param name="isAwaited">Another member needs a newer snapshot than the last one that this method has returned.</param>
    public SnapshotMetadata? KeepUp(SnapshotMetadata applied, long storeBytes, bool isAwaited, Func<LogPosition, ISnapshot> take)
    {
        if (!_writing.IsCompleted)
        {
            return null;
        }

        var written = _writing.GetAwaiter().GetResult();
        bool isNews = written is not null && written.Index > _coveredIndex;
        _coveredIndex = Math.Max(written?.Index ?? 0, _coveredIndex);
        bool isLogInTheWay = _bytes >= heap.Limit / 16 && IsCrowded(storeBytes);
        bool hasJustFailed = _failedAt is { } failed && time.GetElapsedTime(failed) < _pauseAfterFailure;
        bool isDueForMember = isAwaited && !isNews && !hasJustFailed;
        if (isLogInTheWay || isDueForMember || policy.IsDue(applied.Index >= _dueIndex, _bytes, storeBytes))
        {
            // This also holds after a failure: the next attempt comes after the same number of entries, and the log keeps all of them until then.
            _dueIndex = applied.Index + policy.Count;
            _bytes = 0;
            _writing = BeginWrite(take(applied.Position), applied);
        }

        return isNews ? written : null;
    }

    /// <summary>Call it before a snapshot is written or installed.</summary>
    public void SaveTerms(TermHistory terms) => TermFile.Write(directory, terms);

    public string PathOf(LogPosition position) => Path.Combine(directory, SnapshotFile.NameOf(position));

    /// <summary>A snapshot from the leader counts like one that this member has written.</summary>
    public void OnInstalled(LogPosition position)
    {
        _coveredIndex = position.Index;
        _dueIndex = position.Index + policy.Count;
        _bytes = 0;
    }

    /// <summary>Waits for a snapshot being written, so that a clean stop leaves no temporary file.</summary>
    public Task StopAsync() => _writing;

    /// <summary>Blocks until no snapshot is being written.</summary>
    public void Wait() => _writing.GetAwaiter().GetResult();

    /// <summary>
    /// Slows the log down to the speed of the snapshots when memory is short. Until a snapshot is written, the entries since the previous
    /// one and the values that were replaced meanwhile stay in memory, and a follower cannot refuse entries.
    /// </summary>
    public void WaitIfOvertaken()
    {
        if (heap.Is(Pressure.Full) || (heap.Is(Pressure.Short) && _bytes >= heap.Limit / 32))
        {
            Wait();
        }
    }

    private bool IsCrowded(long storeBytes) => heap.Is(Pressure.Short) || storeBytes > heap.Limit / 2;

    private Task<SnapshotMetadata?> BeginWrite(ISnapshot snapshot, SnapshotMetadata applied)
    {
        try
        {
            return Task.Factory.StartNew(
                () => Write(snapshot) ? applied : null, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (TaskSchedulerException)
        {
            _failedAt = time.GetTimestamp();
            LogNotWritten(logger, directory, "no thread can be started", "raise the limit of open files or of tasks");
            return Task.FromResult<SnapshotMetadata?>(null);
        }
    }

    /// <summary>False if the file could not be written.</summary>
    private bool Write(ISnapshot snapshot)
    {
        try
        {
            long started = time.GetTimestamp();
            SnapshotFile.Write(directory, snapshot);
            metrics.SnapshotSave.Observe(time.GetElapsedTime(started));
            LogWritten(logger, snapshot.Position.Index);
            foreach (string old in policy.SnapshotsKept > 0 ? SnapshotFile.Files(directory).Skip(policy.SnapshotsKept).ToArray() : [])
            {
                File.Delete(old);
            }

            _failedAt = null;
            return true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _failedAt = time.GetTimestamp();
            string remedy = Shortage.IsOfDescriptors(failure) ? "raise the limit of open files" : "make room";
            LogNotWritten(logger, directory, failure.Message, remedy);
            return false;
        }
    }

    [LoggerMessage(EventId = 20, Level = LogLevel.Information, Message = "etcdserver: saved snapshot at index {Index}")]
    private static partial void LogWritten(ILogger logger, ulong index);

    [LoggerMessage(
        EventId = 21, Level = LogLevel.Error,
        Message = "etcdserver: cannot save a snapshot in {Directory}: {Cause}. The member continues and keeps the whole log; {Remedy}")]
    private static partial void LogNotWritten(ILogger logger, string directory, string cause, string remedy);
}
