using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Membership;
using static Coreutil.Etcd.Server.Api.V3.RpcMethod;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The table of all methods, for gRPC and the JSON gateway.</summary>
internal static class V3Methods
{
    public static RpcMethod[] Of(V3Member member, AuthStore users, AccessCheck access, CorruptionCheck corruption)
    {
        var keys = new KvService(member);
        var leases = new LeaseService(member);
        return
        [
            .. Of(keys).Concat(Of(leases)).Select(method => method with { IsQuick = !method.IsStream }),
            TwoWayStream("etcdserverpb.Watch/Watch", ["watch"], call => new WatchStream(member, call).RunAsync()),
            .. Of(new ClusterService(member)),
            .. Of(new MaintenanceService(member, corruption), new SnapshotService(member)),
            .. Of(new CopyService(member)),
            .. Of(new UserService(member, users, access)),
            .. Of(new RoleService(member, users)),
            .. Of(new ElectionService(member, keys, leases)),
            Unary($"{HealthService.Name}/Check", [], HealthCheckRequest.Parser, HealthService.CheckAsync),
            Stream($"{HealthService.Name}/Watch", [], HealthService.WatchAsync),
        ];
    }

    private static RpcMethod[] Of(KvService keys) =>
    [
        Unary("etcdserverpb.KV/Range", ["kv/range"], RangeRequest.Parser, keys.RangeAsync),
        Unary("etcdserverpb.KV/Put", ["kv/put"], PutRequest.Parser, keys.PutAsync),
        Unary("etcdserverpb.KV/DeleteRange", ["kv/deleterange"], DeleteRangeRequest.Parser, keys.DeleteAsync),
        Unary("etcdserverpb.KV/Txn", ["kv/txn"], TxnRequest.Parser, keys.TransactAsync),
        Unary("etcdserverpb.KV/Compact", ["kv/compaction"], CompactionRequest.Parser, keys.CompactAsync),
    ];

    private static RpcMethod[] Of(LeaseService leases)
    {
        const string Service = "etcdserverpb.Lease";
        return
        [
            Unary($"{Service}/LeaseGrant", ["lease/grant"], LeaseGrantRequest.Parser, leases.GrantAsync),
            Unary($"{Service}/LeaseRevoke", PathsOf("revoke"), LeaseRevokeRequest.Parser, leases.RevokeAsync),
            TwoWayStream($"{Service}/LeaseKeepAlive", ["lease/keepalive"], leases.KeepAliveAsync),
            Unary($"{Service}/LeaseTimeToLive", PathsOf("timetolive"), LeaseTimeToLiveRequest.Parser, leases.DescribeAsync),
            Unary($"{Service}/LeaseLeases", PathsOf("leases"), EmptyRequest.Parser, leases.ListAsync),
        ];

        static string[] PathsOf(string verb) => [$"lease/{verb}", $"kv/lease/{verb}"];
    }

    private static RpcMethod[] Of(ClusterService cluster) =>
    [
        Unary("etcdserverpb.Cluster/MemberList", ["cluster/member/list"], MemberListRequest.Parser, cluster.ListAsync),
        Unary("etcdserverpb.Cluster/MemberAdd", ["cluster/member/add"], MemberAddRequest.Parser, cluster.AddAsync),
        Unary("etcdserverpb.Cluster/MemberRemove", ["cluster/member/remove"], MemberRequest.Parser, cluster.RemoveAsync),
        Unary("etcdserverpb.Cluster/MemberUpdate", ["cluster/member/update"], MemberUpdateRequest.Parser, cluster.UpdateAsync),
        Unary("etcdserverpb.Cluster/MemberPromote", ["cluster/member/promote"], MemberRequest.Parser, cluster.PromoteAsync),
    ];

    private static RpcMethod[] Of(MaintenanceService maintenance, SnapshotService snapshots)
    {
        const string Service = "etcdserverpb.Maintenance";
        return
        [
            Unary($"{Service}/Status", ["maintenance/status"], EmptyRequest.Parser, maintenance.StatusAsync),
            Unary($"{Service}/Alarm", ["maintenance/alarm"], AlarmRequest.Parser, maintenance.AlarmAsync),
            Unary($"{Service}/Defragment", ["maintenance/defragment"], EmptyRequest.Parser, maintenance.DefragmentAsync),
            Unary($"{Service}/Hash", ["maintenance/hash"], EmptyRequest.Parser, maintenance.HashAsync),
            Unary($"{Service}/HashKV", ["maintenance/hashkv"], HashKVRequest.Parser, maintenance.HashKeysAsync),
            Unary($"{Service}/MoveLeader", ["maintenance/transfer-leadership"], MoveLeaderRequest.Parser, maintenance.MoveLeaderAsync),
            Stream($"{Service}/Snapshot", ["maintenance/snapshot"], snapshots.SendAsync),
        ];
    }

