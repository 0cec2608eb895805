using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Coreutil.Core.Net;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Etcd.Client.Health;

/// <summary>A member and its health. The health is unknown if the report has a <see cref="HealthReport.Doubt"/>.</summary>
public sealed record CheckedMember(Member Member, HealthReport Report);

/// <summary>
/// Finds out the health of all members of any etcd. A member of coreutil's etcd asks the others itself, so their client URLs need not be
/// reachable from here. Members that it cannot ask, and those of upstream etcd, are asked at their client URLs.
/// </summary>
public sealed class ClusterHealth(EtcdHttpClient http)
{
    private const string NoAddress = "it has no client URL of its own that this machine reaches: run 'etcdctl cluster-health' on its host";

    /// <summary>Long enough for an answer of a member that waits two election timeouts for a silent peer, at the default timeout.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(3);

    /// <summary>Lists the members with the API that the servers offer.</summary>
    public async Task<ImmutableArray<Member>> ListAsync(CancellationToken cancel)
    {
        try
        {
            return await new MembersApi(http).ListAsync(cancel);
        }
        catch (EtcdApiException unknown) when (unknown.Status == HttpStatusCode.NotFound)
        {
            return await new GatewayMembers(http).ListAsync(cancel);
        }
    }

    /// <summary>Checks all members at the same time, so that several silent ones take no longer than one.</summary>
    public async Task<ImmutableArray<CheckedMember>> CheckAsync(CancellationToken cancel)
    {
        var members = await ListAsync(cancel);
        var relayed = await ReadRelayedAsync(cancel);
        if (relayed.Count > 0)
        {
            members = await MarkLearnersAsync(members, cancel);
        }

        var results = await Task.WhenAll(
            members.Select(member => CheckAsync(member, members, relayed.GetValueOrDefault(member.IdText), cancel)));

        // A member has just sent the list. If none answers at its own URL, the way there is closed, as through a tunnel.
        bool isAnyReached = results.Any(result => result.IsAnswer);
        return [.. members.Zip(results, (member, result) => new CheckedMember(member, isAnyReached ? result.Report : Unknown(NoAddress)))];
    }

    private static HealthReport Unknown(string why) => new(IsHealthy: false) { Doubt = why };

    /// <summary>The list of the v2 API has no roles, but coreutil's etcd also lists its voters.</summary>
    private async Task<ImmutableArray<Member>> MarkLearnersAsync(ImmutableArray<Member> members, CancellationToken cancel)
    {
        var voters = await new MembersApi(http).ListVotersAsync(cancel);
        return [.. members.Select(member => member with { IsLearner = voters.All(voter => voter.Id != member.Id) })];
    }

    private async Task<Dictionary<string, HealthReport>> ReadRelayedAsync(CancellationToken cancel)
    {
        try
        {
            using var answer = await http.SendJsonAsync(new(HttpMethod.Get, "/v2/stats/health") { Patience = Patience }, cancel);
            if (JsonFields.Member(answer.RootElement, "members") is not { ValueKind: JsonValueKind.Array } members)
            {
                return [];
            }

            return members.EnumerateArray().ToDictionary(one => JsonFields.Text(one, "id"), HealthReport.Read, StringComparer.Ordinal);
        }
        catch (EtcdApiException)
        {
            // Upstream etcd lacks the route.
            return [];
        }
    }

    private async Task<(HealthReport Report, bool IsAnswer)> CheckAsync(
        Member member, ImmutableArray<Member> members, HealthReport? relayed, CancellationToken cancel)
    {
        if (relayed is not null)
        {
            return (relayed, true);
        }

        if (member.ClientUrls.IsEmpty)
        {
            return (HealthReport.Unhealthy("it has never started", HealthReport.Unreachable), false);
        }

        var results = await Task.WhenAll(AddressesOf(member, members).Select(address => AskAsync(address, cancel)));
        if (results.FirstOrDefault(result => result.IsAnswer) is { IsAnswer: true } answered)
        {
            return answered;
        }

        return results.Length > 0 ? results[0] : (Unknown(NoAddress), false);
    }

    /// <summary>Returns the URLs at which no other member can answer. Members on different hosts may all advertise localhost.</summary>
    private IEnumerable<Uri> AddressesOf(Member member, ImmutableArray<Member> members)
    {
        if (members.Length == 1)
        {
            return http.Endpoints;
        }

        bool isEtcdHere = http.Endpoints.Any(endpoint => UnixUrl.Is(endpoint) || endpoint.IsLoopback);
        return member.ClientUrls.Except(members.Where(other => other.Id != member.Id).SelectMany(other => other.ClientUrls))
            .Select(url => Uri.TryCreate(url, UriKind.Absolute, out var address) ? address : null)
            .OfType<Uri>()
            .Where(address => address.Scheme is "http" or "https" && (isEtcdHere || !address.IsLoopback));
    }

    private async Task<(HealthReport Report, bool IsAnswer)> AskAsync(Uri address, CancellationToken cancel)
    {
        string shown = EtcdHttpClient.Show(address);
        try
        {
            // The user has not named this address, so it gets no password.
            var reply = await http.SendToAsync(address, new(HttpMethod.Get, "/health") { Authorization = "", Patience = Patience }, cancel);
            bool isVerdict = reply.IsSuccess || reply.Status == (int)HttpStatusCode.ServiceUnavailable;
            return (isVerdict ? HealthReport.Parse(reply.Body) : Unknown($"{shown} refuses /health with status {reply.Status}"), true);
        }
        catch (JsonException)
        {
            return (Unknown($"{shown} does not answer /health like an etcd"), true);
        }
        catch (HttpRequestException refused) when (refused.HttpRequestError == HttpRequestError.SecureConnectionError)
        {
            return (Unknown($"{shown} cannot be asked: {GoNetError.Describe(refused, address)}"), true);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException)
        {
            return (HealthReport.Unhealthy(GoNetError.Describe(failure, address), HealthReport.Unreachable), false);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return (HealthReport.Unhealthy($"{shown} does not answer in time", HealthReport.Unreachable), false);
        }
    }
}
