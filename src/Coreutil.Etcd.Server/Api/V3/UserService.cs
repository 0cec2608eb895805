using System.Text;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.V3;
using Coreutil.Http;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The methods of the service Auth for users, logins and the switch.</summary>
internal sealed class UserService(V3Member member, AuthStore auth, AccessCheck access)
{
    private readonly AuthChanges _changes = new(member);

    /// <summary>Unlike v2, it creates no guest role, because a user of etcd 3 expects that clients must log in afterwards.</summary>
    public Task<EmptyResponse> EnableAsync(RpcCall call, EmptyRequest request) => _changes.RunAsync(call, () =>
        auth.User(AuthUser.Root) is null ? throw new RpcException(V3Errors.NoRootUser) : auth.SwitchAsync(isEnabled: true, call.Cancel));

    public Task<EmptyResponse> DisableAsync(RpcCall call, EmptyRequest request) =>
        _changes.RunAsync(call, () => auth.SwitchAsync(isEnabled: false, call.Cancel));

    public async Task<AuthStatusResponse> StatusAsync(RpcCall call, EmptyRequest request)
    {
        await member.ReadAsync(call);
        return new() { Header = member.Header(), Enabled = auth.IsEnabled, AuthRevision = auth.Version.ChangedIndex };
    }

    public async Task<AuthenticateResponse> AuthenticateAsync(RpcCall call, AuthenticateRequest request)
    {
        await member.ReadAsync(call);
        RpcException.ThrowIfRefused(auth.IsEnabled ? null : V3Errors.AuthNotEnabled);
        var user = await access.FindUserAsync(request.Name, request.Password, Caller.Of(call.Http))
            ?? throw new RpcException(V3Errors.LoginFailed);
        return new() { Header = member.Header(), Token = member.IssueToken(user) };
    }

    public Task<EmptyResponse> AddAsync(RpcCall call, AuthUserAddRequest request) => _changes.RunAsync(call, () =>
    {
        AuthChanges.CheckName(request.Name, V3Errors.EmptyUser);
        RpcException.ThrowIfRefused(auth.User(request.Name) is null ? null : V3Errors.UserExists);
        string hash = request.Options?.NoPassword == true ? "" : HashOf(request.Password, request.HashedPassword);
        return auth.TryAddAsync(new AuthUser(request.Name, hash, []) { IsOfV3 = true }, call.Cancel);
    });

    public async Task<AuthRoleListResponse> GetAsync(RpcCall call, AuthNameRequest request)
    {
        await member.ReadAsync(call);
        var rights = member.RightsOf(call);
        rights.Demand(rights.MayInspect || rights.User?.Name == request.Name);
        var user = auth.User(request.Name) ?? throw new RpcException(V3Errors.UserNotFound);
        return new() { Header = member.Header(), Roles = { user.AllRoles } };
    }

    public async Task<AuthUserListResponse> ListAsync(RpcCall call, EmptyRequest request)
    {
        await member.ReadAsync(call);
        var rights = member.RightsOf(call);
        rights.Demand(rights.MayInspect);
        return new() { Header = member.Header(), Users = { auth.UserNames.Order(StringComparer.Ordinal) } };
    }

    public Task<EmptyResponse> DeleteAsync(RpcCall call, AuthNameRequest request) => _changes.RunAsync(call, () =>
    {
        RpcException.ThrowIfRefused(auth.IsEnabled && request.Name == AuthUser.Root ? V3Errors.InvalidAuthChange : null);
        return ChangeAsync(call, request.Name, _ => null);
    });

    public Task<EmptyResponse> ChangePasswordAsync(RpcCall call, AuthUserChangePasswordRequest request) => _changes.RunAsync(
        call, () => ChangeAsync(call, request.Name, user => user with { Password = HashOf(request.Password, request.HashedPassword) }));

    public Task<EmptyResponse> GrantAsync(RpcCall call, AuthUserGrantRoleRequest request) => _changes.RunAsync(
        call,
        () => ChangeAsync(call, request.User, user => auth.Role(request.Role) is null
            ? throw new RpcException(V3Errors.RoleNotFound)
            : user with { Roles = [.. user.AllRoles.Union([request.Role]).Order(StringComparer.Ordinal)], IsOfV3 = true }));

    public Task<EmptyResponse> RevokeAsync(RpcCall call, AuthUserRevokeRoleRequest request) => _changes.RunAsync(call, () =>
    {
        RpcException.ThrowIfRefused(request is { Name: AuthUser.Root, Role: AuthRole.Root } ? V3Errors.InvalidAuthChange : null);
        return ChangeAsync(call, request.Name, user => user.AllRoles.Contains(request.Role)
            ? user with { Roles = user.AllRoles.Remove(request.Role) }
            : throw new RpcException(V3Errors.RoleNotGranted));
    });

    /// <param name="hashed">A hash of bcrypt in base64, or empty.</param>
    private string HashOf(string password, string hashed)
    {
        if (hashed.Length > 0)
        {
            byte[] hash = new byte[hashed.Length];
            return Convert.TryFromBase64String(hashed, hash, out int length)
                ? Encoding.ASCII.GetString(hash, 0, length)
                : throw new RpcException(V3Errors.Of(RpcCode.InvalidArgument, "the hashed password must be in base64"));
        }

        return Encoding.UTF8.GetByteCount(password) <= Passwords.LongestPassword
            ? Passwords.Hash(password, auth.PasswordCost)
            : throw new RpcException(V3Errors.Of(RpcCode.InvalidArgument, $"a password has at most {Passwords.LongestPassword} bytes"));
    }

    private Task<bool> ChangeAsync(RpcCall call, string name, Func<AuthUser, AuthUser?> change) =>
        auth.User(name) is null ? throw new RpcException(V3Errors.UserNotFound) : auth.TryChangeUserAsync(name, change, call.Cancel);
}