    private static RpcMethod[] Of(CopyService copies) =>
    [
        Unary("coreutil.Copy/Describe", [], EmptyRequest.Parser, copies.DescribeAsync),
        Unary("coreutil.Copy/Import", [], ImportRequest.Parser, copies.ImportAsync),
    ];

    private static RpcMethod[] Of(UserService users)
    {
        const string Service = "etcdserverpb.Auth";
        return
        [
            Unary($"{Service}/AuthEnable", ["auth/enable"], EmptyRequest.Parser, users.EnableAsync),
            Unary($"{Service}/AuthDisable", ["auth/disable"], EmptyRequest.Parser, users.DisableAsync),
            Unary($"{Service}/AuthStatus", ["auth/status"], EmptyRequest.Parser, users.StatusAsync),
            Unary($"{Service}/Authenticate", ["auth/authenticate"], AuthenticateRequest.Parser, users.AuthenticateAsync),
            Unary($"{Service}/UserAdd", ["auth/user/add"], AuthUserAddRequest.Parser, users.AddAsync),
            Unary($"{Service}/UserGet", ["auth/user/get"], AuthNameRequest.Parser, users.GetAsync),
            Unary($"{Service}/UserList", ["auth/user/list"], EmptyRequest.Parser, users.ListAsync),
            Unary($"{Service}/UserDelete", ["auth/user/delete"], AuthNameRequest.Parser, users.DeleteAsync),
            Unary($"{Service}/UserChangePassword", ["auth/user/changepw"], AuthUserChangePasswordRequest.Parser, users.ChangePasswordAsync),
            Unary($"{Service}/UserGrantRole", ["auth/user/grant"], AuthUserGrantRoleRequest.Parser, users.GrantAsync),
            Unary($"{Service}/UserRevokeRole", ["auth/user/revoke"], AuthUserRevokeRoleRequest.Parser, users.RevokeAsync),
        ];
    }

    private static RpcMethod[] Of(RoleService roles) =>
    [
        Unary("etcdserverpb.Auth/RoleAdd", ["auth/role/add"], AuthNameRequest.Parser, roles.AddAsync),
        Unary("etcdserverpb.Auth/RoleGet", ["auth/role/get"], AuthRoleRequest.Parser, roles.GetAsync),
        Unary("etcdserverpb.Auth/RoleList", ["auth/role/list"], EmptyRequest.Parser, roles.ListAsync),
        Unary("etcdserverpb.Auth/RoleDelete", ["auth/role/delete"], AuthRoleRequest.Parser, roles.DeleteAsync),
        Unary("etcdserverpb.Auth/RoleGrantPermission", ["auth/role/grant"], AuthRoleGrantPermissionRequest.Parser, roles.GrantAsync),
        Unary("etcdserverpb.Auth/RoleRevokePermission", ["auth/role/revoke"], AuthRoleRevokePermissionRequest.Parser, roles.RevokeAsync),
    ];

    private static RpcMethod[] Of(ElectionService elections)
    {
        const string Service = "v3electionpb.Election";
        return
        [
            Unary("v3lockpb.Lock/Lock", ["lock/lock"], LockRequest.Parser, elections.LockAsync) with { MayWait = true },
            Unary("v3lockpb.Lock/Unlock", ["lock/unlock"], UnlockRequest.Parser, elections.UnlockAsync),
            Unary($"{Service}/Campaign", ["election/campaign"], CampaignRequest.Parser, elections.CampaignAsync) with { MayWait = true },
            Unary($"{Service}/Proclaim", ["election/proclaim"], ProclaimRequest.Parser, elections.ProclaimAsync),
            Unary($"{Service}/Leader", ["election/leader"], LeaderRequest.Parser, elections.FindLeaderAsync),
            Unary($"{Service}/Resign", ["election/resign"], ResignRequest.Parser, elections.ResignAsync),
            Stream($"{Service}/Observe", ["election/observe"], elections.ObserveAsync),
        ];
    }
}
