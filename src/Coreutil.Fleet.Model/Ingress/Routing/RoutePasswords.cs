using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Proxy.Sites;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Keeps the present values of the secrets of <c>RoutePassword=</c> for one ingress.</summary>
public sealed class RoutePasswords(ISecretSource secrets)
{
    private const string HashAdvice = "make the line with 'htpasswd -nB USER'";

    /// <summary>It stays the same object until a value changes.</summary>
    public ImmutableDictionary<SecretVersion, string> Opened { get; private set; } = [];

    /// <summary>Returns why a value may not be meant, or null. The text continues a sentence that begins with the secret.</summary>
    /// <exception cref="InvalidDataException">A line is invalid.</exception>
    public static string? Check(byte[] value) => new UserList(Decode(value)) switch
    {
        { Error: { } error } => throw new InvalidDataException(error),
        { IsEmpty: true } => "has no line with USER:PASSWORD, so the site is closed to everybody",
        var users when (users.UserWithForeignHash ?? users.UserWithPossibleHash) is { } user =>
            $"may have a hash for {user}, but that text itself is the password: {HashAdvice}",
        { HasBlankAtColon: true } => "has a blank beside a colon, which is a part of the name or the password",
        { HasStrayText: true } => "has a name with = or a password with #, and all of a line counts: write only USER:PASSWORD",
        _ => null,
    };

    /// <summary>
    /// Like <see cref="Check"/>, for a value that is not stored yet. A stored one keeps its meaning, whatever it looks like.
    /// </summary>
    public static string? CheckNew(byte[] value) => new UserList(Decode(value)).UserWithForeignHash is { } user
        ? throw new InvalidDataException($"the line of {user} has a hash in a form that no ingress can check: {HashAdvice}")
        : Check(value);

    public async Task OpenAsync(RoutingTable table, CancellationToken cancel)
    {
        var names = table.Addresses.Select(routed => RouteAccess.Of(routed, table).Secret).OfType<string>();
        var wanted = names.Select(table.Snapshot.CurrentSecret).OfType<SecretVersion>().ToHashSet();
        Opened = Opened.RemoveRange(Opened.Keys.Except(wanted));
        foreach (var version in wanted.Except(Opened.Keys))
        {
            try
            {
                Opened = Opened.Add(version, Decode(await secrets.ReadAsync(version, cancel)));
            }
            catch (Exception failure) when (failure is InvalidDataException || ExpectedFailure.Is(failure))
            {
                // The pass goes on and closes the route, because the proxy's last table may lack the password. The next one tries again.
            }
        }
    }

    /// <summary>Returns the lines of a secret, and why they admit nobody or null.</summary>
    public (string Users, string? Error) Find(string secret, RegistrySnapshot snapshot)
    {
        if (snapshot.CurrentSecret(secret) is not { } version)
        {
            return ("", secret == SiteSettings.InvalidPassword ? "RoutePassword= names no secret" : SecretVersion.WhyMissing(secret));
        }

        if (!Opened.TryGetValue(version, out string? text))
        {
            return ("", $"an ingress cannot read the secret {secret}: check its secret_key_file");
        }

        var users = new UserList(text);
        string error = $"in the secret {secret}, {users.Error ?? "no line has USER:PASSWORD"}: run {Hint.Of("secret set", secret)}";
        return (text, users.IsEmpty ? error : null);
    }

    private static string Decode(byte[] value) => TextFile.Decode(value, "the secret").Text;
}
