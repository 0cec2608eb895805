using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;

namespace Coreutil.Etcd.Server.V3;

/// <summary>The errors of the v3 API. Clients compare their texts, so those of upstream etcd must stay as they are.</summary>
internal static class V3Errors
{
    public static readonly RpcError EmptyKey = Of(RpcCode.InvalidArgument, "key is not provided");
    public static readonly RpcError KeyNotFound = Of(RpcCode.InvalidArgument, "key not found");
    public static readonly RpcError ValueProvided = Of(RpcCode.InvalidArgument, "value is provided");
    public static readonly RpcError LeaseProvided = Of(RpcCode.InvalidArgument, "lease is provided");
    public static readonly RpcError TooManyOperations = Of(RpcCode.InvalidArgument, "too many operations in txn request");
    public static readonly RpcError DuplicateKey = Of(RpcCode.InvalidArgument, "duplicate key given in txn request");
    public static readonly RpcError InvalidSort = Of(RpcCode.InvalidArgument, "invalid sort option");
    public static readonly RpcError RequestTooLarge = Of(RpcCode.InvalidArgument, "request is too large");
    public static readonly RpcError Compacted = Of(RpcCode.OutOfRange, "mvcc: required revision has been compacted");
    public static readonly RpcError FutureRevision = Of(RpcCode.OutOfRange, "mvcc: required revision is a future revision");
    public static readonly RpcError NoSpace = Of(RpcCode.ResourceExhausted, "mvcc: database space exceeded");
    public static readonly RpcError TooManyRequests = Of(RpcCode.ResourceExhausted, "too many requests");
    public static readonly RpcError NoMemory = Of(RpcCode.ResourceExhausted, WriteBudget.NoRoom);

    public static readonly RpcError LeaseNotFound = Of(RpcCode.NotFound, "requested lease not found");
    public static readonly RpcError LeaseExists = Of(RpcCode.FailedPrecondition, "lease already exists");
    public static readonly RpcError LeaseTtlTooLarge = Of(RpcCode.OutOfRange, "too large lease TTL");

    public static readonly RpcError MemberExists = Of(RpcCode.FailedPrecondition, "member ID already exist");
    public static readonly RpcError PeerUrlExists = Of(RpcCode.FailedPrecondition, "Peer URLs already exists");
    public static readonly RpcError BadMemberUrls = Of(RpcCode.InvalidArgument, "given member URLs are invalid");
    public static readonly RpcError MemberNotFound = Of(RpcCode.NotFound, "member not found");
    public static readonly RpcError NotEnoughStarted =
        Of(RpcCode.FailedPrecondition, "re-configuration failed due to not enough started members");
    public static readonly RpcError LearnerNotReady =
        Of(RpcCode.FailedPrecondition, "can only promote a learner member which is in sync with leader");
    public static readonly RpcError TooManyLearners = Of(RpcCode.FailedPrecondition, "too many learner members in cluster");
    public static readonly RpcError NotLeader = Of(RpcCode.FailedPrecondition, "not leader");
    public static readonly RpcError BadTransferee = Of(RpcCode.FailedPrecondition, "bad leader transferee");

    public static readonly RpcError NoRootUser = Of(RpcCode.FailedPrecondition, "root user does not exist");
    public static readonly RpcError UserExists = Of(RpcCode.FailedPrecondition, "user name already exists");
    public static readonly RpcError EmptyUser = Of(RpcCode.InvalidArgument, "user name is empty");
    public static readonly RpcError UserNotFound = Of(RpcCode.FailedPrecondition, "user name not found");
    public static readonly RpcError RoleExists = Of(RpcCode.FailedPrecondition, "role name already exists");
    public static readonly RpcError RoleNotFound = Of(RpcCode.FailedPrecondition, "role name not found");
    public static readonly RpcError EmptyRole = Of(RpcCode.InvalidArgument, "role name is empty");
    public static readonly RpcError LoginFailed = Of(RpcCode.InvalidArgument, "authentication failed, invalid user ID or password");
    public static readonly RpcError PermissionNotGiven = Of(RpcCode.InvalidArgument, "permission not given");
    public static readonly RpcError PermissionDenied = Of(RpcCode.PermissionDenied, "permission denied");
    public static readonly RpcError RoleNotGranted = Of(RpcCode.FailedPrecondition, "role is not granted to the user");
    public static readonly RpcError PermissionNotGranted = Of(RpcCode.FailedPrecondition, "permission is not granted to the role");
    public static readonly RpcError AuthNotEnabled = Of(RpcCode.FailedPrecondition, "authentication is not enabled");
    public static readonly RpcError InvalidToken = Of(RpcCode.Unauthenticated, "invalid auth token");
    public static readonly RpcError InvalidAuthChange = Of(RpcCode.InvalidArgument, "invalid auth management");

    public static readonly RpcError NoLeader = Of(RpcCode.Unavailable, "no leader");
    public static readonly RpcError Stopped = Of(RpcCode.Unavailable, "server stopped");
    public static readonly RpcError TimedOut = Of(RpcCode.Unavailable, "request timed out");

    public static readonly RpcError DiscoveryKey = Of(RpcCode.PermissionDenied, "only the v2 API can write below /_etcd/registry/");

    public static RpcError BelowKeyWithTtl(string key) =>
        Of(RpcCode.FailedPrecondition, $"{key} has a TTL of the v2 API, so no key can be put below it: delete it, or end its TTL");

    public static RpcError Of(RpcCode code, string text) => new(code, $"etcdserver: {text}");
}
