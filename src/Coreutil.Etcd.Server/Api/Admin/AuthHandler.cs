using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/v2/auth: users, roles and the switch for authentication (etcd.md §3).</summary>
internal sealed class AuthHandler(LocalMember member, AuthStore auth, AccessCheck access)
{
    /// <param name="path">The path after /v2/auth.</param>
    public async Task HandleAsync(HttpContext context, string path)
    {
        try
        {
            await DispatchAsync(context, path, path.TrimEnd('/').Split('/'));
        }
        catch (TimeoutException undecided)
        {
            // Either the store is full and refused the change, or no quorum answered. In the second case the change may still be made.
            Reply.MarkNotApplied(context, member.Store.Quota.Alarm is not null);
            await Reply.MessageAsync(context, StatusCodes.Status500InternalServerError, member.Store.Quota.Alarm ?? undecided.Message);
        }
    }

    private Task DispatchAsync(HttpContext context, string path, string[] parts) => parts switch
    {
        [_, "enable"] when !path.EndsWith('/') => SwitchAsync(context),
        [_, "users"] => ListAsync(context, writer => WriteUsers(writer)),
        [_, "users", var name] => UserAsync(context, name),
        [_, "roles"] => ListAsync(context, WriteRoles),
        [_, "roles", var name] => RoleAsync(context, name),
        [_, "users" or "roles", ..] => Reply.MessageAsync(context, StatusCodes.Status400BadRequest, "Invalid path"),
        _ => Reply.NotFoundAsync(context),
    };

    private Task SwitchAsync(HttpContext context) => Reply.ByMethodAsync(
        context,
        ("GET", () => ShowSwitchAsync(context)),
        ("PUT", () => ChangeAsync(context, () => auth.EnableAsync(context.RequestAborted))),
        ("DELETE", () => ChangeAsync(context, () => auth.DisableAsync(context.RequestAborted))));

    /// <summary>Everybody may read whether authentication is on.</summary>
    private Task ShowSwitchAsync(HttpContext context)
    {
        Identify(context);
        return Reply.JsonAsync(context, StatusCodes.Status200OK, writer =>
        {
            writer.WriteStartObject();
            writer.WriteBoolean("enabled"u8, auth.IsEnabled);
            writer.WriteEndObject();
        });
    }

    private Task ListAsync(HttpContext context, Action<Utf8JsonWriter> write) =>
        Reply.ByMethodAsync(context, ("GET", () => AsRootAsync(context, () => Reply.JsonAsync(context, StatusCodes.Status200OK, write))));

    private Task UserAsync(HttpContext context, string name) => ItemAsync(
        context, () => ShowUserAsync(context, name), () => PutUserAsync(context, name), () => auth.DeleteUserAsync(name, context.RequestAborted));

    private Task RoleAsync(HttpContext context, string name) => ItemAsync(
        context, () => ShowRoleAsync(context, name), () => PutRoleAsync(context, name), () => auth.DeleteRoleAsync(name, context.RequestAborted));

    private Task ItemAsync(HttpContext context, Func<Task> show, Func<Task> put, Func<Task<AuthRefusal?>> delete) => Reply.ByMethodAsync(
        context,
        ("GET", () => AsRootAsync(context, show)),
        ("PUT", () => AsRootAsync(context, put)),
        ("DELETE", () => ChangeAsync(context, delete)));

    private Task ShowUserAsync(HttpContext context, string name)
    {
        if (auth.User(name) is not { } user)
        {
            return Reply.MessageAsync(context, StatusCodes.Status404NotFound, $"auth: User {name} does not exist.");
        }

        string? missing = user.Roles.IsDefault ? null : user.Roles.FirstOrDefault(role => auth.Role(role) is null);
        return missing is null
            ? Reply.JsonAsync(context, StatusCodes.Status200OK, writer => WriteUser(writer, user))
            : Reply.MessageAsync(context, StatusCodes.Status404NotFound, $"auth: Role {missing} does not exist.");
    }

