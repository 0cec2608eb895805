using System.Net;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// Users, roles and the switch for authentication. The log replicates them in their own tree of the store. Each change is an event and uses one index. The
/// first change uses four more, because upstream etcd then creates its directories.
/// </summary>
internal sealed partial class AuthStore(ReplicatedStore store, int passwordCost = EtcdConfig.UsualPasswordCost, ILogger? log = null)
{
    /// <summary>The path of this data in upstream etcd, which keeps the keys of clients under <c>/1</c>.</summary>
    private const string Top = "/2";
    private const string EnabledKey = Top + "/enabled";

    public static string[][] UserDirectories => [["2", "users"], ["2", EscapedDirectory("users")]];

    /// <summary>The current tree. Every change replaces the object.</summary>
    public StoreNode Version => store.View.Auth;

    public bool IsEnabled => Version.Find(["2", "enabled"])?.Value == "true";

    /// <summary>The role root always works, but clients of v3 expect it in their list only after they have added it.</summary>
    public bool IsRootRoleAdded => Version.Find(["2", "rootRoleAdded"])?.Value == "true";

    public int PasswordCost => passwordCost;

    public bool HasV3 => store.View.V3 is not null;

    public IEnumerable<string> UserNames => Names("users").Order(StringComparer.Ordinal);

    public IEnumerable<string> RoleNames => Names("roles").Append(AuthRole.Root).Order(StringComparer.Ordinal);

    /// <summary>Returns the tree that the changes for these accounts would leave.</summary>
    public static StoreNode TreeOf(IEnumerable<AuthUser> users, IEnumerable<AuthRole> roles, bool isEnabled)
    {
        var tree = StoreNode.Root;
        Set(["2", "enabled"], isEnabled ? "true" : "false");
        foreach (var user in users)
        {
            Set(PathOf("users", user.Name), user.ToRecord());
        }

        foreach (var role in roles)
        {
            bool isRoot = role.Name == AuthRole.Root;
            Set(isRoot ? ["2", "rootRoleAdded"] : PathOf("roles", role.Name), isRoot ? "true" : role.ToRecord());
        }

        return tree;

        void Set(string[] path, string value) => tree = tree.With(path, StoreNode.File(value, 0, deadline: null));
    }

    public AuthUser? User(string name) => Record("users", name) is { } record ? AuthUser.Read(record).WithRootRole() : null;

    public AuthRole? Role(string name) =>
        name == AuthRole.Root ? AuthRole.RootRole : Record("roles", name) is { } record ? AuthRole.ReadRecord(record) : null;

    public async Task<(AuthUser? User, AuthRefusal? Refusal)> CreateUserAsync(AuthUser user, CancellationToken cancel)
    {
        if (user.Password.Length == 0)
        {
            return (null, new(HttpStatusCode.BadRequest, $"Cannot create user {user.Name} with an empty password"));
        }

        var created = user.WithRootRole() with { Password = Passwords.Hash(user.Password, passwordCost) };
        return await TryAddAsync(created, cancel)
            ? (created, null)
            : (null, new(HttpStatusCode.Conflict, $"User {user.Name} already exists."));
    }

    public async Task<(AuthUser? User, AuthRefusal? Refusal)> UpdateUserAsync(AuthUser change, CancellationToken cancel)
    {
        if (User(change.Name) is not { } stored)
        {
            return (null, new(HttpStatusCode.NotFound, $"User {change.Name} does not exist."));
        }

        string password = change.Password.Length > 0 ? Passwords.Hash(change.Password, passwordCost) : "";
        var (updated, refusal) = AuthRules.Merge(stored, change with { Password = password });
        if (updated is not null)
        {
            await WriteAsync(StoreAction.Set, KeyOf("users", change.Name), updated.ToRecord(), cancel);
        }

        return (updated, refusal);
    }

