using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Hosts;

/// <summary>Tells a machine without etcd whether it is cut off, or whether etcd works for nobody. It asks each member at its peer port.</summary>
/// <param name="get">Sends a GET request to a server of the cluster.</param>
public sealed class QuorumWitness(Func<Uri, string, CancellationToken, Task<EtcdReply>> get)
{
    /// <summary>A fleetd needs a moment before it says that it has no etcd.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(3);

    /// <summary>True if so many members are out of work that the others are no majority.</summary>
    public async Task<bool> LacksQuorumAsync(Roster roster, CancellationToken cancel)
    {
        Host[] members = [.. roster.Members.Where(host => host.MemberId is not null)];
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        int others = members.Length;
        await foreach (var answer in Task.WhenEach(Array.ConvertAll(members, member => IsOutOfWorkAsync(member, decided.Token))))
        {
            others -= await answer ? 1 : 0;
            if (others <= members.Length / 2)
            {
                await decided.CancelAsync();
                return true;
            }
        }

        return false;
    }

    private static bool IsRefusal(Exception failure) =>
        failure.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused };

    private static bool HasLeader(byte[] statistics)
    {
        using var document = JsonDocument.Parse(statistics);
        return JsonFields.Member(document.RootElement, "leaderInfo") is not { } info || JsonFields.Text(info, "leader").Length > 0;
    }

    private async Task<bool> IsOutOfWorkAsync(Host member, CancellationToken cancel)
    {
        try
        {
            return await IsLeaderlessOrDownAsync(member, cancel);
        }
        catch (Exception silent) when (silent is HttpRequestException or IOException or OperationCanceledException or JsonException)
        {
            return false;
        }
    }

    private async Task<bool> IsLeaderlessOrDownAsync(Host member, CancellationToken cancel)
    {
        var peer = new Uri(member.PeerUrl);
        try
        {
            // A learner has no vote, so the others do not miss it.
            var statistics = await get(peer, "/v2/stats/self", cancel);
            return statistics.IsSuccess && !HasLeader(statistics.Body) && (await get(peer, "/readyz/non_learner", cancel)).IsSuccess;
        }
        catch (HttpRequestException failure) when (IsRefusal(failure))
        {
            // A firewall can refuse a connection too, so the fleetd beside that member must confirm the outage.
            return (await get(new(member.ApiUrl), "/fleet/v1/x-clock", cancel)).Status == (int)HttpStatusCode.ServiceUnavailable;
        }
    }
}
