using System.Security.Cryptography;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>The users and roles of a store. No API tells the passwords.</summary>
/// <param name="Roles">Without the role root, which allows everything in each store.</param>
/// <param name="Users">The roles of each user.</param>
internal sealed record Accounts(bool IsOn, Dictionary<string, KeyPermission[]> Roles, Dictionary<string, string[]> Users)
{
    private const string Root = AuthSwitch.Root;

    public static async Task<Accounts> ReadAsync(RpcClient client, CancellationToken cancel)
    {
        var found = new Accounts(await AuthSwitch.IsOnAsync(client, cancel), [], []);
        var roles = await client.CallAsync("Auth/RoleList", new EmptyRequest(), AuthRoleListResponse.Parser, cancel);
        foreach (string name in roles.Roles.Where(name => name != Root))
        {
            var role = await client.CallAsync("Auth/RoleGet", new AuthRoleRequest { Role = name }, AuthRoleGetResponse.Parser, cancel);
            found.Roles[name] = [.. role.Perm];
        }

        var users = await client.CallAsync("Auth/UserList", new EmptyRequest(), AuthUserListResponse.Parser, cancel);
        foreach (string name in users.Users)
        {
            var user = await client.CallAsync("Auth/UserGet", new AuthNameRequest { Name = name }, AuthRoleListResponse.Parser, cancel);

            // The v2 API deletes a role without taking it from its users.
            found.Users[name] = [.. user.Roles.Where(role => role == Root || found.Roles.ContainsKey(role))];
        }

        return found;
    }

    public Accounts WithRoleRenamed(string old, string name) => new(
        IsOn,
        Roles.ToDictionary(role => role.Key == old ? name : role.Key, role => role.Value),
        Users.ToDictionary(user => user.Key, user => Array.ConvertAll(user.Value, role => role == old ? name : role)));

    /// <summary>Names the first thing that the other store lacks, or returns null.</summary>
    public string? FindMissingIn(Accounts other)
    {
        foreach (var (name, rights) in Roles)
        {
            if (other.Roles.GetValueOrDefault(name)?.ToHashSet().SetEquals(rights) != true)
            {
                return $"the role {name}";
            }
        }

        foreach (var (name, roles) in Users)
        {
            if (other.Users.GetValueOrDefault(name)?.ToHashSet().IsSupersetOf(roles) != true)
            {
                return $"the user {name}";
            }
        }

        return IsOn && !other.IsOn ? "authentication" : null;
    }

    /// <summary>Returns the users who got a password that nobody knows. Upstream etcd could not give one to a user without any.</summary>
    /// <param name="logins">Their users get their passwords, the first one that fits.</param>
    public async Task<List<string>> WriteAsync(RpcClient target, Accounts present, EtcdClientOptions[] logins, CancellationToken cancel)
    {
        foreach (var (name, rights) in Roles)
        {
            await target.CallAsync("Auth/RoleAdd", new AuthNameRequest { Name = name }, cancel);
            foreach (var grant in rights.Select(right => new AuthRoleGrantPermissionRequest { Name = name, Perm = right }))
            {
                await target.CallAsync("Auth/RoleGrantPermission", grant, cancel);
            }
        }

        var lockedOut = new List<string>();
        foreach (string name in Users.Keys.Except(present.Users.Keys))
        {
            string? known = Array.Find(logins, login => login.Username == name)?.Password;
            string password = known ?? Convert.ToHexString(RandomNumberGenerator.GetBytes(24));
            await target.CallAsync("Auth/UserAdd", new AuthUserAddRequest { Name = name, Password = password, Options = new() }, cancel);
            if (known is null)
            {
                lockedOut.Add(name);
            }
        }

        foreach (var (name, roles) in Users)
        {
            foreach (string role in roles)
            {
                await target.CallAsync("Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = role }, cancel);
            }
        }

        if (IsOn && !present.IsOn)
        {
            await AuthSwitch.EnableAsync(target, cancel);

            // The next call logs in. It would otherwise count as the user of its certificate.
            target.LeaveMember();
        }

        return lockedOut;
    }
}
