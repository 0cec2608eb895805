using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Auth;

/// <param name="Certificate">Its common name is the user of a client without a token. The port has checked it.</param>
/// <param name="IsAdmitted">An open call outlasts the lifetime of its token, because a lease or a lock would end with it.</param>
internal readonly record struct V3Credentials(string? Token, X509Certificate2? Certificate, bool IsAdmitted);

/// <summary>Finds the rights of a client of the v3 API, from the users, roles and protected keys that also hold for v2.</summary>
internal sealed class V3Access(
    ReplicatedStore store, AuthStore auth, ImmutableArray<string> protectedKeys, TokenLifetime? lifetime, UnitKeys? unitKeys)
{
    private const int MostKnownTokens = 1000;

    private static readonly RpcError _ofWorker =
        V3Errors.Of(RpcCode.PermissionDenied, "permission denied: a worker may not administer etcd, so run the command on a member");

    private readonly TokenExpiry? _expiry = lifetime is null ? null : new(lifetime);
    private readonly ImmutableArray<GuardedKeys> _protected = [.. protectedKeys.Select(key => Guard(KeyPath.Parse(key), isWorker: false))];
    private volatile Known _known = new(StoreNode.Root, IsEnabled: false);

    public bool IsEnabled => auth.IsEnabled;

    private long Now => store.Loop.Time.GetUtcNow().ToUnixTimeMilliseconds();

    public string IssueToken(AuthUser user) => Tokens.For(user, V3Records.SecretOf(store.View)!, _expiry is null ? null : Now);

    /// <exception cref="RpcException">The token is not valid, or a guest has no rights.</exception>
    public Rights RightsOf(Caller caller, V3Credentials credentials)
    {
        if (caller.IsLocalRoot)
        {
            return Rights.Root;
        }

        var known = _known;
        var version = auth.Version;
        if (!ReferenceEquals(known.Version, version))
        {
            _known = known = new(version, auth.IsEnabled);
        }

        if (known.IsEnabled && FindUser(known, credentials) is { } rights)
        {
            return rights;
        }

        var guest = known.Guest ??= known.IsEnabled ? OfGuest() : OfAnybody();
        guest = unitKeys?.LimitsOf(caller) is { } limits ? Within(limits, guest) : guest;
        return caller.Worker is not { } worker ? guest : guest with
        {
            Guarded = guest.Guarded.Insert(0, Guard(worker.Guarded, isWorker: true)),
            MayCompact = false,
            MayInspect = false,
            Denial = known.IsEnabled ? guest.Denial : _ofWorker,
            MayAdminister = false,
        };
    }

    /// <summary>Returns the present rights of a user who has logged in earlier, even if the password has changed since.</summary>
    /// <exception cref="RpcException">The user was deleted.</exception>
    public Rights RightsOf(AuthUser known) =>
        auth.User(known.Name) is { } user ? Of(user) : throw new RpcException(V3Errors.PermissionDenied);

    /// <summary>A guest has no right to administer once authentication is on.</summary>
    private static Rights Within(KeyLimits limits, Rights guest) => guest.MayInspect && limits.RefuseAdministration() is { } reason
        ? guest with { Limits = limits, MayCompact = false, MayInspect = false, MayAdminister = false, Denial = Rights.DenialFor(reason) }
        : guest with { Limits = limits };

    private static GuardedKeys Guard(KeyPath path, bool isWorker)
    {
        var files = Enumerable.Range(1, path.Length).Select(depth => KeyRange.Only(TreeKeys.KeyOf(path.Prefix(depth))));
        var refusal = Rights.DenialFor(ProtectedKeys.Explain(path, isWorker));
        return new(new([.. TreeKeys.Below(path.Text), .. files]), refusal);
    }

    private static Rights OfRoles(IEnumerable<AuthRole> roles, RpcError denial)
    {
        RangeGrant[] grants = [.. roles.SelectMany(RangeGrant.Of)];
        return new(
            new(grants.Where(grant => grant.Reads).Select(grant => grant.Range)),
            new(grants.Where(grant => grant.Writes).Select(grant => grant.Range)),
            denial);
    }

    /// <summary>While authentication is off, protected keys reserve the administration for root, as in v2.</summary>
    private Rights OfAnybody() => _protected.IsEmpty ? Rights.Root : Rights.Root with
    {
        Guarded = _protected,
        MayAdminister = false,
        Denial = V3Errors.Of(
            RpcCode.PermissionDenied,
            "permission denied: keys are protected, so use the socket of --root-socket, "
                + "as in --endpoints unix:///run/etcd-root/etcd.sock"),
    };

    /// <summary>Clients log in after this refusal, and would give up after any other.</summary>
    private Rights OfGuest() => auth.Role(AuthRole.Guest) is { } role
        ? OfRoles([role], V3Errors.EmptyUser) with { Guarded = _protected }
        : throw new RpcException(V3Errors.EmptyUser);

    /// <summary>Returns null for a client that names no user.</summary>
    private Rights? FindUser(Known known, V3Credentials credentials)
    {
        if (credentials.Token is { Length: > 0 } token)
        {
            var rights = known.ByToken.GetValueOrDefault(token) ?? Learn(known, token);
            bool isCurrent = _expiry is null || _expiry.TryUse(token, Now);
            return isCurrent || credentials.IsAdmitted ? rights : throw new RpcException(V3Errors.InvalidToken);
        }

        string? name = credentials.Certificate?.GetNameInfo(X509NameType.SimpleName, forIssuer: false);
        if (name is null)
        {
            return null;
        }

        return known.ByName.GetValueOrDefault(name) ?? (auth.User(name) is { } user ? known.ByName[name] = Of(user) : null);
    }

    /// <summary>Only genuine tokens are kept, but with a lifetime each login gives another one.</summary>
    private Rights Learn(Known known, string token)
    {
        var rights = Of(Verify(token));
        if (known.ByToken.Count >= MostKnownTokens)
        {
            known.ByToken.Clear();
        }

        return known.ByToken[token] = rights;
    }

    private AuthUser Verify(string token) =>
        Tokens.NameIn(token) is { } name && auth.User(name) is { } user && Tokens.IsOf(token, user, V3Records.SecretOf(store.View)!)
            ? user
            : throw new RpcException(V3Errors.InvalidToken);

    private Rights Of(AuthUser user) => user.AllRoles.Contains(AuthRole.Root)
        ? Rights.Root with { User = user }
        : OfRoles(user.AllRoles.Select(auth.Role).OfType<AuthRole>(), V3Errors.PermissionDenied) with { User = user };

    /// <summary>The rights that were found since the last change of users and roles.</summary>
    private sealed record Known(StoreNode Version, bool IsEnabled)
    {
        public ConcurrentDictionary<string, Rights> ByToken { get; } = new(StringComparer.Ordinal);

        public ConcurrentDictionary<string, Rights> ByName { get; } = new(StringComparer.Ordinal);

        public Rights? Guest { get; set; }
    }
}
