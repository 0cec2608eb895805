using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.V3;
using Access = Coreutil.Etcd.Rpc.KeyPermission.Types.Type;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>
/// The methods of the service Auth for roles. The role root always works and allows everything. Scripts for etcd 3 create it and grant it
/// keys, so both succeed. It is listed once it was added, and while authentication is on.
/// </summary>
internal sealed class RoleService(V3Member member, AuthStore auth)
{
    private readonly AuthChanges _changes = new(member);

    public Task<EmptyResponse> AddAsync(RpcCall call, AuthNameRequest request) => _changes.RunAsync(call, async () =>
    {
        AuthChanges.CheckName(request.Name, V3Errors.EmptyRole);
        if (request.Name == AuthRole.Root)
        {
            return await auth.MarkRootRoleAsync(isAdded: true, call.Cancel);
        }

        RpcException.ThrowIfRefused(auth.Role(request.Name) is null ? null : V3Errors.RoleExists);
        return await auth.CreateRoleAsync(RangeGrant.RoleWith(request.Name, []), call.Cancel) is null;
    });

    public async Task<AuthRoleGetResponse> GetAsync(RpcCall call, AuthRoleRequest request)
    {
        await member.ReadAsync(call);
        var rights = member.RightsOf(call);
        rights.Demand(rights.MayInspect || rights.User?.AllRoles.Contains(request.Role) == true);
        var role = request.Role == AuthRole.Root ? new(AuthRole.Root, new(["*"], ["*"])) : Find(request.Role);
        return new() { Header = member.Header(), Perm = { RangeGrant.Of(role).Select(Describe) } };
    }

    public async Task<AuthRoleListResponse> ListAsync(RpcCall call, EmptyRequest request)
    {
        await member.ReadAsync(call);
        var rights = member.RightsOf(call);
        rights.Demand(rights.MayInspect);
        bool listsRoot = auth.IsRootRoleAdded || auth.IsEnabled;
        return new() { Header = member.Header(), Roles = { auth.RoleNames.Where(name => listsRoot || name != AuthRole.Root) } };
    }

    /// <summary>The users lose the role first, so that a later role of that name gives them nothing.</summary>
    public Task<EmptyResponse> DeleteAsync(RpcCall call, AuthRoleRequest request) => _changes.RunAsync(call, async () =>
    {
        string role = Find(request.Role).Name;
        RpcException.ThrowIfRefused(role == AuthRole.Root && auth.IsEnabled ? V3Errors.InvalidAuthChange : null);
        foreach (string name in auth.UserNames.Where(name => auth.User(name)?.AllRoles.Contains(role) == true))
        {
            if (!await auth.TryChangeUserAsync(name, user => user with { Roles = user.AllRoles.Remove(role) }, call.Cancel))
            {
                return false;
            }
        }

        return role == AuthRole.Root
            ? await auth.MarkRootRoleAsync(isAdded: false, call.Cancel)
            : await auth.DeleteRoleAsync(role, call.Cancel) is null;
    });

    public Task<EmptyResponse> GrantAsync(RpcCall call, AuthRoleGrantPermissionRequest request) => _changes.RunAsync(call, async () =>
    {
        var wanted = request.Perm ?? throw new RpcException(V3Errors.PermissionNotGiven);
        var grant = new RangeGrant(wanted.Key, wanted.RangeEnd, wanted.PermType != Access.Write, wanted.PermType != Access.Read);
        bool isValid = Enum.IsDefined(wanted.PermType) && !grant.Range.IsEmpty && !(wanted.Key.IsEmpty && wanted.RangeEnd.IsEmpty);
        RpcException.ThrowIfRefused(isValid ? null : V3Errors.InvalidAuthChange);
        return request.Name == AuthRole.Root
            || await ChangeAsync(call, request.Name, grants => [.. grants.Where(other => !other.IsFor(grant)), grant]);
    });

    public Task<EmptyResponse> RevokeAsync(RpcCall call, AuthRoleRevokePermissionRequest request) => _changes.RunAsync(call, () =>
    {
        RpcException.ThrowIfRefused(request.Role == AuthRole.Root ? V3Errors.InvalidAuthChange : null);
        var revoked = new RangeGrant(request.Key, request.RangeEnd, Reads: false, Writes: false);
        return ChangeAsync(call, request.Role, grants => grants.Any(revoked.IsFor)
            ? [.. grants.Where(other => !other.IsFor(revoked))]
            : throw new RpcException(V3Errors.PermissionNotGranted));
    });

    private static KeyPermission Describe(RangeGrant grant) => new()
    {
        Key = grant.Key,
        RangeEnd = grant.End,
        PermType = grant switch
        {
            { Reads: true, Writes: true } => Access.Readwrite,
            { Writes: true } => Access.Write,
            _ => Access.Read,
        },
    };

    private AuthRole Find(string name) => auth.Role(name) ?? throw new RpcException(V3Errors.RoleNotFound);

    private Task<bool> ChangeAsync(RpcCall call, string name, Func<RangeGrant[], RangeGrant[]> change) =>
        auth.TryChangeRoleAsync(Find(name).Name, role => RangeGrant.RoleWith(name, change([.. RangeGrant.Of(role)])), call.Cancel);
}
