using System.Text;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Http;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// Decides whether a request is allowed (etcd.md §3). A request without credentials has the guest role, and the rule for single keys applies even if it is
/// recursive. A request with wrong credentials has no role.
/// </summary>
internal sealed class AccessCheck(AuthStore store, Passwords passwords, bool hasProtectedKeys = false, UnitKeys? unitKeys = null)
{
    private const string Scheme = "Basic ";

    public bool IsEnabled => store.IsEnabled;

    /// <summary>Returns null if none hold. The roles alone decide about a client with a login, and refuse a wrong one.</summary>
    public KeyLimits? LimitsOf(Caller caller) =>
        store.IsEnabled && !string.IsNullOrEmpty(caller.Authorization) ? null : unitKeys?.LimitsOf(caller);

    /// <param name="key">The path after /v2/keys, as the client sent it.</param>
    public async ValueTask<bool> MayUseKeyAsync(Caller caller, string key, bool isRecursive, bool isWrite)
    {
        if (!store.IsEnabled || caller.IsLocalRoot || caller.Worker?.IsEntitledTo(key) == true)
        {
            return true;
        }

        if (string.IsNullOrEmpty(caller.Authorization))
        {
            return store.Role(AuthRole.Guest)?.Allows(NameOf(key), isRecursive: false, isWrite) == true;
        }

        return await HasRoleAsync(caller, role => role.Allows(NameOf(key), isRecursive, isWrite));
    }

    /// <summary>A guest may never write a protected key, even if the guest role allows it.</summary>
    public async ValueTask<bool> MayWriteProtectedAsync(Caller caller, string key, bool isRecursive) =>
        caller.IsLocalRoot || (store.IsEnabled && await HasRoleAsync(caller, role => role.Allows(NameOf(key), isRecursive, isWrite: true)));

    /// <summary>
    /// Only the root role may change members, users, roles and the switch for authentication. While authentication is off, everybody may change them, unless
    /// there are protected keys: a guest could otherwise create the user root or add a member, and then write the protected keys.
    /// </summary>
    public async ValueTask<bool> MayAdministerAsync(Caller caller, bool isWrite = true)
    {
        if (caller.IsLocalRoot)
        {
            return true;
        }

        // A worker and a deployed program may neither list the users nor make a backup.
        bool isOpen = caller.Worker is null && (!isWrite || !hasProtectedKeys) && LimitsOf(caller) is not { IsConfined: true };
        return store.IsEnabled ? await HasRoleAsync(caller, role => role.Name == AuthRole.Root) : isOpen;
    }

    /// <summary>An import gives only the quota that other clusters have anyway, so each user may announce one.</summary>
    public async ValueTask<bool> MayImportAsync(Caller caller) =>
        LimitsOf(caller) is not { IsConfined: true }
        && (caller.IsLocalRoot || !store.IsEnabled || await AuthenticateAsync(caller) is not null);

    /// <summary>A key has one name for the roles, so that neither API opens it to a user whom the other one refuses.</summary>
    private string NameOf(string key) => store.HasV3 ? TreeKeys.NameForRoles(key) : key;

    private async ValueTask<bool> HasRoleAsync(Caller caller, Func<AuthRole, bool> isWanted) =>
        await AuthenticateAsync(caller) is { Roles.IsDefault: false } user && user.Roles.Select(store.Role).OfType<AuthRole>().Any(isWanted);

    private async ValueTask<AuthUser?> AuthenticateAsync(Caller caller) =>
        Credentials(caller.Authorization) is var (name, password) ? await FindUserAsync(name, password, caller) : null;

    /// <summary>Returns null for an unknown user or a wrong password.</summary>
    public async ValueTask<AuthUser?> FindUserAsync(string name, string password, Caller caller)
    {
        if (store.User(name) is { } user)
        {
            return await passwords.VerifyAsync(password, user.Password, caller.Address, caller.Gone) ? user : null;
        }

        // A refusal must take as long for an unknown user as for a known one. Otherwise the names of users could be guessed. The name is part of the text so
        // that each unknown user has its own cached verdict.
        await passwords.VerifyAsync($"{name}\n{password}", Passwords.OfNobody(store.PasswordCost), caller.Address, caller.Gone);
        return null;
    }

    private static (string Name, string Password)? Credentials(string? authorization)
    {
        if (authorization?.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) != true)
        {
            return null;
        }

        // .NET's decoder skips white space, and Go's does not.
        byte[] bytes = new byte[authorization.Length];
        string encoded = authorization[Scheme.Length..];
        if (encoded.Any(char.IsWhiteSpace) || !Convert.TryFromBase64String(encoded, bytes, out int length))
        {
            return null;
        }

        string pair = Encoding.UTF8.GetString(bytes, 0, length);
        int colon = pair.IndexOf(':', StringComparison.Ordinal);
        return colon < 0 ? null : (pair[..colon], pair[(colon + 1)..]);
    }
}
