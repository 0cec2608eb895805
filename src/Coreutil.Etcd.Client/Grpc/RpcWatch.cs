using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>A watch that continues with its next revision when its member fails.</summary>
public static class RpcWatch
{
    /// <param name="take">Gets events, reports of progress, and a cancellation, which is the last message. False ends the watch.</param>
    public static async Task RunAsync(
        RpcClient client, WatchCreateRequest wanted, Func<WatchResponse, Task<bool>> take, CancellationToken cancel)
    {
        var rest = wanted.Clone();
        bool hasBegun = false;
        bool wantsMore = true;
        while (wantsMore)
        {
            try
            {
                await client.StreamAsync("Watch/Watch", new WatchRequest { CreateRequest = rest }, WatchResponse.Parser, TakeAsync, cancel);
            }
            catch (RpcException failure) when (hasBegun && failure.Error.Code is RpcCode.Unavailable or RpcCode.Canceled)
            {
                // The next attempt looks for a member.
            }

            if (wantsMore)
            {
                await client.PauseAsync(cancel);
            }
        }

        async Task<bool> TakeAsync(WatchResponse message)
        {
            if (message.Canceled && MemberRefusal.IsAboutToken(message.CancelReason))
            {
                throw new RpcException(new(RpcCode.Unauthenticated, message.CancelReason));
            }

            hasBegun = true;
            rest.StartRevision = NextRevision(rest.StartRevision, message);
            bool isConfirmation = message is { Created: true, Canceled: false };
            wantsMore = isConfirmation || (await take(message) && !message.Canceled);
            return wantsMore;
        }
    }

    private static long NextRevision(long awaited, WatchResponse message)
    {
        if (message.Events is [.., var last])
        {
            return last.Kv.ModRevision + 1;
        }

        // The events of the past follow the confirmation.
        return message.Created && awaited != 0 ? awaited : Math.Max(awaited, (message.Header?.Revision ?? 0) + 1);
    }
}
