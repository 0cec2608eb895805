using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Heap;

/// <summary>The client of a request that holds memory for which others may wait.</summary>
internal sealed class AwaitedClient(HttpContext context, TimeProvider time)
{
    private const long NotWaiting = long.MinValue;
    private long _since = NotWaiting;

    /// <summary>How long the current read or write has waited. Zero between them.</summary>
    public TimeSpan Stall
    {
        get
        {
            long since = Volatile.Read(ref _since);
            return since == NotWaiting ? TimeSpan.Zero : time.GetElapsedTime(since);
        }
    }

    public void BeginWait() => Volatile.Write(ref _since, time.GetTimestamp());

    public void EndWait() => Volatile.Write(ref _since, NotWaiting);

    /// <summary>The caller must know that the request is still open, because Kestrel uses its context again for the next one.</summary>
    public void Disconnect() => context.Abort();
}
