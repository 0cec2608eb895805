using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl;

/// <summary>Asks the given endpoints for those that the members publish.</summary>
internal static class EndpointSync
{
    /// <summary>Returns the endpoints that the members publish, and the API that has answered.</summary>
    public static async Task<(ImmutableArray<Uri> Endpoints, ApiVersion Api)> PublishedAsync(
        EtcdHttpClient given, ApiVersion api, CancellationToken cancel)
    {
        (var urls, api) = await UrlsAsync(given, api, cancel);
        Uri[] published = [.. urls.Select(EtcdctlEndpoints.Parse).OfType<Uri>()];

        // Distribute the clients over the members.
        Random.Shared.Shuffle(published);
        return ([.. published], api);
    }

    /// <summary>
    /// True if a published endpoint answers. With <c>--listen-client-http-urls</c>, etcd 3 publishes ports that speak only gRPC.
    /// This is decided before the command, because a given endpoint may be another name of a published one. As a fallback of each
    /// request it would get a write a second time.
    /// </summary>
    public static async Task<bool> IsUsableAsync(EtcdHttpClient published, EtcdHttpClient given, CancellationToken cancel)
    {
        var answered = given.Endpoints[given.Choice.Current.Number];
        if (published.Endpoints.Contains(answered))
        {
            return true;
        }

        try
        {
            await published.SendAsync(new(HttpMethod.Get, "/version") { IsProbe = true, IsRefusalFinal = true }, cancel);
            return true;
        }
        catch (EtcdUnavailableException)
        {
            return false;
        }
    }

    private static async Task<(IEnumerable<string> Urls, ApiVersion Api)> UrlsAsync(
        EtcdHttpClient given, ApiVersion api, CancellationToken cancel)
    {
        if (api == ApiVersion.V3)
        {
            return (UrlsOf(await new GatewayMembers(given).ListAsync(cancel)), ApiVersion.V3);
        }

        var members = new MembersApi(given);
        try
        {
            return (UrlsOf(await members.ListAsync(cancel)), ApiVersion.V2);
        }
        catch (EtcdApiException)
        {
            // etcd 0.4 has no members API, but a list of its machines.
            if (await members.MachinesAsync(cancel) is { } machines)
            {
                return (machines, ApiVersion.V2);
            }

            if (api == ApiVersion.Auto && await new Gateway(given).FindStoreAsync(cancel) == GatewayStore.Own)
            {
                return await UrlsAsync(given, ApiVersion.V3, cancel);
            }

            throw;
        }
    }

    /// <summary>A learner of etcd 3 refuses nearly every request.</summary>
    private static IEnumerable<string> UrlsOf(IEnumerable<Member> members) =>
        members.Where(member => !member.IsLearner).SelectMany(member => member.ClientUrls);
}
