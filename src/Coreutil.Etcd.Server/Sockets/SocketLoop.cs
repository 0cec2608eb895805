using System.Collections.Concurrent;
using System.IO.Pipelines;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Threads;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>
/// One thread that waits for many connections and runs their requests itself. A request that awaits something also continues on this thread. README.md has
/// the rule for handlers. Other threads may only post work and dispose the loop.
/// </summary>
internal sealed class SocketLoop : SynchronizationContext, IAsyncDisposable
{
    /// <summary>A turn takes at most this many readable sockets, and then this many posted actions. Each of them begins at most one request.</summary>
    private const int TurnSize = 32;
    private const long WakeNumber = 0;
    private readonly Epoll _epoll = new();
    private readonly WakeSignal _wake = new();
    private readonly Dictionary<long, LoopConnection> _watched = [];
    private readonly ConcurrentQueue<(SendOrPostCallback Work, object? State)> _posted = new();
    private readonly Queue<(Action<object?> Send, object? State)> _sends = [];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _lastNumber = WakeNumber;
    private bool _isStopping;
    private bool _hasBegunRequest;

    public SocketLoop()
    {
        _epoll.Add(_wake.Descriptor, WakeNumber);
        // An exception on this thread ends the process. A member must not stay alive with a port that no longer answers.
        new Thread(Run) { IsBackground = true, Name = "etcd clients" }.UnsafeStart();
    }

    /// <summary>
    /// Starts the sends of a loop after the requests of its turn, and those of other threads at once. The kernel then wakes a client with many connections once
    /// for all answers, and the code of each step stays in the processor's cache.
    /// </summary>
    public static PipeScheduler Sends { get; } = new SendScheduler();

    /// <summary>
    /// Lets the connection receive its input. The result is its number in this loop. No number is used twice, so a late report of the kernel cannot
    /// reach another connection with the same descriptor.
    /// </summary>
    /// <exception cref="IOException">The kernel has no room for another descriptor.</exception>
    public long Watch(LoopConnection connection)
    {
        _epoll.Add(connection.Socket.SafeHandle, ++_lastNumber);
        _watched.Add(_lastNumber, connection);
        return _lastNumber;
    }

    /// <summary>A paused connection is only told of its end.</summary>
    public void SetPaused(long number, bool isPaused)
    {
        if (_watched.TryGetValue(number, out var connection))
        {
            _epoll.Modify(connection.Socket.SafeHandle, number, wantsInput: !isPaused);
        }
    }

    /// <summary>Does nothing if the number is already forgotten.</summary>
    public void Forget(long number)
    {
        if (_watched.Remove(number, out var connection))
        {
            _epoll.Remove(connection.Socket.SafeHandle);
        }
    }

    /// <summary>False if the current read or action has already begun a request. A client that sends many requests at once must not keep the loop.</summary>
    public bool TryBeginRequest() => !Interlocked.Exchange(ref _hasBegunRequest, true);

    public override void Post(SendOrPostCallback d, object? state)
    {
        _posted.Enqueue((d, state));
        _wake.Set();
    }

    /// <summary>Completes when the loop has done the work that was posted before.</summary>
    public Task PingAsync()
    {
        var ping = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Post(_ => ping.SetResult(), null);
        return ping.Task;
    }

    /// <summary>Ends the thread after the work that was posted before. Later work is dropped, and so is a second call.</summary>
    public async ValueTask DisposeAsync()
    {
        Post(_ => _isStopping = true, null);
        await _ended.Task;
        _epoll.Dispose();
    }

    private void Run()
    {
        SetSynchronizationContext(this);
        Span<Epoll.Report> room = stackalloc Epoll.Report[TurnSize];
        while (!_isStopping)
        {
            Receive(_epoll.Wait(room, mayBlock: _posted.IsEmpty && _sends.Count == 0));
            Send();
            RunPosted();
            Send();
        }

        _ended.SetResult();
    }

    private void Receive(ReadOnlySpan<Epoll.Report> reports)
    {
        using var batch = WakeSignal.BeginBatch();
        foreach (var (_, number) in reports)
        {
            if (number == WakeNumber)
            {
                _wake.Wait();
            }
            else if (_watched.TryGetValue(number, out var connection))
            {
                _hasBegunRequest = false;
                connection.OnReady();
            }
        }
    }

    private void RunPosted()
    {
        using var batch = WakeSignal.BeginBatch();
        for (int done = 0; done < TurnSize && _posted.TryDequeue(out var posted); done++)
        {
            _hasBegunRequest = false;
            posted.Work(posted.State);
        }
    }

    private void Send()
    {
        for (int left = _sends.Count; left > 0; left--)
        {
            var (send, state) = _sends.Dequeue();
            send(state);
        }
    }

    private sealed class SendScheduler : PipeScheduler
    {
        public override void Schedule(Action<object?> action, object? state)
        {
            if (Current is SocketLoop loop)
            {
                loop._sends.Enqueue((action, state));
            }
            else
            {
                action(state);
            }
        }
    }
}
