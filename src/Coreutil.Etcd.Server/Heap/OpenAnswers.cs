using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Heap;

/// <summary>
/// The large answers and events that are on their way to clients. Each holds a buffer, and the version of the store that it shows. When
/// memory is needed, new ones wait, and those of slow clients are ended.
/// </summary>
internal sealed partial class OpenAnswers(HeapGauge heap, TimeProvider time, ILogger log)
{
    private const int BufferBytes = 64 << 10;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(3);

    /// <summary>For an answer that holds only its buffer. A busy client with many watches needs seconds to get to each.</summary>
    private static readonly TimeSpan _patienceForBuffer = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _checkInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly HashSet<Answer> _waiting = [];
    private readonly HashSet<Answer> _sending = [];
    private long _workBytes;
    private int _undisposed;

    /// <summary>Returns when the answer may begin. It must be disposed once, before its request ends.</summary>
    /// <param name="workBytes">The memory that it needs beside the buffer, as to sort its keys.</param>
    public async ValueTask<Answer> BeginAsync(HttpContext context, long workBytes, CancellationToken cancel)
    {
        heap.CountAllocation(BufferBytes + workBytes);
        var answer = new Answer(this, new(context, time), workBytes, time.GetTimestamp(), heap.ChangedBytes);
        Interlocked.Increment(ref _undisposed);
        try
        {
            while (!TryBegin(answer, isHeapFull: heap.IsStill(Pressure.Critical)))
            {
                if (workBytes > 0)
                {
                    End(other => other.WorkBytes > 0 && other.Client.Stall >= _patience);
                }

                await Task.Delay(_checkInterval, time, cancel);
            }

            return answer;
        }
        catch (OperationCanceledException)
        {
            answer.Dispose();
            throw;
        }
    }

    /// <param name="pause">The duration of the collection that has just measured the heap. No client is to blame for it.</param>
    public void MakeRoom(TimeSpan pause) => End(answer => IsInTheWay(answer, pause));

    /// <summary>Blocks until the requests have let go of their keys, but at most for a few seconds.</summary>
    public void EndAll() => SpinWait.SpinUntil(TryEndAll, _patience);

    private bool TryEndAll()
    {
        End(_ => true);
        return Volatile.Read(ref _undisposed) == 0;
    }

    private bool IsInTheWay(Answer answer, TimeSpan pause)
    {
        var stall = answer.Client.Stall - pause;
        bool holdsOldKeys = heap.ChangedBytes - answer.ChangedBytes > heap.Limit / 64;
        if (!holdsOldKeys)
        {
            return stall >= _patienceForBuffer && heap.Is(Pressure.Full);
        }

        if (stall >= _patience)
        {
            return heap.Is(Pressure.Short);
        }

        return heap.Is(time.GetElapsedTime(answer.Timestamp) - pause >= _patience ? Pressure.Full : Pressure.Critical);
    }

    /// <summary>One answer may always be sent, so that the keys of a full member can be read.</summary>
    private bool TryBegin(Answer answer, bool isHeapFull)
    {
        lock (_lock)
        {
            bool fits = answer.WorkBytes == 0 || _workBytes == 0 || _workBytes + answer.WorkBytes <= heap.Limit / 16;
            if (!fits || (isHeapFull && _sending.Count > 0))
            {
                _waiting.Add(answer);
                return false;
            }

            _waiting.Remove(answer);
            _sending.Add(answer);
            _workBytes += answer.WorkBytes;
            return true;
        }
    }

    private void End(Func<Answer, bool> isChosen)
    {
        int count = 0;
        lock (_lock)
        {
            foreach (var answer in _sending.Concat(_waiting).Where(isChosen).ToArray())
            {
                // The end of one request may have ended another one, whose context is no longer its own.
                if (Remove(answer))
                {
                    answer.Client.Disconnect();
                    count++;
                }
            }
        }

        if (count > 0)
        {
            LogEnded(log, count);
        }
    }

    private bool Remove(Answer answer)
    {
        lock (_lock)
        {
            if (!_sending.Remove(answer))
            {
                return _waiting.Remove(answer);
            }

            _workBytes -= answer.WorkBytes;
            return true;
        }
    }

    [LoggerMessage(
        EventId = 111, Level = LogLevel.Warning,
        Message = "etcdserver: ended {Count} answers or watches of slow clients, because their memory is needed: "
            + "read large ranges in pages, or give this member more memory")]
    private static partial void LogEnded(ILogger logger, int count);

    internal sealed class Answer(OpenAnswers all, AwaitedClient client, long workBytes, long timestamp, long changedBytes) : IDisposable
    {
        public AwaitedClient Client => client;

        public long WorkBytes => workBytes;

        public long Timestamp => timestamp;

        /// <summary><see cref="HeapGauge.ChangedBytes"/> at its beginning.</summary>
        public long ChangedBytes => changedBytes;

        public void Dispose()
        {
            all.Remove(this);
            Interlocked.Decrement(ref all._undisposed);
        }
    }
}
