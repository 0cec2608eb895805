using System.Runtime.CompilerServices;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Moves a request from its <see cref="SocketLoop"/> to the thread pool. The other clients of the loop then do not wait for its work.</summary>
internal static class LongWork
{
    /// <summary>The loop parses or writes this many bytes in much less than a millisecond.</summary>
    private const int SmallBytes = 32 << 10;

    /// <summary>The awaiting method continues in the pool, after the work that already waits there. Its callers return to their own threads.</summary>
    public static ConfiguredTaskAwaitable BeginAsync() => Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    /// <summary>Moves the awaiting method only if it is about to handle many bytes.</summary>
    public static ConfiguredTaskAwaitable BeginIfLargeAsync(long bytes) => bytes > SmallBytes ? BeginAsync() : Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.None);
}
