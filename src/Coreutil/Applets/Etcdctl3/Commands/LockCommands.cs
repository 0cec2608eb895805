using System.Collections.Immutable;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>The commands lock and elect. An election is a lock whose key has a value.</summary>
internal static class LockCommands
{
    private const int ElectionSeconds = 60;

    public static Verb CreateLock() => new("lock", "NAME [COMMAND...]", "hold a lock during a command, or until a signal", LockAsync)
    {
        Flag.Number("ttl", "the seconds for which the lock outlasts this process", "10"),
    };

    public static Verb CreateElect() => new("elect", "NAME [PROPOSAL]", "become the leader, and stay it until a signal", ElectAsync)
    {
        Flag.Switch("listen", "only print each leader", "false", "-l"),
    };

    private static Task LockAsync(Call call) => RunAsync(call, call.Given.Number("ttl"), ByteString.Empty, program: call.Words[1..]);

    private static async Task ElectAsync(Call call)
    {
        bool hasProposal = call.Words.Length > 1;
        if (hasProposal == call.Given.IsOn("listen"))
        {
            throw Failure.BadArguments("elect takes either a proposal or --listen");
        }

        if (hasProposal)
        {
            await RunAsync(call, ElectionSeconds, call.Given.Bytes(1), program: []);
            return;
        }

        var queue = new LockQueue(await call.ClientAsync(), call.Words[0]);
        await queue.ObserveAsync(leader => call.Print(leader, call.Text.Of(leader)), call.Cancel);
    }

    private static async Task RunAsync(Call call, long seconds, ByteString value, ImmutableArray<string> program)
    {
        var client = await call.ClientAsync();
        long lease = (await call.AskAsync("Lease/LeaseGrant", new LeaseGrantRequest { TTL = seconds }, LeaseGrantResponse.Parser)).ID;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancel);
        using var released = new CancellationTokenSource();
        var renewing = LeaseRenewal.RunAsync(client, lease, _ => { }, released.Token);
        var holding = HoldAsync(call, new LockQueue(client, call.Words[0]).WaitForTurnAsync(lease, value, stop.Token), program, stop.Token);
        if (await Task.WhenAny(holding, renewing) == renewing)
        {
            // Another client may have the lock now, so the command must not go on.
            await stop.CancelAsync();
            await holding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await renewing;
            throw new Failure($"session expired: lease {lease:x16} has ended, so {call.Words[0]} is lost");
        }

        await released.CancelAsync();
        await renewing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ReleaseAsync(client, lease);
        await holding;
    }

    private static async Task ReleaseAsync(RpcClient client, long lease)
    {
        var request = new LeaseRevokeRequest { ID = lease };
        try
        {
            await client.CallAsync("Lease/LeaseRevoke", request, CancellationToken.None);
        }
        catch (RpcException failure) when (failure.Error.Code == RpcCode.Unavailable)
        {
            // The member has gone since the last renewal, and this call finds another.
            await client.CallAsync("Lease/LeaseRevoke", request, CancellationToken.None);
        }
    }

    private static async Task HoldAsync(Call call, Task<RangeResponse> turn, ImmutableArray<string> program, CancellationToken stop)
    {
        var own = await turn;
        if (program.IsEmpty)
        {
            call.Print(own, call.Text.Of(own));
            await Task.Delay(Timeout.InfiniteTimeSpan, call.Context.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return;
        }

        var variables = new Dictionary<string, string>
        {
            ["ETCD_LOCK_KEY"] = own.Kvs[0].Key.ToStringUtf8(),
            ["ETCD_LOCK_REV"] = $"{own.Header.Revision}",
        };
        await ChildProgram.RunAsync(program, variables, stop);
    }
}
