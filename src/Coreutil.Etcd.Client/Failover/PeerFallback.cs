using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Gives a client that knows only the member on its own machine the other members as spare endpoints, at their peer URLs
/// (<c>--root-for-peers</c> in etcd(1)). The client returns to its own member when that is healthy again.
/// </summary>
/// <param name="http">A client whose endpoints belong to one member, and which has a certificate of a member.</param>
/// <param name="onChange">Called with the spare endpoints when they change.</param>
public sealed class PeerFallback(EtcdHttpClient http, Action<ImmutableArray<Uri>> onChange)
{
    private ImmutableArray<Uri> _spares = [];
    private string? _ownId;

    /// <summary>The peer URLs of the other members as they were last seen, for a client whose own member does not know them.</summary>
    public Func<IEnumerable<Uri>> ListKnownPeers { get; init; } = () => [];

    /// <param name="beginPass">Its result is disposed at the end of each pass.</param>
    public async Task RunAsync(TimeSpan period, Func<IDisposable?> beginPass, TimeProvider time, CancellationToken cancel)
    {
        using var own = http.WithEndpoints(http.Endpoints);
        for (; ; )
        {
            try
            {
                using var pass = beginPass();
                await ReturnIfHealthyAsync(own, cancel);
                await UpdateSparesAsync(own, cancel);
            }
            catch (Exception failure) when (failure is EtcdUnavailableException or EtcdApiException or JsonException)
            {
                // The known spares stay. The client's own requests report the outage.
            }

            await Task.Delay(period, time, cancel);
        }
    }

    private async Task ReturnIfHealthyAsync(EtcdHttpClient own, CancellationToken cancel)
    {
        int current = http.Choice.Current.Number;
        if (current >= http.Endpoints.Length && await SucceedsAsync(own, "/health", cancel))
        {
            http.Choice.Move(current, 0);
        }
    }

    private async Task UpdateSparesAsync(EtcdHttpClient own, CancellationToken cancel)
    {
        var spares = ImmutableArray.CreateBuilder<Uri>();
        foreach (var address in await ListPeersAsync(own, cancel))
        {
            if (_spares.Contains(address) || await ServesClientsAsync(address, cancel))
            {
                spares.Add(address);
            }
        }

        if (!spares.SequenceEqual(_spares))
        {
            _spares = spares.ToImmutable();
            http.SetSpares(_spares);
            onChange(_spares);
        }
    }

    /// <summary>The known peers stand in while the own member is down or still joins. They refuse a removed machine.</summary>
    private async Task<IEnumerable<Uri>> ListPeersAsync(EtcdHttpClient own, CancellationToken cancel)
    {
        if (_ownId is null && !await SucceedsAsync(own, "/health", cancel))
        {
            return ListKnownPeers().Concat(_spares).Distinct();
        }

        _ownId ??= await new MembersApi(own).IdentifyAsync(cancel);
        var members = await new MembersApi(http).ListAsync(cancel);
        if (members.Any(member => member.IdText == _ownId))
        {
            return members.RemoveAll(member => member.IdText == _ownId).SelectMany(AddressesOf);
        }

        // The member was removed, and may join again with a new ID.
        _ownId = null;
        return ListKnownPeers();
    }

    private static IEnumerable<Uri> AddressesOf(Member member) => member.PeerUrls
        .Select(url => Uri.TryCreate(url, UriKind.Absolute, out var address) && address.Scheme == Uri.UriSchemeHttps ? address : null)
        .OfType<Uri>();

    /// <summary>A member without the flag answers "not found", which a client would take for the cluster's answer.</summary>
    private async Task<bool> ServesClientsAsync(Uri address, CancellationToken cancel)
    {
        using var peer = http.WithEndpoints([address]);
        return await SucceedsAsync(peer, "/v2/members", cancel);
    }

    private static async Task<bool> SucceedsAsync(EtcdHttpClient member, string path, CancellationToken cancel)
    {
        try
        {
            return (await member.SendAsync(new(HttpMethod.Get, path) { IsProbe = true }, cancel)).IsSuccess;
        }
        catch (EtcdUnavailableException)
        {
            return false;
        }
    }
}
