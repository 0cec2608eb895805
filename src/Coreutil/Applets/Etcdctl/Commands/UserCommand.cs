using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class UserCommand
{
    public static Command Create(EtcdctlSession session) => new("user", "user add, grant and revoke subcommands")
    {
        OfUser(session, "add", "add a new user for the etcd cluster", async (users, user, limit) =>
        {
            string[] parts = user.Split(':', 2);
            if (await users.UserRolesAsync(parts[0], limit) is not null)
            {
                throw EtcdctlFailure.BadArguments($"User {parts[0]} already exists");
            }

            string password = parts.Length > 1 ? parts[1] : await session.PasswordAsync("ETCDCTL_NEW_PASSWORD", "New password: ", limit);
            await users.SetUserAsync(parts[0], password, limit);
            return new(parts[0], $"User {parts[0]} created");
        }),
        CreateGet(session),
        CreateList(session),
        OfUser(session, "remove", "remove a user for the etcd cluster", async (users, user, limit) =>
        {
            await users.RemoveUserAsync(user, limit);
            return new(user, $"User {user} removed");
        }),
        CreateRoles(session, "grant", "grant roles to an etcd user", (users, user, roles, limit) => users.GrantRolesAsync(user, roles, limit)),
        CreateRoles(session, "revoke", "revoke roles for an etcd user", (users, user, roles, limit) => users.RevokeRolesAsync(user, roles, limit)),
        OfUser(session, "passwd", "change password for a user", async (users, user, limit) =>
        {
            // Setting the password of a missing user would create it.
            _ = await RolesAsync(users, user, limit);
            await users.SetUserAsync(user, await session.PasswordAsync("ETCDCTL_NEW_PASSWORD", "New password: ", limit), limit);
            return new(user, "Password updated");
        }),
    };

    private static Command CreateGet(EtcdctlSession session) => session.DefineOnAuth(
        new("get", "get details for a user"),
        usage: "<user>",
        (_, words) => NameOf(words),
        async (parsed, users, user, limit) =>
        {
            var roles = await RolesAsync(users, user, limit);
            session.Answer(
                parsed,
                // Upstream etcdctl writes an empty role name first. This causes the second space.
                $"User: {user}\nRoles: {string.Concat(roles.Select(role => " " + role))}\n",
                writer =>
                {
                    writer.WriteString("user"u8, user);
                    writer.WriteStrings("roles", roles);
                });
        });

    private static Command CreateList(EtcdctlSession session) => session.DefineOnAuth(
        new("list", "list all current users"),
        usage: "<user>",
        (_, words) => EtcdctlSession.NoWords(words),
        async (parsed, users, _, limit) =>
        {
            var all = await users.UsersAsync(limit);
            session.Answer(parsed, string.Concat(all.Select(user => user + "\n")), writer => writer.WriteStrings("users", all));
        });

    private static Command CreateRoles(
        EtcdctlSession session, string name, string description, Func<IAuthApi, string, ImmutableArray<string>, CancellationToken, Task> change)
    {
        var option = new Option<string[]>("--roles") { Description = "List of roles to grant or revoke", Arity = ArgumentArity.ZeroOrMore };
        return session.DefineOnAuth(
            new(name, description) { option },
            usage: "<user>",
            (parsed, words) => Roles(parsed.GetValue(option) ?? [], words),
            async (parsed, users, given, limit) =>
            {
                _ = await RolesAsync(users, given.User, limit);
                await change(users, given.User, given.Roles, limit);
                session.AnswerChange(parsed, $"User {given.User} updated", name, "user", given.User);
            });
    }

    /// <summary>
    /// Reads the roles from repeated options. A comma-separated list is an addition of coreutil. As in upstream etcdctl, the roles are checked before the name.
    /// </summary>
    internal static (string User, ImmutableArray<string> Roles) Roles(string[] roles, string[] words) => roles.Length == 0
        ? throw EtcdctlFailure.BadArguments("No roles specified; please use `-roles`")
        : (NameOf(words), [.. roles.SelectMany(role => role.Split(','))]);

    private static async Task<ImmutableArray<string>> RolesAsync(IAuthApi users, string user, CancellationToken cancel) =>
        await users.UserRolesAsync(user, cancel) ?? throw EtcdctlFailure.BadArguments($"auth: User {user} does not exist.");

    private static Command OfUser(
        EtcdctlSession session, string name, string description, Func<IAuthApi, string, CancellationToken, Task<Changed>> change)
    {
        return session.DefineOnAuth(
            new(name, description),
            usage: "<user>",
            (_, words) => NameOf(words),
            async (parsed, users, user, limit) =>
            {
                var changed = await change(users, user, limit);
                session.AnswerChange(parsed, changed.Text, name, "user", changed.User);
            });
    }

    private static string NameOf(string[] words) => words is [var name] ? name : throw EtcdctlFailure.BadArguments("Please provide a username");

    private sealed record Changed(string User, string Text);
}