    public async Task<AuthRefusal?> DeleteUserAsync(string name, CancellationToken cancel)
    {
        if (IsEnabled && name == AuthUser.Root)
        {
            return new(HttpStatusCode.Forbidden, "Cannot delete root user while auth is enabled.");
        }

        return await WriteAsync(StoreAction.Delete, KeyOf("users", name), "", cancel)
            ? null
            : new(HttpStatusCode.NotFound, $"User {name} does not exist");
    }

    public async Task<AuthRefusal?> CreateRoleAsync(AuthRole role, CancellationToken cancel)
    {
        if (role.Name == AuthRole.Root)
        {
            return RootIsFixed;
        }

        return await WriteAsync(StoreAction.Create, KeyOf("roles", role.Name), role.ToRecord(), cancel)
            ? null
            : new(HttpStatusCode.Conflict, $"Role {role.Name} already exists.");
    }

    public async Task<(AuthRole? Role, AuthRefusal? Refusal)> UpdateRoleAsync(AuthRole change, CancellationToken cancel)
    {
        if (change.Name == AuthRole.Root)
        {
            return (null, RootIsFixed);
        }

        if (Role(change.Name) is not { } stored)
        {
            return (null, new(HttpStatusCode.NotFound, $"Role {change.Name} does not exist."));
        }

        var (updated, refusal) = AuthRules.Merge(stored, change);
        if (updated is not null)
        {
            await WriteAsync(StoreAction.Set, KeyOf("roles", change.Name), updated.ToRecord(), cancel);
        }

        return (updated, refusal);
    }

    public async Task<AuthRefusal?> DeleteRoleAsync(string name, CancellationToken cancel)
    {
        if (name == AuthRole.Root)
        {
            return RootIsFixed;
        }

        return await WriteAsync(StoreAction.Delete, KeyOf("roles", name), "", cancel)
            ? null
            : new(HttpStatusCode.NotFound, $"Role {name} doesn't exist.");
    }

    public async Task<AuthRefusal?> EnableAsync(CancellationToken cancel)
    {
        if (IsEnabled)
        {
            return new(HttpStatusCode.Conflict, "already enabled");
        }

        if (User(AuthUser.Root) is not { } root)
        {
            return new(HttpStatusCode.Conflict, "No root user available, please create one");
        }

        // Whoever has prepared root with the commands of etcd 3 expects that every client must log in.
        if (!root.IsOfV3 && Role(AuthRole.Guest) is null)
        {
            await CreateRoleAsync(AuthRole.GuestRole, cancel);
        }

        await SwitchAsync(isEnabled: true, cancel);
        return null;
    }

    public async Task<AuthRefusal?> DisableAsync(CancellationToken cancel)
    {
        if (!IsEnabled)
        {
            return new(HttpStatusCode.Conflict, "already disabled");
        }

        await SwitchAsync(isEnabled: false, cancel);
        return null;
    }

    /// <summary>Sets the switch without any check, and returns true.</summary>
    public async Task<bool> SwitchAsync(bool isEnabled, CancellationToken cancel)
    {
        bool isSet = await WriteAsync(StoreAction.Set, EnabledKey, isEnabled ? "true" : "false", cancel);
        if (isEnabled && log is not null && Role(AuthRole.Guest) is { } guest && RangeGrant.Of(guest).Any())
        {
            LogGuests(log);
        }

        return isSet;
    }

    /// <summary>Sets <see cref="IsRootRoleAdded"/>, and returns true.</summary>
    public Task<bool> MarkRootRoleAsync(bool isAdded, CancellationToken cancel) =>
        WriteAsync(StoreAction.Set, $"{Top}/rootRoleAdded", isAdded ? "true" : "false", cancel);

    /// <summary>Returns false if the user exists. Its password must be hashed.</summary>
    public Task<bool> TryAddAsync(AuthUser user, CancellationToken cancel) =>
        WriteAsync(StoreAction.Create, KeyOf("users", user.Name), user.ToRecord(), cancel);

