namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Whether gRPC works at one endpoint. It may be a proxy without HTTP/2, so a harmless call must prove that before a write depends on it.
/// </summary>
internal sealed class GrpcAvailability(TimeProvider time)
{
    private static readonly TimeSpan _pauseAfterTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromMinutes(2);
    private readonly Lock _lock = new();
    private volatile bool _isAvailable;
    private long? _silentSince;
    private long _probedAt = time.GetTimestamp();
    private TimeSpan _pause;

    public bool IsAvailable => _isAvailable;

    /// <summary>Returns true to the one caller that shall send the harmless call now.</summary>
    public bool TryBeginProbe()
    {
        lock (_lock)
        {
            if (_isAvailable || time.GetElapsedTime(_probedAt) < _pause)
            {
                return false;
            }

            (_probedAt, _pause) = (time.GetTimestamp(), _pauseAfterTimeout);
            return true;
        }
    }

    public void OnProbeFailed()
    {
        lock (_lock)
        {
            (_isAvailable, _pause) = (false, _pauseAfterFailure);
        }
    }

    public void OnAnswer()
    {
        lock (_lock)
        {
            (_isAvailable, _silentSince, _pause) = (true, null, TimeSpan.Zero);
        }
    }

    public void OnBroken() => _isAvailable = false;

    /// <summary>
    /// Returns true for the first timeout since an answer, which calls for a new connection. If a later call gets no answer either, the
    /// gateway takes over until a probe succeeds.
    /// </summary>
    public bool OnTimeout(long sentAt)
    {
        lock (_lock)
        {
            if (sentAt >= _silentSince)
            {
                _isAvailable = false;
            }

            bool isFirst = _silentSince is null;
            _silentSince ??= time.GetTimestamp();
            return isFirst;
        }
    }
}
