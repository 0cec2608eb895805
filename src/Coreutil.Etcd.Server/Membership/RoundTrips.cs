using Coreutil.Etcd.Server.Peers;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>Measures the way to the other members for the metrics of etcd 3, by a request that waits for no disk.</summary>
internal static class RoundTrips
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    public static async Task MeasureAsync(LocalMember member, CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(_interval, member.Loop.Time, cancel);
            if (member.Store.View.V3 is not null)
            {
                var connected = member.Transport.Peers.Where(peer => peer.ActiveSince is not null);
                await Task.WhenAll(connected.Select(peer => MeasureAsync(peer, member.Loop.Time, cancel)));
            }
        }
    }

    private static async Task MeasureAsync(Peer peer, TimeProvider time, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        if (await peer.AskAsync(HttpMethod.Get, "/version", cancel) is not null)
        {
            peer.Statistics.RoundTrips.Observe(time.GetElapsedTime(started));
        }
    }
}
