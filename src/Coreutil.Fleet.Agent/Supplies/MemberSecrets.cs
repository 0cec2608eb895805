using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Supplies;

/// <summary>Asks the members for secrets, because a worker has no key for them.</summary>
/// <param name="tls">The certificate of this worker.</param>
public sealed class MemberSecrets(RosterWatch roster, EtcdClientOptions tls) : ISecretSource
{
    private const int MostMembers = 7;
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(3);

    public async Task<byte[]> ReadAsync(SecretVersion version, CancellationToken cancel)
    {
        using var http = new HttpClient(EtcdTls.CreateHandler(tls with { Servers = roster.Members })) { Timeout = _patience };
        var failures = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var member in roster.Current.Members.Shuffle().Take(MostMembers))
        {
            try
            {
                using var reply = await http.GetAsync(new Uri($"{member.ApiUrl}/fleet/v1/x-given/{version.Name}/{version.Id}"), cancel);
                if (reply.IsSuccessStatusCode)
                {
                    return await reply.Content.ReadAsByteArrayAsync(cancel);
                }

                failures.Add($"{member.ApiUrl}: {(await reply.Content.ReadAsStringAsync(cancel)).Trim()}");
            }
            catch (Exception silent) when (silent is HttpRequestException or TaskCanceledException && !cancel.IsCancellationRequested)
            {
                failures.Add($"{member.ApiUrl} does not answer");
            }
        }

        throw new InvalidDataException($"no member gives this worker the secret {version.Name}: {failures.Min ?? "none is known yet"}");
    }
}
