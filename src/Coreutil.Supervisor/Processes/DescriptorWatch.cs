using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>Reports when descriptors become readable, once for each request. One thread waits for all of them.</summary>
public sealed class DescriptorWatch : IDisposable
{
    private readonly Lock _gate = new();
    private readonly Epoll _poll = new();
    private readonly StopSignal _stop;
    private readonly Dictionary<int, Action> _watched = [];
    private bool _isStopping;

    public DescriptorWatch()
    {
        _stop = new(_poll);
        new Thread(Poll) { IsBackground = true, Name = "sockets" }.Start();
    }

    /// <summary>Calls <paramref name="onReadable"/> once, on the watch's thread.</summary>
    public void Watch(int descriptor, Action onReadable) => Watch(descriptor, LibC.PollIn, onReadable);

    /// <summary>The same for a kernel file that reports its own changes (proc(5): mountinfo).</summary>
    public void WatchChange(int descriptor, Action onChanged) => Watch(descriptor, LibC.PollPriority, onChanged);

    public void Unwatch(int descriptor)
    {
        lock (_gate)
        {
            if (_watched.Remove(descriptor))
            {
                _poll.Unwatch(descriptor);
            }
        }
    }

    public void Dispose()
    {
        _isStopping = true;
        _stop.Set();
    }

    private void Watch(int descriptor, uint events, Action onReady)
    {
        lock (_gate)
        {
            _watched[descriptor] = onReady;
            _poll.Watch(descriptor, isOnce: true, events);
        }
    }

    private void Poll()
    {
        var ready = new Epoll.Report[64];
        while (!_isStopping)
        {
            foreach (var report in _poll.Wait(ready, mayBlock: true))
            {
                int descriptor = (int)report.Number;
                Action? onReady;
                lock (_gate)
                {
                    if (_watched.Remove(descriptor, out onReady))
                    {
                        _poll.Unwatch(descriptor);
                    }
                }

                onReady?.Invoke();
            }
        }
    }
}
