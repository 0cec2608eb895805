using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The service Maintenance, without its snapshots.</summary>
internal sealed class MaintenanceService(V3Member member, CorruptionCheck corruption)
{
    public Task<StatusResponse> StatusAsync(RpcCall call, EmptyRequest request)
    {
        var (view, status) = (member.Local.Store.View, member.Loop.Status);
        long bytes = view.Bytes + view.V3!.History.ReadableBytes;
        string?[] errors = [status.HasLeader ? null : V3Errors.NoLeader.Message, member.Local.Store.Quota.Alarm, corruption.Alarm];
        return Task.FromResult(new StatusResponse
        {
            Header = member.Header(view.V3.Revision),
            Version = ServerVersion.WithV3,
            DbSize = bytes,
            DbSizeInUse = bytes,
            Leader = status.Leader?.Value ?? 0,
            // Read the applied index first, because both grow meanwhile and it must not be the larger one.
            RaftAppliedIndex = member.Loop.AppliedIndex,
            RaftIndex = member.Loop.CommittedIndex,
            RaftTerm = status.Term,
            Errors = { errors.OfType<string>() },
            IsLearner = member.Local.IsLearner,
        });
    }

    /// <summary>An alarm lasts exactly as long as its cause, so nobody can raise or end one.</summary>
    public Task<AlarmResponse> AlarmAsync(RpcCall call, AlarmRequest request)
    {
        (AlarmType Type, string? Cause)[] all =
            [(AlarmType.Nospace, member.Local.Store.Quota.Alarm), (AlarmType.Corrupt, corruption.Alarm)];
        var raised = all.Where(alarm => alarm.Cause is not null && (request.Alarm == AlarmType.None || request.Alarm == alarm.Type))
            .ToList();
        RpcException.ThrowIfRefused((request.Action, raised) switch
        {
            (AlarmRequest.Types.AlarmAction.Activate, _) => V3Errors.Of(RpcCode.Unimplemented, "only its cause can raise an alarm"),
            (AlarmRequest.Types.AlarmAction.Deactivate, [var alarm, ..]) =>
                V3Errors.Of(RpcCode.FailedPrecondition, $"the alarm ends by itself with its cause: {alarm.Cause}"),
            _ => null,
        });
        var alarms = raised.Select(alarm => new AlarmMember { MemberID = member.Local.Self.Id, Alarm = alarm.Type });
        return Task.FromResult(new AlarmResponse { Header = member.Header(), Alarms = { alarms } });
    }

    /// <summary>The store has no fragments. The method succeeds, so that existing jobs for upkeep do not fail.</summary>
    public Task<EmptyResponse> DefragmentAsync(RpcCall call, EmptyRequest request)
    {
        member.RightsOf(call);
        return Task.FromResult(member.Done());
    }

    public Task<HashResponse> HashAsync(RpcCall call, EmptyRequest request)
    {
        member.RightsOf(call).DemandRead(KeyRange.All);
        var view = member.Local.Store.View;
        uint hash = Convert.ToUInt32(StoreSnapshot.ChecksumOf(view), fromBase: 16);
        return Task.FromResult(new HashResponse { Header = member.Header(view.V3!.Revision), Hash = hash });
    }

    /// <summary>Hashes the keys as they were at a revision, so that members can be compared while clients write.</summary>
    public Task<HashKVResponse> HashKeysAsync(RpcCall call, HashKVRequest request)
    {
        member.RightsOf(call).DemandRead(KeyRange.All);
        var view = member.View;
        RpcException.ThrowIfRefused(view.RefuseRead(request.Revision));
        uint hash = 0;
        using var bytes = new RentedBuffer();
        foreach (var entry in view.EntriesAt(request.Revision, KeyRange.All))
        {
            bytes.Clear();
            var message = entry.ToMessage();
            GrpcFrame.Write(bytes, message, message.CalculateSize());
            hash = Crc32C.Compute(hash, bytes.Written);
        }

        var header = member.Header(view.Revision);
        return Task.FromResult(new HashKVResponse { Header = header, Hash = hash, CompactRevision = view.History.CompactedRevision });
    }

    public async Task<EmptyResponse> MoveLeaderAsync(RpcCall call, MoveLeaderRequest request)
    {
        member.RightsOf(call).DemandAdministration();
        RpcException.ThrowIfRefused(member.Loop.Status.IsLeader ? null : V3Errors.NotLeader);
        if (request.TargetID != member.Local.Self.Id)
        {
            await member.Loop.HandOverAsync(new NodeId(request.TargetID));
        }

        return member.Loop.Status.Leader?.Value == request.TargetID ? member.Done() : throw new RpcException(V3Errors.BadTransferee);
    }
}
