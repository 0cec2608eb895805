using System.Diagnostics.CodeAnalysis;

namespace Coreutil.Proxy.Ingress;

/// <summary>Lets the requests of one route in, unless it is closed for maintenance. It counts those under way.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer and no wait handle.")]
internal sealed class RouteDoor
{
    private readonly Lock _lock = new();
    private volatile CancellationTokenSource _closing = new();
    private int _requests;

    /// <summary>Cancelled when the door closes. Event streams and WebSockets end then, because they never do by themselves.</summary>
    public CancellationToken Closing => _closing.Token;

    public bool IsClosed => _closing.IsCancellationRequested;

    public bool HasRequests
    {
        get
        {
            lock (_lock)
            {
                return _requests > 0;
            }
        }
    }

    public bool TryEnter()
    {
        lock (_lock)
        {
            if (IsClosed)
            {
                return false;
            }

            _requests++;
            return true;
        }
    }

    public void Leave()
    {
        lock (_lock)
        {
            _requests--;
        }
    }

    public void Set(bool isClosed)
    {
        if (isClosed)
        {
            _closing.Cancel();
        }
        else if (IsClosed)
        {
            _closing = new();
        }
    }
}
