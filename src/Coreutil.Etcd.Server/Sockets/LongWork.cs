using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>Moves a request from its <see cref="SocketLoop"/> to the thread pool. The other clients of the loop then do not wait for its work.</summary>
internal static class LongWork
{
    /// <summary>The loop parses or writes this many bytes in less than a millisecond, even if all of them need an escape.</summary>
    private const int SmallBytes = 8 << 10;

    /// <summary>Begins a request in the pool if its connection has just had its share of the loop.</summary>
    public static RequestDelegate InTurn(RequestDelegate handler) => context =>
    {
        if (context.RequestAborted.IsCancellationRequested)
        {
            // Kestrel would otherwise run all requests that a lost client has left behind.
            context.Connection.RequestClose();
        }

        return SynchronizationContext.Current is SocketLoop loop && !loop.TryBeginRequest() ? InPoolAsync(handler, context) : handler(context);
    };

    /// <summary>The awaiting method continues in the pool, after the work that already waits there. Its callers return to their own threads.</summary>
    public static ConfiguredTaskAwaitable BeginAsync() => Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    /// <summary>Moves the awaiting method only if it is about to handle many bytes.</summary>
    public static ConfiguredTaskAwaitable BeginIfLargeAsync(long bytes) => bytes > SmallBytes ? BeginAsync() : Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.None);

    private static async Task InPoolAsync(RequestDelegate handler, HttpContext context)
    {
        await BeginAsync();
        await handler(context);
    }
}
