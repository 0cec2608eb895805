using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Proxy.Sites;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Keeps the present values of the secrets of <c>RoutePassword=</c> and <c>RouteErrorPage=</c> for one ingress.</summary>
public sealed class RouteSecrets(ISecretSource secrets)
{
    /// <summary>It stays the same object until a value changes.</summary>
    public ImmutableDictionary<SecretVersion, string> Opened { get; private set; } = [];

    public async Task OpenAsync(RoutingTable table, CancellationToken cancel)
    {
        var names = table.Addresses.SelectMany(routed => new[] { RouteAccess.Of(routed, table).Secret, routed.Site.ErrorPage });
        var wanted = names.OfType<string>().Select(table.Snapshot.CurrentSecret).OfType<SecretVersion>().ToHashSet();
        Opened = Opened.RemoveRange(Opened.Keys.Except(wanted));
        foreach (var version in wanted.Except(Opened.Keys))
        {
            try
            {
                Opened = Opened.Add(version, TextFile.Decode(await secrets.ReadAsync(version, cancel), version.Name).Text);
            }
            catch (Exception failure) when (failure is InvalidDataException || ExpectedFailure.Is(failure))
            {
                // The pass goes on and closes the route, because the proxy's last table may lack the password. The next one tries again.
            }
        }
    }

    /// <summary>Returns the lines of a secret, and why they admit nobody or null.</summary>
    public (string Users, string? Error) FindUsers(string secret, RegistrySnapshot snapshot)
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

    /// <summary>Returns the pages of the routes by their secrets. A route whose page is missing gets the plain text.</summary>
    public Dictionary<string, string> FindErrorPages(RoutingTable table)
    {
        var names = table.Addresses.Select(routed => routed.Site.ErrorPage).ToHashSet();
        return Opened.Where(one => names.Contains(one.Key.Name) && ErrorPage.IsHtml(one.Value))
            .ToDictionary(one => one.Key.Name, one => one.Value);
    }
}