    private async Task PutUserAsync(HttpContext context, string name)
    {
        var (change, refusal) = await ReadAsync(context, AuthUser.Read);
        refusal ??= change!.Name != name ? "User JSON name does not match the name in the URL"
            : change.IsGrantOrRevoke && !change.Roles.IsDefaultOrEmpty ? "User JSON contains both roles and grant/revoke"
            : Encoding.UTF8.GetByteCount(change.Password) > Passwords.LongestPassword
                ? $"auth: a password can have at most {Passwords.LongestPassword} bytes" : null;
        if (refusal is not null)
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, refusal);
            return;
        }

        // Grants or revocations change a user. Roles create a user. A request with neither creates a user or changes the password.
        bool isUpdate = change!.IsGrantOrRevoke || (change.Roles.IsDefaultOrEmpty && auth.User(name) is not null);
        var (user, failure) = isUpdate
            ? await auth.UpdateUserAsync(change, context.RequestAborted)
            : await auth.CreateUserAsync(change, context.RequestAborted);
        if (user is null)
        {
            await RefuseAsync(context, failure!);
            return;
        }

        bool isCreated = !isUpdate && change.Roles.IsDefaultOrEmpty;
        await Reply.JsonAsync(context, isCreated ? StatusCodes.Status201Created : StatusCodes.Status200OK, user.WriteTo);
    }

    private Task ShowRoleAsync(HttpContext context, string name) => auth.Role(name) is { } role
        ? Reply.JsonAsync(context, StatusCodes.Status200OK, role.WriteTo)
        : Reply.MessageAsync(context, StatusCodes.Status404NotFound, $"auth: Role {name} does not exist.");

    private async Task PutRoleAsync(HttpContext context, string name)
    {
        var (change, refusal) = await ReadAsync(context, AuthRole.Read);
        bool isUpdate = change is not null && !(change.Grant.IsEmpty && change.Revoke.IsEmpty);
        refusal ??= change!.Name != name ? "Role JSON name does not match the name in the URL"
            : isUpdate && !change.Permissions.IsEmpty ? "Role JSON contains both permissions and grant/revoke" : null;
        if (refusal is not null)
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, refusal);
            return;
        }

        var (role, failure) = isUpdate
            ? await auth.UpdateRoleAsync(change!, context.RequestAborted)
            : (change, await auth.CreateRoleAsync(change!, context.RequestAborted));
        if (failure is not null)
        {
            await RefuseAsync(context, failure);
            return;
        }

        await Reply.JsonAsync(context, isUpdate ? StatusCodes.Status200OK : StatusCodes.Status201Created, role!.WriteTo);
    }

    private void WriteUsers(Utf8JsonWriter writer)
    {
        AuthUser[] users = [.. auth.UserNames.Select(auth.User).OfType<AuthUser>()];
        writer.WriteStartObject();
        if (users.Length == 0)
        {
            writer.WriteNull("users"u8);
        }
        else
        {
            writer.WriteArray("users", users, user => WriteUser(writer, user));
        }

        writer.WriteEndObject();
    }

    /// <summary>Writes a user with the content of its roles. Roles that do not exist are left out.</summary>
    private void WriteUser(Utf8JsonWriter writer, AuthUser user)
    {
        AuthRole[] roles = user.Roles.IsDefault ? [] : [.. user.Roles.Select(auth.Role).OfType<AuthRole>()];
        writer.WriteStartObject();
        writer.WriteString("user"u8, user.Name);
        if (roles.Length > 0)
        {
            writer.WriteArray("roles", roles, role => role.WriteTo(writer));
        }

        writer.WriteEndObject();
    }

    private void WriteRoles(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteArray("roles", auth.RoleNames.Select(auth.Role).OfType<AuthRole>(), role => role.WriteTo(writer));
        writer.WriteEndObject();
    }

    private static async Task<(T? Value, string? Refusal)> ReadAsync<T>(HttpContext context, Func<JsonElement, T> read)
        where T : class
    {
        try
        {
            return await JsonBody.ReadAsync(context) is { } body ? (read(body), null) : (null, "Invalid JSON in request body.");
        }
        catch (InvalidOperationException)
        {
            // A member of the JSON object has the wrong type.
            return (null, "Invalid JSON in request body.");
        }
    }

    private Task ChangeAsync(HttpContext context, Func<Task<AuthRefusal?>> change) =>
        AsRootAsync(context, async () => await DoneAsync(context, await change()));

    /// <summary>Lets only root continue. Other clients do not even get the cluster's id.</summary>
    private async Task AsRootAsync(HttpContext context, Func<Task> answer)
    {
        if (await Administration.MayAsync(context, access))
        {
            Identify(context);
            await answer();
        }
    }

    private void Identify(HttpContext context) => context.Response.Headers["X-Etcd-Cluster-Id"] = member.ClusterIdText;

    private static Task DoneAsync(HttpContext context, AuthRefusal? refusal) => refusal is null
        ? Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, ReadOnlyMemory<byte>.Empty)
        : RefuseAsync(context, refusal);

    private static Task RefuseAsync(HttpContext context, AuthRefusal refusal) => Reply.MessageAsync(context, (int)refusal.Status, refusal.Message);
}
