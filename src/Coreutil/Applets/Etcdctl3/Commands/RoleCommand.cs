using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using Access = Coreutil.Etcd.Rpc.KeyPermission.Types.Type;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class RoleCommand
{
    public static Command Create() => new("role", "list and change the roles")
    {
        new Verb("add", "ROLE", "add a role", AddAsync),
        new Verb("delete", "ROLE", "delete a role", DeleteAsync),
        new Verb("get", "ROLE", "print the rights of a role", call => ShowAsync(call, call.Words[0])),
        new Verb("list", "", "list the roles", ListAsync),
        new Verb("grant-permission", "ROLE read|write|readwrite KEY [END]", "give a right to a role", GrantAsync)
        {
            KeyCommands.Prefix(),
            KeyCommands.FromKey(),
        },
        new Verb("revoke-permission", "ROLE KEY [END]", "take a right from a role", RevokeAsync)
        {
            KeyCommands.Prefix(),
            KeyCommands.FromKey(),
        },
    };

    public static Task ShowAsync(Call call, string name) =>
        call.ShowAsync("Auth/RoleGet", new AuthRoleRequest { Role = name }, AuthRoleGetResponse.Parser, role =>
        [
            $"Role {name}",
            "KV Read:",
            .. role.Perm.Where(right => right.PermType != Access.Write).Select(Describe),
            "KV Write:",
            .. role.Perm.Where(right => right.PermType != Access.Read).Select(Describe),
        ]);

    private static string Describe(KeyPermission right)
    {
        string key = TextForm.Raw(right.Key);
        if (right.RangeEnd.IsEmpty)
        {
            return $"\t{key}";
        }

        bool isPrefix = key.Length > 0 && ByteRange.WithPrefix(right.Key).End == right.RangeEnd;
        return $"\t{DescribeRange(key, right.RangeEnd)}{(isPrefix ? $" (prefix {key})" : "")}";
    }

    private static string DescribeRange(string key, ByteString end) =>
        end == ByteRange.Zero ? $"[{key}, <open ended>" : $"[{key}, {TextForm.Raw(end)})";

    private static Task AddAsync(Call call) =>
        call.ChangeAsync("Auth/RoleAdd", new AuthNameRequest { Name = call.Words[0] }, $"Role {call.Words[0]} created");

    private static Task DeleteAsync(Call call) =>
        call.ChangeAsync("Auth/RoleDelete", new AuthRoleRequest { Role = call.Words[0] }, $"Role {call.Words[0]} deleted");

    private static Task ListAsync(Call call) =>
        call.ShowAsync("Auth/RoleList", new EmptyRequest(), AuthRoleListResponse.Parser, list => list.Roles);

    private static Task GrantAsync(Call call)
    {
        var access = call.Words[1].ToUpperInvariant() switch
        {
            "READ" => Access.Read,
            "WRITE" => Access.Write,
            "READWRITE" => Access.Readwrite,
            _ => throw Failure.BadArguments($"invalid permission type: {call.Words[1]}"),
        };
        var (key, end) = call.Given.Range(2);
        var right = new KeyPermission { PermType = access, Key = key, RangeEnd = end };
        var request = new AuthRoleGrantPermissionRequest { Name = call.Words[0], Perm = right };
        return call.ChangeAsync("Auth/RoleGrantPermission", request, $"Role {request.Name} updated");
    }

    private static Task RevokeAsync(Call call)
    {
        var (key, end) = call.Given.Range(1);
        var request = new AuthRoleRevokePermissionRequest { Role = call.Words[0], Key = key, RangeEnd = end };
        string what = end.IsEmpty ? $"key {call.Words[1]}" : $"range {DescribeRange(call.Words[1], end)}";
        return call.ChangeAsync("Auth/RoleRevokePermission", request, $"Permission of {what} is revoked from role {request.Role}");
    }
}
