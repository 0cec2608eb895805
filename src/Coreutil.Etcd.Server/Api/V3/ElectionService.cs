using System.Globalization;
using System.Text;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.Compare.Types;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>
/// The services Lock and Election. A lock is an election without values. Each candidate has the key <c>NAME/LEASE</c>, and the oldest key
/// leads. Clients that do this by themselves use the same keys.
/// </summary>
internal sealed class ElectionService(V3Member member, KvService keys, LeaseService leases)
{
    /// <summary>The TTL for a candidate without a lease, as in upstream etcd.</summary>
    private const int DefaultTtlSeconds = 60;

    public async Task<LockResponse> LockAsync(RpcCall call, LockRequest request)
    {
        var won = await CampaignAsync(call, new() { Name = request.Name, Lease = request.Lease });
        return new() { Header = won.Header, Key = won.Leader.Key };
    }

    public async Task<EmptyResponse> UnlockAsync(RpcCall call, UnlockRequest request) =>
        new() { Header = (await keys.DeleteAsync(call, new() { Key = request.Key })).Header };

    public async Task<CampaignResponse> CampaignAsync(RpcCall call, CampaignRequest request)
    {
        var candidates = DemandCandidates(call, request.Name);
        long lease = request.Lease != 0 ? request.Lease : (await leases.GrantAsync(call, new() { TTL = DefaultTtlSeconds })).ID;
        byte[] key = [.. candidates.Start, .. Encoding.ASCII.GetBytes(lease.ToString("x", CultureInfo.InvariantCulture))];

        // A repeated call puts the key again, so that the end of an earlier call cannot withdraw it any more.
        var put = await keys.PutAsync(call, new() { Key = key.ToByteString(), Value = request.Value, Lease = lease, PrevKv = true });
        long created = put.PrevKv?.CreateRevision ?? put.Header.Revision;
        try
        {
            long revision = await WaitForTurnAsync(call, candidates, key, created);
            var leader = new LeaderKey { Name = request.Name, Key = key.ToByteString(), Rev = created, Lease = lease };
            return new() { Header = member.Header(revision), Leader = leader };
        }
        catch (Exception ended) when (ended is OperationCanceledException or RpcException && put.PrevKv is null)
        {
            await WithdrawAsync(key.ToByteString(), put.Header.Revision);
            throw;
        }
    }

    public async Task<EmptyResponse> ProclaimAsync(RpcCall call, ProclaimRequest request)
    {
        var leader = Check(request.Leader);
        var put = new PutRequest { Key = leader.Key, Value = request.Value, Lease = leader.Lease };
        var answer = await keys.TransactAsync(call, WhileLeading(leader, new() { RequestPut = put }));
        return answer.Succeeded ? new() { Header = answer.Header } : throw Failure("election: not leader");
    }

    public async Task<EmptyResponse> ResignAsync(RpcCall call, ResignRequest request)
    {
        var leader = Check(request.Leader);
        var answer = await keys.TransactAsync(call, WhileLeading(leader, new() { RequestDeleteRange = new() { Key = leader.Key } }));
        return new() { Header = answer.Header };
    }

    public async Task<LeaderResponse> FindLeaderAsync(RpcCall call, LeaderRequest request)
    {
        var candidates = DemandCandidates(call, request.Name);
        var response = DescribeLeader(candidates, (await member.ReadAsync(call)).Revision);
        return response.Kv is null ? throw Failure("election: no leader") : response;
    }

    /// <summary>Sends the present leader, and then each new leader and each proclamation.</summary>
    public async Task ObserveAsync(RpcCall call)
    {
        var request = await call.ReadOneAsync(LeaderRequest.Parser);
        var candidates = DemandCandidates(call, request.Name);
        long revision = (await member.ReadAsync(call)).Revision;
        for (long told = 0; ;)
        {
            var response = DescribeLeader(candidates, revision);
            if (response.Kv is { } leader && leader.ModRevision != told)
            {
                DemandCandidates(call, request.Name);
                told = leader.ModRevision;
                await call.WriteAsync(response, call.Lists, call.Cancel);
                await call.FlushAsync(call.Cancel);
            }

            revision = await member.Watches.WaitForChangeAsync([candidates], response.Header.Revision + 1, call.Cancel);
        }
    }

    private static RpcException Failure(string message) => new(new(RpcCode.Unknown, message));

    private static LeaderKey Check(LeaderKey? leader) => leader ?? throw Failure("\"leader\" field must be provided");

    private static TxnRequest WhileLeading(LeaderKey leader, RequestOp operation) => new()
    {
        Compare = { new Compare { Key = leader.Key, Target = CompareTarget.Create, CreateRevision = leader.Rev } },
        Success = { operation },
    };

    private static (long Revision, byte[]? Key) FindPredecessor(V3View view, KeyRange candidates, byte[] key, long created)
    {
        if (view.Keys.Find(key)?.CreateRevision != created)
        {
            throw Failure("mutex: session is expired");
        }

        var earlier = view.Keys.In(candidates).Where(entry => entry.CreateRevision < created);
        return (view.Revision, earlier.MaxBy(entry => entry.CreateRevision)?.Key);
    }

    private KeyRange DemandCandidates(RpcCall call, ByteString name)
    {
        var candidates = KeyRange.WithPrefix([.. name.Span, (byte)'/']);
        member.RightsOf(call).DemandRead(candidates);
        return candidates;
    }

    /// <summary>The answer has no key if there was no candidate. It is about the present if the revision is compacted.</summary>
    private LeaderResponse DescribeLeader(KeyRange candidates, long revision)
    {
        var view = member.View;
        long readable = view.RefuseRead(revision) is null ? revision : view.Revision;
        var leader = view.EntriesAt(readable, candidates).MinBy(entry => entry.CreateRevision);
        return new() { Header = member.Header(readable), Kv = leader?.ToMessage() };
    }

    /// <summary>Returns a revision at which the key is the oldest one.</summary>
    private async Task<long> WaitForTurnAsync(RpcCall call, KeyRange candidates, byte[] key, long created)
    {
        for (; ; )
        {
            // The view must be the newest, because the candidate's lease may have ended.
            var (revision, before) = FindPredecessor(await member.ReadAsync(call), candidates, key, created);
            if (before is null)
            {
                return revision;
            }

            // Each candidate waits only for the one before it, so that an unlock wakes one of them.
            await member.Watches.WaitForChangeAsync([KeyRange.Only(before), KeyRange.Only(key)], revision + 1, call.Cancel);
        }
    }

    /// <summary>Lets the next candidate move up. If this fails, the key ends with its lease.</summary>
    private async Task WithdrawAsync(ByteString key, long putRevision)
    {
        var delete = new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = CompareTarget.Mod, ModRevision = putRevision } },
            Success = { new RequestOp { RequestDeleteRange = new() { Key = key } } },
        };
        await member.Loop.ProposeAsync(new V3Command.Txn(delete), CancellationToken.None);
    }
}
