using System.Security.Cryptography;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The service Lease.</summary>
internal sealed class LeaseService(V3Member member)
{
    /// <summary>Upstream etcd's limit, about 285 years.</summary>
    public const long LongestTtlSeconds = 9_000_000_000;

    private const int RevokeAttempts = 5;
    private const int LongList = 256;

    /// <summary>A lease must outlast an election.</summary>
    private long ShortestTtlSeconds => (long)Math.Ceiling(1.5 * member.Config.ElectionTimeout.TotalSeconds);

    public async Task<LeaseGrantResponse> GrantAsync(RpcCall call, LeaseGrantRequest request)
    {
        member.RightsOf(call);
        RpcException.ThrowIfRefused(request.TTL > LongestTtlSeconds ? V3Errors.LeaseTtlTooLarge : null);
        var quota = member.Local.Store.Quota;
        RpcException.ThrowIfRefused(quota.Alarm is null || quota.Allows(0, 0, presentLength: null) ? null : V3Errors.NoSpace);
        var grant = new V3Command.Grant(request.ID != 0 ? request.ID : RandomId(), Math.Max(request.TTL, ShortestTtlSeconds));
        var outcome = await member.ProposeAsync(call, grant, WriteBudget.CostOf(bytes: 0, components: 1));
        return new() { Header = member.Header(outcome.Revision), ID = grant.Id, TTL = grant.TtlSeconds };
    }

    /// <summary>A key may join the lease between the check of the rights and the revocation. The check is then repeated.</summary>
    public async Task<EmptyResponse> RevokeAsync(RpcCall call, LeaseRevokeRequest request)
    {
        for (int attempt = 1; ; attempt++)
        {
            var (view, rights) = (member.View, member.RightsOf(call));
            rights.DemandWrite(view.Leases.Find(request.ID));
            try
            {
                var revoke = new V3Command.Revoke(request.ID, rights.MayWriteAll ? long.MaxValue : view.Revision);
                return new() { Header = member.Header((await member.ProposeAsync(call, revoke)).Revision) };
            }
            catch (RpcException refused) when (refused.Error == V3Commands.LeaseHasNewKey && attempt < RevokeAttempts)
            {
                // This member has applied the new key by now.
            }
        }
    }

    /// <summary>Renews the leases that have arrived together with one sync, and answers in the order of the requests.</summary>
    public async Task KeepAliveAsync(RpcCall call)
    {
        const int MostOpen = 256;
        var open = new Queue<Task<LeaseKeepAliveResponse>>();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel);
        var next = call.ReadAsync(LeaseKeepAliveRequest.Parser, ending.Token).AsTask();
        try
        {
            while (await next is { } request)
            {
                open.Enqueue(RenewAsync(call, request.ID));
                next = call.ReadAsync(LeaseKeepAliveRequest.Parser, ending.Token).AsTask();
                if (open.Count >= MostOpen || next is not { IsCompletedSuccessfully: true, Result: not null })
                {
                    await AnswerAsync(call, open);
                }
            }
        }
        finally
        {
            await ending.CancelAsync();
            await Task.WhenAll([next, .. open]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public async Task<LeaseTimeToLiveResponse> DescribeAsync(RpcCall call, LeaseTimeToLiveRequest request)
    {
        var rights = member.RightsOf(call);
        var view = await member.ReadAsync(call);
        var response = new LeaseTimeToLiveResponse { Header = member.Header(view.Revision), ID = request.ID, TTL = -1 };
        if (view.Leases.Find(request.ID) is not { } lease)
        {
            return response;
        }

        response.GrantedTTL = lease.TtlSeconds;
        response.TTL = Math.Clamp((long)(lease.Deadline - member.Loop.Time.GetUtcNow()).TotalSeconds, 0, lease.TtlSeconds);
        if (request.Keys)
        {
            rights.DemandRead(lease);
            await LongWork.BeginAsync();
            var keys = lease.Keys.In(KeyRange.All).Select(entry => entry.Key.ToByteString());
            call.Lists.Fill(response.Keys, keys, isLong: lease.Keys.Count > LongList);
        }

        return response;
    }

    public async Task<LeaseLeasesResponse> ListAsync(RpcCall call, EmptyRequest request)
    {
        member.RightsOf(call);
        var view = await member.ReadAsync(call);
        await LongWork.BeginAsync();
        var leases = view.Leases.All.Select(lease => new LeaseStatus { ID = lease.Id });
        var response = new LeaseLeasesResponse { Header = member.Header(view.Revision) };
        call.Lists.Fill(response.Leases, leases, isLong: view.Leases.Count > LongList);
        return response;
    }

    /// <summary>It is positive, because clients write it into the names of keys.</summary>
    private static long RandomId() => Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);

    private static async Task AnswerAsync(RpcCall call, Queue<Task<LeaseKeepAliveResponse>> open)
    {
        while (open.TryDequeue(out var renewal))
        {
            call.Write(await renewal);
        }

        await call.FlushAsync(call.Cancel);
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(RpcCall call, long id)
    {
        member.RightsOf(call).DemandWrite(member.View.Leases.Find(id));
        var outcome = await member.ProposeAsync(call, new V3Command.KeepAlive(id));
        return new() { Header = member.Header(outcome.Revision), ID = id, TTL = outcome.TtlSeconds };
    }
}
