using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>Writes the core's state to the disk: the log, and the snapshots that the leader sends.</summary>
internal sealed partial class LogStorage(WriteAheadLog log, HardState state, ILogger logger, CancellationToken stopping)
{
    public const string NoDescriptor = "too many open files: the log gets no file descriptor; raise the limit (LimitNOFILE=, ulimit -n)";

    /// <summary>The retry after a refusal asks for no more than this, so that one huge batch does not keep the disk full.</summary>
    private const int LargestRetry = 1 << 20;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);
    private HardState _state = state;

    /// <summary>The size of the records for which the disk had no room, until it has room for as many. Otherwise 0.</summary>
    private volatile int _refusedBytes;

    private volatile bool _wasRefusedDescriptor;
    private volatile bool _isBusy;

    /// <summary>True while the log reserves space or removes segments. Any thread may read it.</summary>
    public bool IsBusy => _isBusy;

    /// <summary>
    /// True if the log cannot grow, even while its reserve still takes entries. A refusal counts too, because the free space shows neither
    /// a quota nor the size of a batch. Any thread may read it.
    /// </summary>
    public bool IsFull => (_refusedBytes > 0 && !_wasRefusedDescriptor) || !log.CanGrow;

    /// <summary>True while the log's next segment gets no file descriptor. Any thread may read it.</summary>
    public bool LacksDescriptor => _refusedBytes > 0 && _wasRefusedDescriptor;

    /// <summary>The cause of the last refusal, with its remedy.</summary>
    public string Obstacle => _wasRefusedDescriptor ? NoDescriptor : "no space is left on the disk of the log; make room";

    /// <summary>False if the disk has no room for records of this size, or the log lacks a file descriptor.</summary>
    public bool TryReserve(int recordBytes)
    {
        _isBusy = true;
        bool isReserved = log.TryReserve(recordBytes);
        _isBusy = false;
        if (!isReserved)
        {
            _wasRefusedDescriptor = log.LacksDescriptor;
            _refusedBytes = Math.Clamp(recordBytes, 1, LargestRetry);
            return false;
        }

        if (recordBytes >= _refusedBytes)
        {
            _refusedBytes = 0;
        }

        return true;
    }

    /// <summary>Notices room after a refusal, even if no client writes.</summary>
    public void RetryRefused()
    {
        if (_refusedBytes > 0)
        {
            TryReserve(_refusedBytes);
        }
    }

    /// <exception cref="IOException">The disk is full.</exception>
    public void ReserveAtStart()
    {
        if (!TryReserve(0))
        {
            throw new IOException($"{Obstacle} and start again");
        }
    }

    public void Append(Ready ready) => Append(ready, installed: null);

    /// <summary>
    /// Replaces the log with a received snapshot, in three steps. The term is written first, because the snapshot's term may be newer than any term on the
    /// disk. Then the file gets its final name. Then a record invalidates the earlier log.
    /// </summary>
    public void Install(Ready ready, string path, string stagedPath)
    {
        if (ready.HardState is { } state && (state.Term, state.VotedFor) != (_state.Term, _state.VotedFor))
        {
            _state = state with { Commit = _state.Commit };
            WaitForRoom(0);
            log.Append(_state, []);
        }

        File.Move(stagedPath, path, overwrite: true);
        while (!TrySyncDirectory(Path.GetDirectoryName(path)!))
        {
            Pause();
        }

        Append(ready, ready.Snapshot!.Position);
    }

    public void DeleteThrough(ulong index, int segmentsKept)
    {
        _isBusy = true;
        log.DeleteThrough(index, segmentsKept);
        _isBusy = false;
    }

    private static bool TrySyncDirectory(string path)
    {
        try
        {
            WalDirectory.SyncDirectory(path);
            return true;
        }
        catch (IOException failure) when (Shortage.IsOfDescriptors(failure))
        {
            return false;
        }
    }

    private void Append(Ready ready, LogPosition? installed)
    {
        WaitForRoom(ready.Entries.Sum(entry => WalRecord.HeaderSize + entry.Payload.Length));
        log.Append(ready.HardState, ready.Entries, installed);
        _state = ready.HardState ?? _state;
    }

    /// <summary>
    /// Waits until the disk has room, because the leader's entries must be on the disk before they are acknowledged. Until then the other members see a slow
    /// member, and local reads still work.
    /// </summary>
    private void WaitForRoom(int recordBytes)
    {
        for (bool isTold = false; !TryReserve(recordBytes); isTold = true)
        {
            if (!isTold && _wasRefusedDescriptor)
            {
                LogNoDescriptor(logger);
            }
            else if (!isTold)
            {
                LogDiskFull(logger);
            }

            Pause();
        }
    }

    private void Pause()
    {
        if (stopping.WaitHandle.WaitOne(_pause))
        {
            stopping.ThrowIfCancellationRequested();
        }
    }

    [LoggerMessage(EventId = 86, Level = LogLevel.Error, Message = $"wal: {NoDescriptor}. This member accepts no entries until then")]
    private static partial void LogNoDescriptor(ILogger logger);

    [LoggerMessage(EventId = 85, Level = LogLevel.Error, Message = "wal: no space left on the disk of the log: this member accepts no entries until there is; make room")]
    private static partial void LogDiskFull(ILogger logger);
}
