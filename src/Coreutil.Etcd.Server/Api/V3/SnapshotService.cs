using System.IO.Pipelines;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V3;
using Coreutil.Raft;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The method Snapshot. It sends what <c>/v2/backup</c> sends, in the wrapping that etcdctl 3 checks.</summary>
internal sealed class SnapshotService(V3Member member)
{
    private int _isUnderWay;

    public async Task SendAsync(RpcCall call)
    {
        await call.ReadOneAsync(EmptyRequest.Parser);
        member.RightsOf(call).DemandAdministration();
        if (Interlocked.Exchange(ref _isUnderWay, 1) == 1)
        {
            throw new RpcException(V3Errors.Of(RpcCode.ResourceExhausted, "this member is sending another snapshot: try again later"));
        }

        try
        {
            // As in upstream etcd, a member without a quorum sends what it has, because a recovery begins with that.
            _ = await member.Loop.ReadIndexAsync(call.Cancel);
            var position = new LogPosition(member.Loop.Term, member.Loop.AppliedIndex);
            await SendAsync(call, StoreSnapshot.ForBackup(position, member.Local.Store.View));
        }
        finally
        {
            _isUnderWay = 0;
        }
    }

    private static void Write(StoreSnapshot snapshot, PipeWriter pipe)
    {
        using var output = pipe.AsStream();
        SavedSnapshot.Write(output, snapshot);
    }

    private async Task SendAsync(RpcCall call, StoreSnapshot snapshot)
    {
        var pipe = new Pipe();
        var writing = Task.Factory.StartNew(
            () => Write(snapshot, pipe.Writer), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            await using var input = pipe.Reader.AsStream(leaveOpen: true);
            byte[] part = new byte[32 << 10];
            for (int count; (count = await input.ReadAsync(part, call.Cancel)) > 0;)
            {
                var header = member.Header(snapshot.View.V3!.Revision);
                var blob = UnsafeByteOperations.UnsafeWrap(part.AsMemory(0, count));
                await call.WriteAsync(new SnapshotResponse { Header = header, Blob = blob }, call.Lists, call.Cancel);
            }

            await writing;
        }
        finally
        {
            // This ends the writer if the client has gone.
            await pipe.Reader.CompleteAsync(new OperationCanceledException());
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
