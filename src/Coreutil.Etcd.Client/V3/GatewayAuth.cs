using System.Collections.Immutable;
using System.Net;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Users and roles of etcd 3. A pattern of the v2 API becomes a range of keys: <c>/app/*</c> is the prefix <c>/app/</c>. A role has one permission for each
/// range: read, write or both.
/// </summary>
public sealed class GatewayAuth(Gateway gateway) : IAuthApi
{
    private const string Root = AuthSwitch.Root;

    /// <summary>Switches authentication on. As in the v2 API, the user root gets its role by itself.</summary>
    public async Task EnableAsync(CancellationToken cancel)
    {
        if (await UserRolesAsync(Root, cancel) is { } roles && !roles.Contains(Root))
        {
            if (!(await RolesAsync(cancel)).Contains(Root))
            {
                await CreateRoleAsync(Root, cancel);
            }

            await GrantRolesAsync(Root, [Root], cancel);
        }

        await SendAsync("enable", new EmptyRequest(), cancel);
    }

    public Task DisableAsync(CancellationToken cancel) => SendAsync("disable", new EmptyRequest(), cancel);

    public async Task<ImmutableArray<string>> UsersAsync(CancellationToken cancel) =>
        [.. (await gateway.CallAsync(new("auth/user/list", new EmptyRequest()), AuthUserListResponse.Parser, cancel)).Users];

    public async Task<ImmutableArray<string>?> UserRolesAsync(string user, CancellationToken cancel)
    {
        try
        {
            return await ReadRolesAsync("user/get", new AuthNameRequest { Name = user }, cancel);
        }
        catch (EtcdApiException missing) when (missing.GatewayCode == RpcCode.FailedPrecondition)
        {
            return null;
        }
    }

    public async Task SetUserAsync(string user, string password, CancellationToken cancel)
    {
        if (await UserRolesAsync(user, cancel) is null)
        {
            await SendAsync("user/add", new AuthUserAddRequest { Name = user, Password = password }, cancel);
            return;
        }

        await SendAsync("user/changepw", new AuthUserChangePasswordRequest { Name = user, Password = password }, cancel);
    }

    public Task RemoveUserAsync(string user, CancellationToken cancel) =>
        SendAsync("user/delete", new AuthNameRequest { Name = user }, cancel);

    public async Task GrantRolesAsync(string user, ImmutableArray<string> roles, CancellationToken cancel)
    {
        foreach (string role in roles)
        {
            await SendAsync("user/grant", new AuthUserGrantRoleRequest { User = user, Role = role }, cancel);
        }
    }

    public async Task RevokeRolesAsync(string user, ImmutableArray<string> roles, CancellationToken cancel)
    {
        foreach (string role in roles)
        {
            await SendAsync("user/revoke", new AuthUserRevokeRoleRequest { Name = user, Role = role }, cancel);
        }
    }

    public Task<ImmutableArray<string>> RolesAsync(CancellationToken cancel) => ReadRolesAsync("role/list", new EmptyRequest(), cancel);

    public async Task<RolePermissions> RoleAsync(string role, CancellationToken cancel)
    {
        var permissions = await PermissionsAsync(role, cancel);
        return new(
            role,
            [.. permissions.Where(permission => permission.Value.HasFlag(Access.Read)).Select(permission => PatternOf(permission.Key))],
            [.. permissions.Where(permission => permission.Value.HasFlag(Access.Write)).Select(permission => PatternOf(permission.Key))]);
    }

    public Task CreateRoleAsync(string role, CancellationToken cancel) =>
        SendAsync("role/add", new AuthNameRequest { Name = role }, cancel);

    public Task RemoveRoleAsync(string role, CancellationToken cancel) =>
        SendAsync("role/delete", new AuthRoleRequest { Role = role }, cancel);

    public Task GrantAsync(RolePermissions permissions, CancellationToken cancel) => ChangeAsync(permissions, (before, change) => before | change, cancel);

    public Task RevokeAsync(RolePermissions permissions, CancellationToken cancel) => ChangeAsync(permissions, (before, change) => before & ~change, cancel);

    private static ByteRange RangeOf(string pattern) => pattern.EndsWith('*')
        ? ByteRange.WithPrefix(KeyMessages.Bytes(pattern[..^1]))
        : new(KeyMessages.Bytes(pattern), ByteString.Empty);

    private static string PatternOf(ByteRange range)
    {
        string start = RawText.Decode(range.Key.Span);
        if (range.End.IsEmpty)
        {
            return start;
        }

        if (range == ByteRange.All)
        {
            return "*";
        }

        return range.End == ByteRange.WithPrefix(range.Key).End ? $"{start}*" : $"[{start}, {RawText.Decode(range.End.Span)})";
    }

    private async Task ChangeAsync(RolePermissions change, Func<Access, Access, Access> combine, CancellationToken cancel)
    {
        var known = await PermissionsAsync(change.Role, cancel);
        foreach (string pattern in change.Read.Union(change.Write))
        {
            var range = RangeOf(pattern);
            var before = known.GetValueOrDefault(range);
            var after = combine(before, (change.Read.Contains(pattern) ? Access.Read : 0) | (change.Write.Contains(pattern) ? Access.Write : 0));
            if (after == 0 && before != 0)
            {
                var request = new AuthRoleRevokePermissionRequest { Role = change.Role, Key = range.Key, RangeEnd = range.End };
                await SendAsync("role/revoke", request, cancel);
            }
            else if (after != before)
            {
                var permission = new KeyPermission { PermType = TypeOf(after), Key = range.Key, RangeEnd = range.End };
                await SendAsync("role/grant", new AuthRoleGrantPermissionRequest { Name = change.Role, Perm = permission }, cancel);
            }
        }
    }

    private async Task<Dictionary<ByteRange, Access>> PermissionsAsync(string role, CancellationToken cancel)
    {
        try
        {
            var call = new V3Call("auth/role/get", new AuthRoleRequest { Role = role });
            return (await gateway.CallAsync(call, AuthRoleGetResponse.Parser, cancel)).Perm.ToDictionary(ReadRange, ReadAccess);
        }
        catch (EtcdApiException missing) when (missing.GatewayCode == RpcCode.FailedPrecondition)
        {
            throw new EtcdApiException($"auth: Role {role} does not exist.", (int)HttpStatusCode.NotFound, missing);
        }
    }

    private static ByteRange ReadRange(KeyPermission permission) => new(permission.Key, permission.RangeEnd);

    private static Access ReadAccess(KeyPermission permission) => permission.PermType switch
    {
        KeyPermission.Types.Type.Read => Access.Read,
        KeyPermission.Types.Type.Write => Access.Write,
        _ => Access.Read | Access.Write,
    };

    private static KeyPermission.Types.Type TypeOf(Access access) => access switch
    {
        Access.Read => KeyPermission.Types.Type.Read,
        Access.Write => KeyPermission.Types.Type.Write,
        _ => KeyPermission.Types.Type.Readwrite,
    };

    private async Task<ImmutableArray<string>> ReadRolesAsync(string path, IMessage request, CancellationToken cancel) =>
        [.. (await gateway.CallAsync(new($"auth/{path}", request), AuthRoleListResponse.Parser, cancel)).Roles];

    private Task SendAsync(string path, IMessage request, CancellationToken cancel) =>
        gateway.ChangeAsync(new($"auth/{path}", request), cancel);

    [Flags]
    private enum Access
    {
        Read = 1,
        Write = 2,
    }
}
