using Coreutil.Core.Tasks;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>Keeps a lease alive.</summary>
public static class LeaseRenewal
{
    /// <summary>The TTL in the answer is 0 if the lease has ended.</summary>
    public static Task<LeaseKeepAliveResponse> OnceAsync(RpcClient client, long lease, CancellationToken cancel) =>
        client.CallAsync("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = lease }, LeaseKeepAliveResponse.Parser, cancel);

    /// <summary>Returns when the lease has ended.</summary>
    /// <exception cref="RpcException">No member has renewed it in time.</exception>
    public static async Task RunAsync(RpcClient client, long lease, Action<LeaseKeepAliveResponse> onRenewal, CancellationToken cancel)
    {
        const long LongestSeconds = 24 * 3600;
        var answer = await OnceAsync(client, lease, cancel);
        while (answer.TTL > 0)
        {
            onRenewal(answer);
            var third = TimeSpan.FromSeconds(Math.Min(answer.TTL, LongestSeconds)) / 3;
            await Task.Delay(third, client.Time, cancel);
            answer = await TryWithinAsync(client, lease, third, cancel)
                ?? await TryWithinAsync(client, lease, third, cancel)
                ?? throw new RpcException(new(RpcCode.Unavailable, $"no member has renewed lease {lease:x16} within its TTL"));
        }
    }

    /// <summary>Returns null when the time is up, and leaves the member then, because it may be frozen.</summary>
    private static async Task<LeaseKeepAliveResponse?> TryWithinAsync(RpcClient client, long lease, TimeSpan time, CancellationToken cancel)
    {
        using var deadline = new Deadline(time, client.Time, cancel);
        while (!deadline.HasPassed)
        {
            try
            {
                return await OnceAsync(client, lease, deadline.Token);
            }
            catch (RpcException failure) when (failure.Error.Code is RpcCode.Unavailable or RpcCode.Canceled)
            {
                await client.PauseAsync(cancel);
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                client.LeaveMember();
            }
        }

        return null;
    }
}
