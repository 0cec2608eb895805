using System.Collections.Concurrent;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>Decides whether a genuine token has ended. As in upstream etcd, each member knows only the uses that it has seen.</summary>
internal sealed class TokenExpiry(TokenLifetime lifetime)
{
    private readonly ConcurrentDictionary<string, long> _lastUses = new(StringComparer.Ordinal);
    private long _sweptAt;

    /// <param name="now">The Unix time in milliseconds.</param>
    public bool TryUse(string token, long now)
    {
        long since = _lastUses.TryGetValue(token, out long used) ? used : Tokens.TimeIn(token) ?? 0;
        if (HasEnded(since, now))
        {
            return false;
        }

        if (lifetime.IsRenewedByUse)
        {
            _lastUses[token] = now;
            ForgetEnded(now);
        }

        return true;
    }

    private bool HasEnded(long since, long now) => now - since > lifetime.Length.TotalMilliseconds;

    private void ForgetEnded(long now)
    {
        if (!HasEnded(_sweptAt, now))
        {
            return;
        }

        _sweptAt = now;
        foreach (var ended in _lastUses.Where(use => HasEnded(use.Value, now)))
        {
            _lastUses.TryRemove(ended);
        }
    }
}