    /// <summary>Returns false if the user is missing, or has changed meanwhile.</summary>
    /// <param name="change">Returns null to delete the user.</param>
    public Task<bool> TryChangeUserAsync(string name, Func<AuthUser, AuthUser?> change, CancellationToken cancel) =>
        TrySwapAsync("users", name, record => change(AuthUser.Read(record).WithRootRole())?.ToRecord(), cancel);

    /// <summary>Returns false if the role is missing, or has changed meanwhile.</summary>
    public Task<bool> TryChangeRoleAsync(string name, Func<AuthRole, AuthRole> change, CancellationToken cancel) =>
        TrySwapAsync("roles", name, record => change(AuthRole.ReadRecord(record)).ToRecord(), cancel);

    private static AuthRefusal RootIsFixed { get; } = new(HttpStatusCode.Forbidden, "Cannot modify role root: is root role.");

    private static string EscapedDirectory(string kind) => $"escaped_{kind}";

    /// <summary>Names with a slash have their own directory, because any escape could also be the name of another user or role.</summary>
    private static string[] PathOf(string kind, string name) =>
        name.Contains('/', StringComparison.Ordinal) ? ["2", EscapedDirectory(kind), Uri.EscapeDataString(name)] : ["2", kind, name];

    private static string KeyOf(string kind, string name) => $"/{string.Join('/', PathOf(kind, name))}";

    private IEnumerable<string> NamesIn(string directory) => Version.Find(["2", directory])?.Children?.Names ?? [];

    private IEnumerable<string> Names(string kind) =>
        NamesIn(kind).Concat(NamesIn(EscapedDirectory(kind)).Select(name => Uri.UnescapeDataString(name)));

    private JsonElement? Record(string kind, string name) =>
        name.Length > 0 && Version.Find(PathOf(kind, name))?.Value is { } record ? JsonElement.Parse(record) : null;

    /// <summary>False if a record to create already exists, or a record to change or delete does not.</summary>
    private async Task<bool> WriteAsync(StoreAction action, string key, string value, CancellationToken cancel)
    {
        if (Version.Find(["2", "enabled"]) is null)
        {
            foreach (string directory in (string[])[Top, Top + "/users", Top + "/roles"])
            {
                await ProposeAsync(StoreAction.Create, directory, "", isDirectory: true, cancel);
            }

            await ProposeAsync(StoreAction.Create, EnabledKey, "false", isDirectory: false, cancel);
        }

        return await ProposeAsync(action, key, value, isDirectory: false, cancel) is null;
    }

    private async Task<bool> TrySwapAsync(string kind, string name, Func<JsonElement, string?> change, CancellationToken cancel)
    {
        if (Version.Find(PathOf(kind, name)) is not { Value: { } record } present)
        {
            return false;
        }

        string? changed = change(JsonElement.Parse(record));
        var command = Command(changed is null ? StoreAction.CompareAndDelete : StoreAction.CompareAndSwap, KeyOf(kind, name));
        return await ProposeAsync(command with { Value = changed ?? "", PrevIndex = present.ModifiedIndex }, cancel) is null;
    }

    private StoreCommand Command(StoreAction action, string key) =>
        new(action, key, store.Loop.Time.GetUtcNow()) { Space = StoreSpace.Auth };

    private Task<EtcdError?> ProposeAsync(StoreAction action, string key, string value, bool isDirectory, CancellationToken cancel) =>
        ProposeAsync(Command(action, key) with { Value = value, IsDirectory = isDirectory }, cancel);

    private async Task<EtcdError?> ProposeAsync(StoreCommand command, CancellationToken cancel)
    {
        var refusal = (await store.ProposeAsync(command, cancel)).Outcome.Refusal;
        return refusal is { Code: EtcdErrorCode.RaftInternal } ? throw new TimeoutException(refusal.Cause) : refusal;
    }

    [LoggerMessage(
        112, LogLevel.Warning, "auth: clients without a login keep the rights of the role guest: see 'etcdctl role get guest'")]
    private static partial void LogGuests(ILogger logger);
}
